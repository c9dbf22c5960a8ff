-- Continues privileges.sql. Since PostgreSQL 16, non-superusers may create subscriptions, which write with
-- their owner's privileges.
union all
select r.oid, null, null, 'may write through a subscription, which the guard does not check'
from pg_roles r
where not r.rolsuper
  and (
    pg_has_role(r.oid, 'pg_create_subscription', 'USAGE')
      and has_database_privilege(r.oid, current_database(), 'CREATE')
    or r.oid in (
      select s.subowner from pg_subscription s join pg_database d on d.oid = s.subdbid
      where d.datname = current_database()))
  and exists (
    select from pg_roles w cross join unnest($1) t(oid)
    where pg_has_role(r.oid, w.oid, 'MEMBER')
      and has_table_privilege(w.oid, t.oid, 'INSERT, UPDATE, DELETE, TRUNCATE'))
