-- $1: the guarded tables. Checked transactions are counted under the guard's own table `seen`, and have no target.
-- A slot whose role or table no longer exists is left out.
with slot as materialized (
  select pg_sequence_last_value(to_regclass(name || '_pair')) as pair, pg_sequence_last_value(to_regclass(name || '_count')) as count,
         pg_sequence_last_value(to_regclass(name || '_time')) as ms
    from (select @slot_prefix@ || generate_series(0, @slots@ - 1) as name) names),
target as (select distinct coalesce(pg_partition_root(oid), oid::regclass)::text as name from unnest($1::oid[] || to_regclass(@seen_name@)::oid) oid)
select r.rolname::text as role, nullif(t.name, to_regclass(@seen_name@)::text) as target, sum(s.count)::bigint as count, max(s.ms) / 1000 as second
  from pg_roles r cross join target t join slot s on s.pair = hashnameextended(r.rolname, hashtext(t.name))
 where s.count is not null
 group by 1, 2 order by 1, 2
