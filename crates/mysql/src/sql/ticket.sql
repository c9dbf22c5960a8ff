begin
  declare its_guard binary(16);
  declare issued, mask bigint unsigned;
  declare is_current boolean;
  set transaction isolation level read committed;
  begin
    declare exit handler for sqlexception begin
      rollback;
      resignal;
    end;
    start transaction;
    @identify_once@
    select g.id, if(g.is_removed, 0, f.epoch), if(g.is_removed, 0, i.ticket_mask), g.is_removed or @is_live@ into its_guard, issued, mask, is_current
      from fencedlock.guards g join fencedlock.fences f on f.guard = g.id left join fencedlock.active_incarnations i on i.guard = g.id
     where g.key_lock = of_lock;
    @read_mask@
    commit;
  end;
  if mask is null then
    signal sqlstate 'FL003' set mysql_errno = 30003, message_text = 'fencedlock: this server issues no epochs of that lock: check its name (namespace/name) and its WriteBoundary';
  end if;
  select cast(issued ^ mask as unsigned) as ticket;
end
