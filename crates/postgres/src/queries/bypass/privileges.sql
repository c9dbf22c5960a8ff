-- Rows (role, kind, relation, description) for each privilege that bypasses the guard. Role 0 is PUBLIC.
-- The kind and the relation are null unless `PrivilegeKind` has a variant that needs them.
-- $1: the guarded tables, $2: the schema, $3: the fence's relations, $4: the guard's functions.
select oid, 'superuser', null, 'is a superuser' from pg_roles where rolsuper
union all
select oid, null, null, 'has BYPASSRLS' from pg_roles where rolbypassrls and not rolsuper
union all
select oid, 'createrole', null, 'has CREATEROLE, and can grant itself the role of an owner'
from pg_roles where rolcreaterole and not rolsuper and current_setting('server_version_num')::int < 160000
union all
select oid, null, null, 'may write any table, including the fence (' || rolname || ')'
from pg_roles where rolname = 'pg_write_all_data'
union all
select oid, null, null, 'may act as the server itself (' || rolname || ')'
from pg_roles where rolname in ('pg_execute_server_program', 'pg_write_server_files')
union all
select c.relowner, null, null, 'owns table ' || c.oid::regclass from pg_class c where c.oid = any($1)
union all
select n.nspowner, null, null, 'owns schema ' || quote_ident(n.nspname)
from pg_namespace n where n.oid in (select relnamespace from pg_class where oid = any($1)) or n.nspname = $2
union all
select c.relowner, null, null, 'owns ' || c.oid::regclass
from pg_class c join pg_namespace n on n.oid = c.relnamespace
where n.nspname = $2 and c.relname = any($3::text[]::name[])
union all
select a.grantee, null, null, 'may change the fence (' || lower(a.privilege_type) || ' on ' || c.oid::regclass || ')'
from pg_class c join pg_namespace n on n.oid = c.relnamespace cross join lateral aclexplode(c.relacl) a
where n.nspname = $2 and c.relname = any($3::text[]::name[]) and a.grantee <> c.relowner
  and a.privilege_type in ('INSERT', 'UPDATE', 'DELETE', 'TRUNCATE', 'TRIGGER', 'USAGE')
union all
select a.grantee, null, null, 'may change the fence (update of a column of ' || c.oid::regclass || ')'
from pg_class c join pg_namespace n on n.oid = c.relnamespace
join pg_attribute t on t.attrelid = c.oid cross join lateral aclexplode(t.attacl) a
where n.nspname = $2 and c.relname = any($3::text[]::name[]) and a.privilege_type in ('INSERT', 'UPDATE')
union all
select a.grantee, null, null, 'may activate epochs (execute on ' || p.proname || ')'
from pg_proc p join pg_namespace n on n.oid = p.pronamespace
cross join lateral aclexplode(coalesce(p.proacl, acldefault('f', p.proowner))) a
where n.nspname = $2 and p.proname = any($4::text[]::name[]) and a.grantee <> p.proowner
  -- Every writer calls the trigger's condition. A trigger function cannot be called, and changes no fence.
  and p.prorettype not in ('boolean'::regtype, 'trigger'::regtype)
  -- Every role may call these. They change no fence themselves.
  and p.proname !~ '^(lock:.*:)?(enter|take_checked)$'
union all
select a.grantee, 'trigger', c.oid::regclass::text, 'has TRIGGER on ' || c.oid::regclass || ', and so could bypass the guard'
from pg_class c cross join lateral aclexplode(c.relacl) a
where c.oid = any($1) and a.privilege_type = 'TRIGGER' and a.grantee <> c.relowner
union all
select p.proowner, null, null, 'owns function ' || p.proname
from pg_proc p join pg_namespace n on n.oid = p.pronamespace
where n.nspname = $2 and p.proname = any($4::text[]::name[])
