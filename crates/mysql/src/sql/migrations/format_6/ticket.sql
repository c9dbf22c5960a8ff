begin
  declare issued bigint unsigned;
  set transaction isolation level read committed;
  start transaction;
  select if(g.is_removed, 0, f.epoch) into issued from fencedlock.guards g join fencedlock.fences f on f.guard = g.id where g.key_lock = of_lock;
  commit;
  if issued is null then
    signal sqlstate 'FL003' set mysql_errno = 30003, message_text = 'fencedlock: this server issues no epochs of that lock: check its name (namespace/name) and its WriteBoundary';
  end if;
  select issued as ticket;
end
