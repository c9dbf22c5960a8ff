-- The login and writer roles that can use a privilege, directly or through membership.
-- $1 to $4: as in privileges.sql, $5: the writers, $6: the functions that take a fence.
with recursive privilege(role, kind, relation, description) as (
  @privileges@
  union all
  select a.grantee, null, null, 'may take the fence in an owner''s place (execute on ' || p.proname || ')'
  from pg_proc p join pg_namespace n on n.oid = p.pronamespace
  cross join lateral aclexplode(coalesce(p.proacl, acldefault('f', p.proowner))) a
  where n.nspname = $2 and p.proname = any($6::text[]::name[]) and a.grantee <> p.proowner
    and a.grantee not in (select oid from pg_roles where rolname::text = any($5))
),
@membership@,
route(actor, via) as (select role, other from membership union all select oid, 0 from pg_roles)
select distinct a.rolname::text as actor,
  coalesce(v.rolname::text, 'public') as via,
  p.description,
  p.kind,
  p.relation,
  a.rolname::text = any($5) as is_writer
from pg_roles a
join route on route.actor = a.oid
join privilege p on p.role = route.via
left join pg_roles v on v.oid = p.role
where (a.oid in @logins@ or a.rolname::text = any($5))
  -- Superuser status implies every other privilege, so it is reported alone.
  and (not a.rolsuper or (p.role = a.oid and p.kind = 'superuser'))
