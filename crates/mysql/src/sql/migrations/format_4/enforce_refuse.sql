begin
    declare may_pass boolean default offered is null;
    @allow_later_owner@
    if may_pass then
      select count(*) into may_pass from @opening@ limit 1;
    end if;
    if may_pass then
      select count(*) into may_pass from @opening@ limit 1 lock in share mode;
    end if;
    if may_pass then
      return false;
    end if;
  end;
  if @counted@ is null then
    set @counted@ = 'yes', @fencedlock_row = @counter_id@, @fencedlock_value = @fencedlock_probe is not null;
    return true;
  end if;
  set @counted@ = null, problem = case problem when 'snapshot' then @old_snapshot@ when 'format' then @other_format@ else @not_owner@ end;
  if offered is null then
    signal sqlstate 'FL001' set mysql_errno = 30001, message_text = @no_claim@;
  end if;
  signal sqlstate 'FL002' set mysql_errno = 30002, message_text = problem;
