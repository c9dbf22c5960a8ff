-- The bodies of the guard's functions $2 in schema $1, if their attributes are intact. Those in $3 are required.
-- A function that is named after the lock belongs to the boundary whose table of keys, $4, it uses.
select p.proname::text as name, p.prosrc as body, p.proname::text = any($3) as is_required
from pg_proc p join pg_namespace n on n.oid = p.pronamespace join pg_language l on l.oid = p.prolang
where n.nspname = $1 and p.proname = any($2::text[]::name[]) and l.lanname = 'plpgsql'
  and case p.prorettype
    -- The trigger's condition runs with the writer's settings and privileges.
    when 'boolean'::regtype then p.pronargs = 0 and p.provolatile = 's' and p.proconfig is null and has_function_privilege('public', p.oid, 'EXECUTE')
    else p.prosecdef and p.proconfig = array['search_path=pg_catalog, pg_temp'] end
  and (not starts_with(p.proname::text, 'lock:') or strpos(p.prosrc, $4) > 0)
order by array_position($2, p.proname::text)
