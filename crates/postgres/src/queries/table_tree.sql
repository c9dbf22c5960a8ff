-- The table $2 of schema $1, with its partitions and children. Empty for a relation that cannot have the guard's trigger.
with recursive tree(oid) as (
  select c.oid from pg_class c join pg_namespace n on n.oid = c.relnamespace
  where n.nspname::text = $1 and c.relname::text = $2 and c.relkind in ('r', 'p')
  union
  select i.inhrelid from tree t join pg_inherits i on i.inhparent = t.oid)
select oid from tree
