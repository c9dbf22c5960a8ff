if not is_current then
      @identify@;
      select @is_live@, if(@is_live@, i.ticket_mask, 1 << 52 | cast(conv(left(sha2(concat_ws(' ', @fencedlock_process, @@global.server_id, i.ticket_mask,
               (select unix_timestamp(t.create_time) from information_schema.tables t where t.table_schema = 'fencedlock' and t.table_name = 'active_incarnations')), 256), 13), 16, 10) as unsigned))
        into is_current, mask from fencedlock.fences f join fencedlock.active_incarnations i on i.guard = f.guard where f.guard = its_guard limit 1;
    end if;
