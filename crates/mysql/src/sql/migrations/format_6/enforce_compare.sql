select if(f.claim = offered, 'snapshot', problem) into problem from @fence@ limit 1 lock in share mode;
    if problem = 'snapshot' and @is_fresh@ then
      set problem = if(@has_server_format@, null, 'format');
    elseif problem = 'snapshot' then
      select if(f.claim = offered, if(@has_server_format@, null, 'format'), problem) into problem from @fence@ limit 1;
    end if;
