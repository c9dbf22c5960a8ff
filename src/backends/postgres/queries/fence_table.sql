-- The fence table $2 in schema $1, and the first of the sequences $3 that this role may not read.
select c.oid,
  c.relpersistence = 'u' as is_unlogged,
  (select min(name) from unnest($3::text[]) name where not has_table_privilege(to_regclass(name), 'SELECT'))
    as unreadable_sequence
from pg_class c join pg_namespace n on n.oid = c.relnamespace
where n.nspname = $1 and c.relname = $2
