-- The application's tables that a writer role may write.
select c.oid from pg_class c join pg_namespace n on n.oid = c.relnamespace
where c.relkind in ('r', 'p') and n.nspname !~ '^(pg_|information_schema$|fencedlock($|_copy_))'
  and not exists (select from pg_depend where classid = 'pg_class'::regclass and objid = c.oid and deptype = 'e')
  and exists (select from pg_roles w where w.rolname::text = any(@writers@) and has_table_privilege(w.oid, c.oid, 'insert, update, delete'))
