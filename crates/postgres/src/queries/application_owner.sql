-- An application's role that could replace what the operator runs for this boundary, because it owns that or the schema.
-- It reads only the catalogue.
with recursive @administrators@,
schema as (select oid, nspowner from pg_namespace where nspname = 'fencedlock'),
-- Another operator's role may own the schema and the shared functions, but none of the boundary's tables and sequences.
owner(oid, owns_state) as (
  select nspowner, false from schema
  union select relowner, true from pg_class where relname = any(@objects@::name[]) and relnamespace = (select oid from schema)
  union select proowner, false from pg_proc where proname = any(@objects@::name[]) and pronamespace = (select oid from schema)
  -- A call can be taken for a cast to a type of the function's name.
  union select typowner, false from pg_type where typname = any(@objects@::name[]) and typnamespace = (select oid from schema)),
migrated as (
  select proname, proowner from pg_proc
  where proname > 'lock:' and proname < 'lock;' and right(proname, 11) = ':begin_hold' and pronamespace = (select oid from schema)
    and strpos(prosrc, @migration_mark@) > 0)
select r.rolname::text as role
from owner o join pg_roles r on r.oid = o.oid
where exists (select from migrated m where m.proowner = o.oid and m.proname::text = @begin_hold_function@)
  or not r.rolsuper and r.rolname::text <> @operator@ and (
    exists (select from migrated m where m.proowner = o.oid)
    -- The owner can remove that mark. With triggers it gains nothing, because the operator must be a member of the tables' owner anyway.
    or @lists_no_tables@ and (
      exists (select from pg_roles w where w.rolname::text = any(@writers@) and not w.rolsuper and pg_has_role(w.oid, o.oid, 'MEMBER'))
      or o.owns_state and o.oid not in (table administrator) and not pg_has_role(@operator@::name, o.oid, 'MEMBER')))
order by 1
limit 1
