-- The tables and SECURITY DEFINER functions through which the roles $1 can change data. $2 is the guard's own schema.
with recursive
  -- A role can use the privileges of every role that it is a member of, with SET ROLE if it does not inherit them.
  actor as materialized (
    select distinct r.oid from pg_roles w join pg_roles r on r.oid = w.oid or not w.rolsuper and pg_has_role(w.oid, r.oid, 'MEMBER')
    where w.rolname::text = any($1)),
  user_schema as materialized (
    select oid, nspname::text from pg_namespace where nspname !~ '^pg_' and nspname not in ('information_schema', $2)
      -- The proof of a conditional update creates these for a moment.
      and nspname !~ '^fencedlock_copy_.*_tables$'),
  writable(oid) as (
    select c.oid from pg_class c
    where case
      -- First, because testing a privilege loads the table's metadata into the session, and each guard has several tables.
      when c.relkind not in ('r', 'p', 'f', 'v', 'm') or c.relnamespace not in (select oid from user_schema) then false
      -- The owner of a materialized view may refresh it. Write privileges on it have no effect.
      when c.relkind = 'm' then c.relowner in (select oid from actor)
      when not exists (select from actor a where a.oid = c.relowner or has_table_privilege(a.oid, c.oid, 'DELETE, TRUNCATE')
        or has_any_column_privilege(a.oid, c.oid, 'INSERT, UPDATE')) then false
      when c.relkind = 'v' then pg_relation_is_updatable(c.oid, true) <> 0
      else true end
    union
    -- Views and rules write the underlying tables with their owner's privileges.
    select d.refobjid from writable w join pg_class c on c.oid = w.oid and c.relkind <> 'm' join pg_rewrite r on r.ev_class = w.oid
      join pg_depend d on d.classid = 'pg_rewrite'::regclass and d.objid = r.oid and d.refclassid = 'pg_class'::regclass),
  ancestor(child, oid) as (
    select inhrelid, inhparent from pg_inherits where inhrelid in (select oid from writable)
    union select a.child, i.inhparent from ancestor a join pg_inherits i on i.inhrelid = a.oid),
  parents as (
    select a.child, array_agg(s.nspname order by c.oid) as schemas, array_agg(c.relname::text order by c.oid) as names
    from ancestor a join pg_class c on c.oid = a.oid join user_schema s on s.oid = c.relnamespace group by a.child)
select s.nspname as schema, c.relname::text as name,
  coalesce(p.schemas, '{}') as parent_schemas, coalesce(p.names, '{}') as parent_names,
  array(select t.tgname::text from pg_trigger t join pg_proc f on f.oid = t.tgfoid join pg_namespace n on n.oid = f.pronamespace
    where t.tgrelid = c.oid and n.nspname = $2 and t.tgenabled in ('O', 'A')) as triggers
from writable w join pg_class c on c.oid = w.oid join user_schema s on s.oid = c.relnamespace left join parents p on p.child = c.oid
where c.relkind in ('r', 'p', 'f', 'm')
union all
-- The catalogue does not say what a function writes, so the function is the target. A trigger on a table belongs to the write that fires it.
select s.nspname, f.proname || '()', '{}', '{}', '{}'
from pg_proc f join user_schema s on s.oid = f.pronamespace
where f.prosecdef and f.provolatile = 'v' and f.proowner not in (select oid from actor) and case
  when f.prorettype in ('trigger'::regtype, 'event_trigger'::regtype) then exists (
    select from pg_trigger t join writable w on w.oid = t.tgrelid join pg_class c on c.oid = w.oid where t.tgfoid = f.oid and c.relkind = 'v')
  -- USAGE on its schema is not required: a view can call it.
  else exists (select from actor a where has_function_privilege(a.oid, f.oid, 'EXECUTE')) end
