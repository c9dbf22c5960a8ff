-- The roles that users created, each with the roles whose privileges it inherits, including itself.
select r.rolname::text as name, r.rolcanlogin as can_login, r.rolsuper as is_superuser,
  array(select m.rolname::text from pg_roles m where pg_has_role(r.oid, m.oid, 'USAGE')) as inherits
from pg_roles r
where r.rolname !~ '^pg_'
order by 1
