-- A boundary's objects, in the order in which they can be dropped.
-- $1: the schema, $2: the names of its triggers, relations and functions, $3: the qualified names of the tables that a lock's functions use,
-- $4: the start of the names of its lock's functions. Those of a removed guard use no table, or only `seen`.
select 0 as ordinal, 'trigger' as kind, format('%I on %s', t.tgname, t.tgrelid::regclass) as name, c.relowner as owner
from pg_trigger t join pg_class c on c.oid = t.tgrelid
where t.tgname::text = any($2)
union all
select 2, 'function', p.oid::regprocedure::text, p.proowner
from pg_proc p join pg_namespace n on n.oid = p.pronamespace
where n.nspname = $1 and (p.proname::text = any($2)
  or starts_with(p.proname::text, 'lock:') and exists (select from unnest($3::text[]) used where strpos(p.prosrc, used) > 0)
  or starts_with(p.proname::text, $4) and not p.prosecdef)
union all
select 1, case c.relkind when 'S' then 'sequence' else 'table' end, c.oid::regclass::text, c.relowner
from pg_class c join pg_namespace n on n.oid = c.relnamespace
where n.nspname = $1 and c.relname::text = any($2) and c.relkind in ('r', 'S')
-- A table takes its sequences with it, so those come first.
order by ordinal, kind, name
