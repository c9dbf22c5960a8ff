-- The logins that may write one of the tables $1, and inherit from none of the roles $2.
select r.rolname::text as role
from pg_roles r
where r.rolcanlogin and not r.rolsuper and r.rolname <> session_user
  and exists (
    select from unnest($1::oid[]) t
    where has_table_privilege(r.oid, t, 'DELETE, TRUNCATE') or has_any_column_privilege(r.oid, t, 'INSERT, UPDATE'))
  and not exists (select from pg_roles d where d.rolname::text = any($2) and pg_has_role(r.oid, d.oid, 'USAGE'))
order by 1
