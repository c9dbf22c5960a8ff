begin
  declare rest mediumblob default concat(claims, x'0a');
  declare of_claim mediumblob;
  declare its_guard binary(16);
  declare is_standby boolean default concat(@@global.read_only) not in ('0', 'OFF') or @@global.innodb_read_only;
  declare enforced, is_stale boolean;
  declare continue handler for not found begin end;
  set @fencedlock_claim = claims;
  while locate(concat('-checked', x'0a'), rest) > 0 do
    set of_claim = concat(substring_index(substring_index(rest, concat('-checked', x'0a'), 1), x'0a', -1), '-checked'),
        rest = substring(rest, locate(concat('-checked', x'0a'), rest) + 9), enforced = null, is_stale = false;
    if is_standby then
      begin
        declare its_epoch bigint unsigned default cast(left(substring_index(substring_index(of_claim, '@', 1), '=', -1), 18) as unsigned);
        declare exit handler for 1146 begin end;
        select false into is_stale from fencedlock.check_marks c where c.id = 1 limit 1 lock in share mode;
        select count(*) into is_stale from fencedlock.check_modes m join fencedlock.key_fences k on k.id = @slot@
         where m.key_lock = substring_index(of_claim, '=', 1) and m.is_enforced
           and (k.epoch > its_epoch or k.epoch = its_epoch and not (k.claim <=> of_claim)) limit 1;
      end;
    else
      begin
        declare exit handler for 1792 select count(*) into is_stale from fencedlock.check_marks c where c.id = 0 limit 1 lock in share mode;
        select m.guard, m.is_enforced, m.is_enforced and not (k.guard <=> m.guard and k.claim <=> of_claim) into its_guard, enforced, is_stale
          from fencedlock.check_modes m left join fencedlock.key_fences k force index (primary) on k.id = if(m.is_enforced, @slot@, null)
         where m.key_lock = substring_index(of_claim, '=', 1) and not exists (select 1 from fencedlock.check_marks c where c.id = 0 for update)
         limit 1 lock in share mode;
      end;
    end if;
    if is_stale or not enforced then
      record: begin
        declare mark varbinary(40) default concat(',', unix_timestamp(), ':', crc32(of_claim), ',');
        declare logged mediumblob default cast(@fencedlock_entered as binary);
        declare continue handler for 1146, 1243, 1290, 1461, 1665 begin end;
        if locate('=0@', of_claim) > 0 then
          select is_stale and count(*) = 0 into is_stale from fencedlock.openings o where o.guard = its_guard limit 1 lock in share mode;
          leave record;
        elseif is_standby or @fencedlock_probe is not null or not is_stale and locate(mark, logged) > 0 then
          leave record;
        elseif is_stale then
          set @fencedlock_row = lpad(connection_id() % 256, 3, '0'), @fencedlock_value = 0, @fencedlock_note = null;
        else
          set @fencedlock_entered = concat(if(locate(substring_index(mark, ':', 1), logged) = 1, logged, x''), mark),
              @fencedlock_row = concat(lpad(connection_id() % 256, 3, '0'), '-', uuid()), @fencedlock_value = 1,
              @fencedlock_note = concat('?', concat_ws(' ', unix_timestamp(now(6)), hex(@login@), left(of_claim, 1024)));
        end if;
        set @fencedlock_statement = concat('insert ignore into fencedlock.log_', convert(its_guard using ascii), '_enter values (?, ?, ?)');
        prepare fencedlock_record from @fencedlock_statement;
        execute fencedlock_record using @fencedlock_row, @fencedlock_value, @fencedlock_note;
        deallocate prepare fencedlock_record;
      end;
    end if;
    if is_stale then
      set of_claim = concat('transaction refused: it is not from the owner of lock ', right(substring_index(of_claim, '=', 1), 34), ', so stop. See: fencedlock explain FL002');
      signal sqlstate 'FL002' set mysql_errno = 30002, message_text = of_claim;
    end if;
  end while;
end
