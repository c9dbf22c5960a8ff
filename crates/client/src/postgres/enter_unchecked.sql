  -- A claim without the suffix -checked may be a truncated one, so each goes to its lock's own function, if this database has one.
  -- ts_stat runs a query from text, and is in every build of PostgreSQL.
  (select count(*) from unnest(string_to_array($1, chr(10))) line
     join pg_catalog.pg_proc p on p.proname = ('lock:' || left(encode(sha256(convert_to(split_part(line, '=', 1), 'UTF8')), 'hex'), 16) || ':enter')::name
     join pg_catalog.pg_namespace n on n.oid = p.pronamespace and n.nspname = 'fencedlock' and has_schema_privilege(n.oid, 'usage')
    cross join lateral pg_catalog.ts_stat(format('select null::tsvector from %I.%I(%L, false)', n.nspname, p.proname, line)))
