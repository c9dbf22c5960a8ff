-- The login roles other than the writers $2 that may write to the tables $1.
with recursive privilege(role, kind, relation, description) as (@privileges@),
@membership@,
route(actor, via) as (select role, other from membership union all select oid, 0 from pg_roles)
select a.rolname::text as actor, coalesce(v.rolname::text, 'public') as via, p.description, p.kind, p.relation,
  false as is_writer
from pg_roles a
join route on route.actor = a.oid
join privilege p on p.role = route.via
left join pg_roles v on v.oid = p.role
where a.oid in @logins@ and not a.rolsuper and a.rolname <> all($2)
order by 1, 2, 3
