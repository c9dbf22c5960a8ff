begin
  @take_variables@
  declare answer varbinary(1100);
  declare its_guard binary(16);
  declare issued, mask bigint unsigned;
  declare is_current, is_free boolean;
  declare wanted, locked, pair text character set utf8mb4 default '';
  declare continue handler for not found begin end;
  set transaction isolation level read committed;
  attempt: begin
    declare exit handler for sqlstate 'FL004' set answer = 'refused';
    declare exit handler for 1205 begin
      declare marks bigint unsigned;
      rollback;
      @release_pairs@
      set transaction isolation level read committed;
      start transaction;
      select count(*) into marks from @clean_end@ and k.id = awaited;
      commit;
      if marks = 0 then
        resignal;
      end if;
      set answer = 'busy';
    end;
    declare exit handler for sqlexception begin
      rollback;
      @release_pairs@
      resignal;
    end;
    if is_waiting_lock or pairs <> '' then
      start transaction;
      @read_ticket@
      select @mode@, k.claim, k.claim is null or k.claim <=> e.claim or (@is_key_live@ or @refuses_nothing@) is not true into its_mode, ended_claim, is_free
        from fencedlock.guards g left join fencedlock.active_incarnations i on i.guard = g.id
        left join fencedlock.key_fences k on k.guard = g.id and k.key_hash = unhex(sha2(of_key, 256)) left join fencedlock.ended_holds e on e.id = k.id
       where g.id = its_guard limit 1;
      commit;
      if is_waiting_lock and (is_free or ticket is null) then
        set ticket = issued ^ mask, needs_free_key = true, ended_claim = if(is_free, ended_claim, null);
      end if;
      if pairs <> '' and its_mode in ('enforced', 'testing') then
        set wanted = concat(pairs, ',');
      end if;
      while wanted <> '' do
        set pair = substring_index(wanted, ',', 1), wanted = substring(wanted, locate(',', wanted) + 1);
        if get_lock(pair, 0) then
          set locked = concat(locked, pair, ',');
        else
          set answer = 'crossed';
          leave attempt;
        end if;
      end while;
    end if;
    @take@;
    set answer = concat_ws(' ', 'taken', its_mode, need, mine);
  end;
  @release_pairs@
  if answer = 'refused' then
    begin
      declare exit handler for sqlexception begin
        rollback;
        resignal;
      end;
      set transaction isolation level read committed;
      start transaction;
      @read_ticket@
      commit;
      set answer = concat('refused ', coalesce(issued ^ mask, 0));
    end;
  end if;
  select convert(answer using utf8mb4) as answer;
end
