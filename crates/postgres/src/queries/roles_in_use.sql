-- $1: writerRoles. $2: exemptRoles. $3 to $5: the sequences last_login, writer_seen and exempt_seen.
-- These columns of pg_stat_activity need no privilege.
with role as (
  select oid, rolname::text as name, rolsuper, hashnameextended(rolname, 0) as hash,
         hashnameextended(rolname, 0) = (select pg_sequence_last_value($3::text::regclass)) as wrote
    from pg_roles),
login as (
  select * from role
   where name <> session_user
     and (wrote or oid in (select usesysid from pg_stat_activity
                            where datname = current_database() and application_name is distinct from 'fencedlock'))),
-- The bootstrap superuser is exempt without being listed. Administrators connect as it, so only its writes count.
uses as (
  select l.oid as login, l.oid = r.oid as is_direct, r.name, r.name = any($1) as is_writer
    from login l join role r on l.oid = r.oid or not l.rolsuper and pg_has_role(l.oid, r.oid, 'MEMBER')
   where r.name = any($1) or r.name = any($2) or r.oid = 10 and r.wrote)
select (select min(name) from uses where is_writer and (is_direct or login not in (select login from uses where not is_writer))) as writer_now,
       (select min(name) from uses where not is_writer) as exempt_now,
       (select min(name) from role where (name = any($2) or oid = 10) and hash = pg_sequence_last_value($5::text::regclass)) as exempt_recorded,
       -- NULL: no writer is recorded.
       recorded.writer in (select hash from role where name = any($1) union all select 0) as is_recorded_writer_listed
  -- This sequence is locked before the other two, because pg_restore --clean drops it first. Another order can deadlock the restore.
  from (select pg_sequence_last_value($4::text::regclass) offset 0) as recorded(writer)
