-- The locks whose guard a worker library's migration has installed. $1 is the guard's own schema.
-- A lock's functions are named after the hash of its name, and have the name in a string.
select distinct named.parts[1] as name
from pg_proc marked join pg_namespace n on n.oid = marked.pronamespace and n.nspname = $1
  join pg_proc p on p.pronamespace = n.oid and left(p.proname, 22) = left(marked.proname, 22)
  cross join lateral regexp_matches(p.prosrc, '''([a-z0-9-]+/[a-z0-9.-]+)=?''', 'g') named(parts)
where strpos(marked.prosrc, '-- Installed by a migration') > 0
  and marked.proname = 'lock:' || left(encode(sha256(convert_to(named.parts[1], 'UTF8')), 'hex'), 16) || ':begin_hold'
order by 1
