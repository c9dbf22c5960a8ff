-- A row if table $1 got no index, and became no partition, in the transaction that created it.
select has_table_privilege(own.oid, 'select') as may_read
from pg_class own
where own.oid = $1 and not @has_original_index@ and not exists (
  select from pg_inherits i join pg_attribute a on a.attrelid = i.inhrelid and a.attnum = -1
  where own.relispartition and i.inhrelid = own.oid and i.xmin = a.xmin)
