-- The identity and durability settings of the server and the database.
select (select system_identifier from pg_control_system())::text as system,
  (select oid from pg_database where datname = current_database()) as database,
  current_setting('fsync') as fsync,
  current_setting('full_page_writes') as full_page_writes,
  current_setting('synchronous_commit') as synchronous_commit,
  current_setting('max_prepared_transactions')::int as max_prepared
