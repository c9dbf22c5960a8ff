if @fencedlock_probe is null then
        @count@
      end if;
      if offered is null then
        signal sqlstate 'FL001' set mysql_errno = 30001, message_text = @no_claim@;
      end if;
      signal sqlstate 'FL002' set mysql_errno = 30002, message_text = problem;
