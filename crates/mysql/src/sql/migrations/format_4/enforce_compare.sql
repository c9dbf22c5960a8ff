select if(f.claim = offered, 'snapshot', problem) into problem from @fence@ limit 1 lock in share mode;
    select if(problem = 'snapshot' and f.claim = offered, if(@has_server_format@, null, 'format'), problem) into problem from @fence@ limit 1;
