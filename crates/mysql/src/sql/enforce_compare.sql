begin
      declare is_current boolean default true;
      @identify_once@
      select if(f.claim = offered, 'snapshot', problem), @is_live@ into problem, is_current from @fence_and_incarnation@ limit 1 lock in share mode;
      if is_current is not true then
        select count(*) into is_current from @opening_hint@ and h.is_open limit 1 lock in share mode;
        if not is_current then
          set problem = 'owner', @fencedlock_process = null;
          @await_activation@
        end if;
      end if;
    end;
    if problem = 'snapshot' and @is_fresh@ then
      set problem = if(@has_server_format@, null, 'format');
    elseif problem = 'snapshot' then
      select if(f.claim = offered, if(@has_server_format@, null, 'format'), problem) into problem from @fence@ limit 1;
    end if;
