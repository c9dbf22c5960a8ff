select if(max(f.claim) <=> offered and (@has_server_format@), null, 'refused') into problem from @fence@ limit 1;
