if not (@marker@ <=> unix_timestamp() div 60) then
      set @marker@ = unix_timestamp() div 60;
      if @is_writer@ then
        insert into @claims_seen@ (id, writers) values (@row_id@, @writers@);
      end if;
    end if;
