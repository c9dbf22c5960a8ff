-- The statements that take the privilege TRIGGER on the tables $1 from the writer roles $2 that do not own them.
select format('REVOKE TRIGGER ON %s FROM %I;', c.oid::regclass, r.rolname) as statement
from pg_class c cross join aclexplode(c.relacl) a join pg_roles r on r.oid = a.grantee
where c.oid = any($1) and a.privilege_type = 'TRIGGER' and r.rolname::text = any($2) and r.oid <> c.relowner
order by 1
