-- An application's role that could replace what the operator runs for this boundary, because it owns that or the schema.
-- It reads only the catalogue.
with schema as (select oid, nspowner from pg_namespace where nspname = 'fencedlock'),
owner(oid) as (
  select nspowner from schema
  union select relowner from pg_class where relname = any(@objects@::name[]) and relnamespace = (select oid from schema)
  union select proowner from pg_proc where proname = any(@objects@::name[]) and pronamespace = (select oid from schema)),
migrated as (
  select proname, proowner from pg_proc
  where proname > 'lock:' and proname < 'lock;' and right(proname, 11) = ':begin_hold' and pronamespace = (select oid from schema)
    and strpos(prosrc, @migration_mark@) > 0)
select r.rolname::text as role
from owner o join pg_roles r on r.oid = o.oid
where exists (select from migrated m where m.proowner = o.oid and m.proname::text = @begin_hold_function@)
  or not r.rolsuper and r.rolname::text <> @operator@ and (
    exists (select from migrated m where m.proowner = o.oid)
    -- With triggers, the operator must be a member of the tables' owner anyway.
    or @lists_no_tables@ and exists (select from pg_roles w where w.rolname::text = any(@writers@) and not w.rolsuper and pg_has_role(w.oid, o.oid, 'MEMBER')))
order by 1
limit 1
