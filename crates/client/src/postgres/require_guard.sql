  -- The cast fails with SQLSTATE 42883 if no function of a guard names the claim's lock.
  (select case when count(*) = 0 then quote_ident('the guard of ' || split_part($1, '=', 1))::regproc::text end
     from pg_catalog.pg_proc p join pg_catalog.pg_namespace n on n.oid = p.pronamespace and n.nspname = 'fencedlock'
    where strpos(p.prosrc, quote_literal(split_part($1, '=', 1) || '=')) > 0)
