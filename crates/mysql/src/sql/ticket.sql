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
    @read_ticket@
    commit;
  end;
  if mask is null then
    signal sqlstate 'FL003' set mysql_errno = 30003, message_text = 'fencedlock: this server issues no epochs of that lock: check its name (namespace/name) and its WriteBoundary';
  end if;
  select cast(issued ^ mask as unsigned) as ticket;
end
