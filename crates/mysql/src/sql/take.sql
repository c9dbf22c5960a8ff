take: begin
  declare its_guard binary(16);
  declare its_nonce binary(36);
  declare writers blob;
  declare removed, observing, abandoned, checked, is_current boolean;
  declare divider binary(1);
  declare timeout int unsigned;
  declare caller_timeout int unsigned default @@session.innodb_lock_wait_timeout;
  declare caller_insert_id bigint unsigned default last_insert_id();
  declare its_hash binary(32) default unhex(sha2(of_key, 256));
  declare marks, slot, former, issued, swept, lowest, its_epoch, drawn, spare, mask bigint unsigned;
  declare waits int default 0;
  declare replaced varbinary(1024);
  declare continue handler for not found begin end;
  set transaction isolation level read committed;
  begin
    declare exit handler for sqlexception begin
      rollback;
      set session innodb_lock_wait_timeout = caller_timeout;
      resignal;
    end;
    start transaction;
    @identify_once@
    select g.id, g.nonce, g.key_writers, g.is_removed, locate('"isObserving":true', g.record) > 0, g.take_timeout, f.epoch, f.ticket_floor, k.id, k.epoch, i.ticket_mask, @is_live@,
           k.claim, @mode@, @need@, locate('"isAbandoned":true', g.record) > 0
      into its_guard, its_nonce, writers, removed, observing, timeout, issued, lowest, slot, former, mask, is_current, replaced, its_mode, need, abandoned
      from fencedlock.guards g join fencedlock.fences f on f.guard = g.id left join fencedlock.active_incarnations i on i.guard = g.id
      left join fencedlock.key_fences k on k.guard = g.id and k.key_hash = its_hash
     where g.key_lock = of_lock;
    set checked = left(writers, 1) <=> x'00', divider = if(checked, x'00', x'0a');
    if removed then
      commit;
      set mine = concat(of_lock, if(checked, '=0@0-0000000000000000-checked', '=0@unguarded')), need = 'optional';
      leave take;
    end if;
    if checked and @is_take_key@ then
      signal sqlstate 'FL003' set mysql_errno = 30003, message_text = 'fencedlock: this lock has checked transactions: upgrade the worker library, or call fencedlock.take_checked and fencedlock.enter';
    end if;
    if mask is null or writers <> x'00' and locate(concat(divider, @login@, divider), writers) = 0 then
      signal sqlstate 'FL003' set mysql_errno = 30003, message_text = 'fencedlock: this server issues no epochs of that lock to this user: check its name and spec.mysql.writerUsers';
    end if;
    @read_mask@
    if (length(of_key) <= 1024 and ticket between 0 and (1 << 53) - 1 and (mask > 0 or ticket <= issued or ticket >= 1 << 52)) is not true then
      signal sqlstate 'FL003' set mysql_errno = 30003, message_text = 'fencedlock: pass a result of fencedlock.ticket, and a key of at most 1024 bytes';
    end if;
    set ticket = ticket ^ mask;
    if ticket > issued and (observing or exists (select 1 from fencedlock.openings o where o.guard = its_guard)) then
      set ticket = issued;
    end if;
    if ticket > issued or ticket < lowest or ticket < former or @has_owner@ then
      @refuse_ticket@
    end if;
    set session innodb_lock_wait_timeout = timeout;
    if not is_current then
      select f.epoch into issued from fencedlock.fences f where f.guard = its_guard for update;
      select @is_live@, greatest(f.epoch, i.first_epoch) + @skipped_epochs@ into is_current, drawn
        from fencedlock.fences f join fencedlock.active_incarnations i on i.guard = f.guard where f.guard = its_guard;
      if not is_current then
        update fencedlock.active_incarnations i set @current_values@, i.ticket_mask = mask, i.first_epoch = drawn where i.guard = its_guard;
        update fencedlock.fences f set f.epoch = drawn where f.guard = its_guard;
        set issued = drawn;
      end if;
      commit;
      set transaction isolation level read committed;
      start transaction;
    end if;
    if checked and observing is not true then
      select count(*) into marks from fencedlock.check_marks c where c.id = 1 for update;
      commit;
      set transaction isolation level read committed;
      start transaction;
    end if;
    if slot is null then
      insert ignore into fencedlock.key_fences (guard, key_hash, taken_at) values (its_guard, its_hash, utc_timestamp());
      do last_insert_id(caller_insert_id);
      select k.id into slot from fencedlock.key_fences k where k.guard = its_guard and k.key_hash = its_hash;
      commit;
      set transaction isolation level read committed;
      start transaction;
    end if;
    draw: loop
      set former = null, lowest = null;
      select k.epoch, k.claim into former, replaced from fencedlock.key_fences k where k.id = slot for update skip locked;
      if former is null or waits = 4 then
        select count(*) into marks from @clean_end@ and k.id = slot;
        set awaited = slot;
        set session innodb_lock_wait_timeout = if(marks > 0, greatest(timeout, @take_margin@ + 1) - @take_margin@, timeout);
        select k.epoch, k.claim into former, replaced from fencedlock.key_fences k where k.id = slot for update;
        set awaited = null;
        set session innodb_lock_wait_timeout = timeout;
        select f.epoch, f.swept_epoch, f.ticket_floor into issued, swept, lowest from fencedlock.fences f where f.guard = its_guard and f.claim is null for update;
        leave draw;
      elseif waits > 0 then
        select f.epoch, f.swept_epoch, f.ticket_floor into drawn, swept, lowest from fencedlock.fences f where f.guard = its_guard and f.claim is null;
        select s.epoch into spare from fencedlock.spare_epochs s where s.nonce = its_nonce and s.epoch > issued and s.epoch <= drawn limit 1 for update skip locked;
        if spare is not null then
          leave draw;
        end if;
        set lowest = null;
      end if;
      select f.epoch, f.swept_epoch, f.ticket_floor into issued, swept, lowest from fencedlock.fences f where f.guard = its_guard and f.claim is null for update skip locked;
      if lowest is not null then
        leave draw;
      end if;
      commit;
      set transaction isolation level read committed;
      start transaction;
      select count(*) into marks from fencedlock.fences f where f.guard = its_guard lock in share mode;
      commit;
      set transaction isolation level read committed;
      start transaction;
      set waits = waits + 1;
    end loop;
    if former is null or lowest is null or ticket < lowest or ticket < if(former = 0, swept, former) or @has_owner@ then
      @refuse_ticket@
    end if;
    set its_epoch = coalesce(spare, issued + 1);
    set mine = concat(of_lock, '=', its_epoch, '@0', slot, '-', right(@fencedlock_process, 4), left(sha2(concat(uuid(), rand()), 256), 12), if(checked, '-checked', ''));
    update fencedlock.key_fences k set k.epoch = its_epoch, k.claim = mine, k.taken_at = utc_timestamp() where k.id = slot;
    if spare is not null then
      update fencedlock.spare_epochs s set s.epoch = 0 where s.nonce = its_nonce and s.seat = spare % 64;
    else
      set issued = its_epoch;
      while (waits > 0 or @fencedlock_has_waited) and issued < its_epoch + 16 do
        set issued = issued + 1;
        insert into fencedlock.spare_epochs values (its_nonce, issued % 64, issued) on duplicate key update epoch = issued;
      end while;
      update fencedlock.fences f set f.epoch = issued where f.guard = its_guard;
      if checked and @fencedlock_probe is null then
        insert into fencedlock.checked_takes values (its_guard, @login@, uuid()) on duplicate key update login = @login@, id = uuid();
      end if;
    end if;
    if observing and not abandoned and replaced is not null then
      insert ignore into fencedlock.former_claims values (left(sha2(concat(its_guard, replaced), 256), 40), its_guard, unix_timestamp(now(6)));
    end if;
    commit;
    if spare is not null then
      set transaction isolation level read committed;
      start transaction;
      select max(f.ticket_floor) into lowest from fencedlock.fences f where f.guard = its_guard and f.claim is null;
      if (ticket >= lowest) is not true then
        @refuse_ticket@
      end if;
      commit;
    end if;
    set session innodb_lock_wait_timeout = caller_timeout;
  end;
  set @fencedlock_has_waited = waits > 0;
  set @fencedlock_fresh_claim = substring_index(concat_ws(x'0a', mine, cast(@fencedlock_fresh_claim as binary)), x'0a', 256);
end
