set rest = concat(of_table, ' ', unix_timestamp());
  if cast(@counted@ as binary) <=> concat(rest, ' logged') then
    return false;
  elseif cast(@counted@ as binary) <=> rest then
    set @counted@ = concat(rest, ' logged'), @fencedlock_row = @row_id@, @fencedlock_value = 1,
      @fencedlock_note = concat_ws(' ', unix_timestamp(now(6)), hex(@login@), left(offered, 1024));
  else
    set @counted@ = rest, @fencedlock_row = @counter_id@, @fencedlock_value = 0;
  end if;
  return true;
