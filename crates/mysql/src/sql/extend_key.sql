begin
  declare removed boolean;
  declare slot bigint unsigned;
  set transaction isolation level read committed;
  begin
    declare exit handler for sqlexception begin
      rollback;
      resignal;
    end;
    start transaction;
    @identify_once@
    select g.is_removed, k.id into removed, slot from fencedlock.guards g left join fencedlock.active_incarnations i on i.guard = g.id
      left join fencedlock.key_fences k on k.id = @slot@ and k.guard = g.id and k.claim = of_claim and (@is_key_live@ or @refuses_nothing@)
     where g.key_lock = of_lock;
    if slot is not null then
      insert into fencedlock.key_extensions (id, extended_at) values (slot, utc_timestamp()) on duplicate key update extended_at = utc_timestamp();
    elseif removed is not true then
      set @fencedlock_process = null;
      signal sqlstate 'FL002' set mysql_errno = 30002, message_text = 'fencedlock: this claim does not own its key: acquire the lock again and restart the work';
    end if;
    commit;
  end;
end
