-- The roles in $2 that own one of the tables $1, or are a member of its owner. Superusers are audited as such.
-- $3: whether the boundary lists no table. Each role then counts as an owner, because no trigger constrains it.
select distinct on (r.rolname, c.relowner) r.rolname::text as role, pg_get_userbyid(coalesce(c.relowner, r.oid))::text as owner, c.oid::regclass::text as name
from pg_roles r left join pg_class c on c.oid = any($1)
where r.rolname::text = any($2) and not r.rolsuper
  -- Since PostgreSQL 16, a membership may confer nothing.
  and ($3 or pg_has_role(r.oid, c.relowner, case when current_setting('server_version_num')::int < 160000 then 'MEMBER' else 'USAGE, SET' end))
order by r.rolname, c.relowner, c.oid
