-- Whether each writer role in $1 exists, and whether this session can SET ROLE to it.
select w.name,
  w.ordinal,
  r.oid is null as is_missing,
  -- Since PostgreSQL 16, a member may only be allowed to administer the role.
  pg_has_role(current_user, coalesce(r.oid, 10),
    case when current_setting('server_version_num')::int < 160000 then 'MEMBER' else 'SET' end) as is_member
from unnest($1::text[]) with ordinality as w(name, ordinal)
left join pg_roles r on r.rolname = w.name
