guard: begin
  @admit_other_writers@
  begin
    declare rest mediumblob default concat(x'0a', cast(@fencedlock_claim as binary));
    declare offered, admitted mediumblob;
    declare exit handler for 1142, 1146, 1205, 1412 begin end;
    while locate(@line_start@, rest) > 0 do
      set rest = substring(rest, locate(@line_start@, rest) + 1), offered = substring_index(rest, x'0a', 1), admitted = null;
      select f.claim into admitted from @fence@;
      if not (admitted <=> offered) then
        if not (@fencedlock_counted <=> concat(@target@, unix_timestamp())) then
          set @fencedlock_counted = concat(@target@, unix_timestamp());
          @count@
          insert into @refusals@ values (@row_id@, @login@, @target@, left(offered, 1024), unix_timestamp(now(6)));
        end if;
        leave guard;
      end if;
    end while;
    if offered is null then
      if not (@is_other_writer@) then
        if not (@fencedlock_counted <=> concat(@target@, unix_timestamp())) then
          set @fencedlock_counted = concat(@target@, unix_timestamp());
          @count@
          insert into @refusals@ values (@row_id@, @login@, @target@, left(offered, 1024), unix_timestamp(now(6)));
        end if;
        leave guard;
      end if;
      leave guard;
    end if;
    @record_claim@
  end;
end
