begin
  declare rest mediumblob default concat(claims, x'0a');
  declare of_claim mediumblob;
  declare its_mode varbinary(8) default 'removed';
  declare need, state varbinary(8);
  declare slot, matches bigint unsigned;
  declare continue handler for not found begin end;
  set transaction isolation level read committed;
  begin
    declare exit handler for sqlexception begin
      rollback;
      resignal;
    end;
    start transaction;
    @identify_once@
    select @mode@, @need@ into its_mode, need from fencedlock.guards g where g.key_lock = of_lock limit 1;
    while length(rest) > 0 and its_mode <> 'removed' and concat(@@global.read_only) in ('0', 'OFF') do
      set of_claim = substring_index(rest, x'0a', 1), rest = substring(rest, length(of_claim) + 2), slot = null;
      if locate('=0@', of_claim) > 0 then
        set state = if(state <=> 'lost', state, 'unknown');
      elseif length(of_claim) > 0 then
        select k.id into slot from fencedlock.guards g left join fencedlock.active_incarnations i on i.guard = g.id
          join fencedlock.key_fences k on k.id = @slot@ and k.guard = g.id and k.claim = of_claim and (@is_key_live@ or @refuses_nothing@)
         where g.key_lock = of_lock limit 1;
        if slot is not null then
          insert into fencedlock.ended_holds values (slot, of_claim, has_succeeded is true)
              on duplicate key update is_clean = has_succeeded is true or is_clean and claim <=> of_claim, claim = of_claim;
        end if;
        select count(*) into matches from fencedlock.key_fences k where k.id = slot and k.claim = of_claim;
        if matches > 0 then
          commit;
          set state = coalesce(state, need);
        else
          rollback;
          set state = 'lost';
        end if;
        set transaction isolation level read committed;
        start transaction;
      end if;
    end while;
    commit;
  end;
  select convert(concat(its_mode, ' ', coalesce(state, 'unknown')) using utf8mb4) as answer;
end
