select f.claim into admitted from @fence@ lock in share mode;
      select case when not (admitted <=> offered) then @not_owner@
        when not (max(f.claim) <=> offered) then @old_snapshot@
        when not (@has_server_format@) then @other_format@ end into problem from @fence@ limit 1;
