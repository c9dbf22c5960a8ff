-- The tables among $1 that an administrator or one of the writer roles $2 owns, and that can move to the role which
-- `fencedlock init` uses for that purpose. All names are quoted.
with recursive @administrators@,
heir as (select n.name, r.oid from (select current_user || '_tables') n(name) left join pg_roles r on r.rolname = n.name)
select c.oid, c.oid::regclass::text as name, c.relnamespace::regnamespace::text as schema,
  quote_ident(o.rolname) as owner, o.rolsuper as is_superuser, o.oid in (table administrator) as is_administrator,
  quote_ident(heir.name) as heir, heir.oid is not null as has_heir, quote_ident(current_user) as operator,
  coalesce(has_schema_privilege(heir.oid, c.relnamespace, 'CREATE'), false) as may_create,
  array(select s.oid::regclass::text from pg_depend d join pg_class s on s.oid = d.objid and s.relkind = 'S'
    where d.classid = 'pg_class'::regclass and d.refclassid = 'pg_class'::regclass and d.refobjid = c.oid order by 1) as sequences
from pg_class c join pg_roles o on o.oid = c.relowner cross join heir
where c.oid = any($1) and c.relkind in ('r', 'p') and octet_length(heir.name) < 64
  and not coalesce(heir.oid in (table administrator), false)
  and case
    -- An administrator keeps its access as a member of the new owner.
    when o.oid in (table administrator) then (o.rolsuper or o.rolinherit) and not pg_has_role(o.oid, 'USAGE')
    -- Row security would begin to apply to a writer.
    else o.rolname::text = any($2) and not c.relrowsecurity end
order by 2
