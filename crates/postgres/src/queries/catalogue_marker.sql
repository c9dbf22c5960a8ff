-- Digests of the catalogue rows that snapshots read, and of the roles that are connected. $1: the guard's schema.
-- Every change of a row gives it a new xmin, so a change shows even after it was undone.
with
-- The schemas in which the proofs of conditional updates create and drop their tables.
copy as (select oid from pg_namespace where nspname ~ '^fencedlock_copy_.*_tables$'),
relation as (
  select oid, xmin, relkind from pg_class
  where relkind not in ('i', 'I', 't') and (relkind <> 'S' or relnamespace = (select to_regnamespace($1)))
    and relpersistence <> 't' and relnamespace not in (table copy)),
version(object, xmin) as (
  select oid, xmin from relation
  -- OFFSET makes it use the index. Most rows belong to sequences or system columns, which no privilege lets a role write.
  union all select r.oid, a.xmin from relation r,
    lateral (select xmin from pg_attribute where attrelid = r.oid and attnum > 0 and attacl is not null offset 0) a where r.relkind <> 'S'
  union all select oid, xmin from pg_namespace where nspname !~ '^pg_' and oid not in (table copy)
  union all select oid, xmin from pg_proc
    where pronamespace = (select to_regnamespace($1)) or prosecdef or proconfig is not null or proacl is not null or prorettype = 'event_trigger'::regtype
  union all select oid, xmin from pg_trigger where not tgisinternal
  union all select inhrelid, xmin from pg_inherits
  union all select seqrelid, xmin from pg_sequence where seqcache <> 1 or seqincrement <> 1 or seqcycle
  union all select objid, xmin from pg_depend where refclassid = 'pg_extension'::regclass and classid = 'pg_class'::regclass
  -- The columns of tables whose trigger may name a key column.
  union all select a.attrelid, a.xmin from pg_trigger t join pg_attribute a on a.attrelid = t.tgrelid where t.tgnargs > 1
  union all select oid, xmin from pg_rewrite
  union all select oid, xmin from pg_constraint where contype = 'f'
  union all select oid, xmin from pg_event_trigger
  union all select srrelid, xmin from pg_subscription_rel
  -- Only some of its columns are readable.
  union all select oid, subowner::text::xid from pg_subscription
  union all select setrole, xmin from pg_db_role_setting
  @parameter_privileges@
  union all select member, xmin from pg_auth_members
  union all select oid, xmin from pg_database where datname = current_database()
)
select concat_ws(' ',
    (select sum(hashtextextended(xmin::text, object::bigint)) from version),
    -- A role without LOGIN counts as a login while it has a session.
    (select sum(hashtextextended(
        row(rolname, rolsuper, rolinherit, rolcreaterole, rolbypassrls, rolcanlogin, rolcanlogin or oid in (select usesysid from pg_stat_activity))::text, oid::bigint))
      from pg_roles)) as catalogue,
  array(select distinct usesysid from pg_stat_activity
    where datname = current_database() and application_name is distinct from 'fencedlock' order by 1)::text as sessions
