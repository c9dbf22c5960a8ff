if not (@fencedlock_counted <=> concat(@target@, unix_timestamp())) then
        set @fencedlock_counted = concat(@target@, unix_timestamp());
        @count@
        insert into @refusals@ values (@row_id@, @login@, @target@, left(offered, 1024), unix_timestamp(now(6)));
      end if;
