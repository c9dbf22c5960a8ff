-- Continues privileges.sql with the parameter privileges of PostgreSQL 15 and later.
union all
select a.grantee, null, null, 'may set session_replication_role'
from pg_parameter_acl p cross join lateral aclexplode(p.paracl) a
where p.parname = 'session_replication_role'
union all
select a.grantee, null, null,
  'may act as the server itself (' || lower(a.privilege_type) || ' on parameter ' || p.parname || ')'
from pg_parameter_acl p cross join lateral aclexplode(p.paracl) a
where p.parname ~ '(_command|_librar(y|ies)|_library_path|^jit_provider)$'
