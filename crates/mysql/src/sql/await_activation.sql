if @fencedlock_probe is null and @counted@ is null then
            set @counted@ = 'yes', @fencedlock_row = lpad(connection_id() % 256, 3, '0'), @fencedlock_note = x'', @fencedlock_value = 1;
            return true;
          elseif @fencedlock_probe is null then
            set @counted@ = null;
            signal sqlstate '40001' set mysql_errno = 1205, message_text = @not_activated@;
          end if;
