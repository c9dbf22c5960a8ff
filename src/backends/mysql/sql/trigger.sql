guard: begin
  @admit_other_writers@
  begin
    declare rest mediumblob default concat(x'0a', cast(@fencedlock_claim as binary));
    declare offered, admitted, problem mediumblob;
    @ignore_errors@
    while problem is null and locate(@line_start@, rest) > 0 do
      set rest = substring(rest, locate(@line_start@, rest) + 1), offered = substring_index(rest, x'0a', 1);
      @check@
    end while;
    if problem is not null or offered is null and not (@is_other_writer@) then
      @refuse@
    elseif offered is not null and not (@marker@ <=> unix_timestamp() div 60) and @is_writer@ then
      set @marker@ = unix_timestamp() div 60;
      insert into @claims_seen@ (id, writers) values (@row_id@, @writers@);
    end if;
  end;
end
