begin
  declare state varchar(8) default 'unknown';
  declare continue handler for not found begin end;
  set transaction isolation level read committed;
  begin
    declare exit handler for sqlexception begin
      rollback;
      resignal;
    end;
    start transaction;
    @identify_once@
    select case when of_claim = concat(of_lock, '=mode') then @mode@ when k.id is null then 'lost' else @need@ end into state
      from fencedlock.guards g left join fencedlock.active_incarnations i on i.guard = g.id
      left join fencedlock.key_fences k on k.id = @slot@ and k.guard = g.id and k.claim = of_claim and (@is_key_live@ or @refuses_nothing@)
     where g.key_lock = of_lock and not g.is_removed and locate('=0@', of_claim) = 0 and concat(@@global.read_only) in ('0', 'OFF') limit 1;
    commit;
  end;
  select state;
end
