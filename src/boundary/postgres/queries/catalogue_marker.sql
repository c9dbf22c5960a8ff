-- Digests of the catalogue rows that snapshots read, and of the roles that are connected. $1: the guard's schema.
-- Every change of a row gives it a new xmin, so a change shows even after it was undone.
with version(object, xmin) as (
  select oid, xmin from pg_class where relkind not in ('S', 'i', 'I', 't') and relpersistence <> 't'
  union all select oid, xmin from pg_namespace where nspname !~ '^pg_'
  union all select oid, xmin from pg_proc where pronamespace = (select to_regnamespace($1))
  union all select oid, xmin from pg_trigger where not tgisinternal
  union all select inhrelid, xmin from pg_inherits
  union all select seqrelid, xmin from pg_sequence where seqcache <> 1 or seqincrement <> 1 or seqcycle
  union all select objid, xmin from pg_depend where refclassid = 'pg_extension'::regclass and classid = 'pg_class'::regclass
  -- The columns of tables whose trigger may name a key column.
  union all select a.attrelid, a.xmin from pg_trigger t join pg_attribute a on a.attrelid = t.tgrelid where t.tgnargs > 1
  union all select member, xmin from pg_auth_members
  union all select oid, xmin from pg_database where datname = current_database()
)
select concat_ws(' ',
    (select sum(hashtextextended(xmin::text, object::bigint)) from version),
    -- A role without LOGIN counts as a login while it has a session.
    (select sum(hashtextextended(
        row(rolname, rolsuper, rolinherit, rolcanlogin or oid in (select usesysid from pg_stat_activity))::text, oid::bigint))
      from pg_roles)) as catalogue,
  array(select distinct usesysid from pg_stat_activity
    where datname = current_database() and application_name is distinct from 'fencedlock' order by 1)::text as sessions
