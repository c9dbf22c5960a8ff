-- Whether the table own.oid got an index in the transaction that created it. No later change rewrites these two rows.
exists (
  select from pg_index i
  join pg_attribute of_index on of_index.attrelid = i.indexrelid and of_index.attnum = 1
  join pg_attribute of_table on of_table.attrelid = i.indrelid and of_table.attnum = -1
  where i.indrelid = own.oid and of_index.xmin = of_table.xmin)
