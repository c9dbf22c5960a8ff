-- Rows as in privileges.sql for the write privileges granted on the tables $1. Role 0 is PUBLIC. The general
-- bypass audit finds table owners.
select role, null, null, 'may write to ' || oid::regclass || ' with arbitrary statements ('
  || string_agg(lower(privilege), ', ' order by privilege) || ')'
from (
  select a.grantee, c.oid, a.privilege_type
  from pg_class c cross join lateral aclexplode(c.relacl) a
  where c.oid = any($1) and a.grantee <> c.relowner
  union
  select a.grantee, c.oid, a.privilege_type
  from pg_class c join pg_attribute t on t.attrelid = c.oid cross join lateral aclexplode(t.attacl) a
  where c.oid = any($1) and a.grantee <> c.relowner
) granted(role, oid, privilege)
where privilege in ('INSERT', 'UPDATE', 'DELETE', 'TRUNCATE')
group by role, oid
