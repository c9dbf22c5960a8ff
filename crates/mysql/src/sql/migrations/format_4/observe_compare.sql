select if(f.claim = offered and (@has_server_format@), null, problem) into problem from @fence@ limit 1;
