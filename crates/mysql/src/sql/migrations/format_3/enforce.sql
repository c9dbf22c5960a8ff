guard: begin
  @admit_other_writers@
  begin
    declare rest mediumblob default concat(x'0a', cast(@fencedlock_claim as binary));
    declare offered, admitted mediumblob;
    while locate(@line_start@, rest) > 0 do
      set rest = substring(rest, locate(@line_start@, rest) + 1), offered = substring_index(rest, x'0a', 1), admitted = null;
      select f.claim into admitted from @fence@ lock in share mode;
      if not (admitted <=> offered) then
        if @fencedlock_probe is null then
          @count@
        end if;
        signal sqlstate 'FL002' set mysql_errno = 30002, message_text = @not_owner@;
      end if;
    end while;
    if offered is null then
      if not (@is_other_writer@) then
        if @fencedlock_probe is null then
          @count@
        end if;
        signal sqlstate 'FL001' set mysql_errno = 30001, message_text = @no_claim@;
      end if;
      leave guard;
    end if;
    @record_claim@
  end;
end
