-- The objects in schema $1, and last the schema itself. `is_shared` marks the functions that all boundaries use, or that a removed guard left.
with schema as (select oid, nspname, nspowner from pg_namespace where nspname = $1)
select 0 as ordinal, o.type as kind, o.identity as name, coalesce(p.proowner, c.relowner, s.nspowner) as owner,
  coalesce(starts_with(p.proname::text, 'lock:') and not p.prosecdef or o.identity in (
    'fencedlock.floor(pg_catalog.text)', 'fencedlock.take(pg_catalog.text,bigint,bigint,pg_catalog.text)',
    'fencedlock.function_of(pg_catalog.text,pg_catalog.text)', 'fencedlock.ticket(pg_catalog.text)',
    'fencedlock.take_key(pg_catalog.text,bigint,pg_catalog.text)', 'fencedlock.extend_key(pg_catalog.text,pg_catalog.text)',
    'fencedlock.take_checked(pg_catalog.text,bigint,pg_catalog.text)', 'fencedlock.enter(pg_catalog.text)'), false) as is_shared,
  exists (select from pg_attribute where attrelid = c.oid and attname = 'only_row') as is_fence
from schema s
join pg_depend d on d.refclassid = 'pg_namespace'::regclass and d.refobjid = s.oid and d.deptype = 'n'
cross join pg_identify_object(d.classid, d.objid, 0) o
left join pg_proc p on d.classid = 'pg_proc'::regclass and p.oid = d.objid
left join pg_class c on d.classid = 'pg_class'::regclass and c.oid = d.objid
union all
select 1, 'schema', quote_ident(nspname), nspowner, false, false from schema
order by ordinal, kind desc, name
