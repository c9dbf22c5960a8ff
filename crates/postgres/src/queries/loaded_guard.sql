-- Whether a dump has created the guard's own tables, and how far its load has come. $1: the schema, $2: the fence,
-- $3: all tables that have a primary key, $4: the canary's table.
--
-- pg_dump adds primary keys after the data, and triggers after those. An installation creates a table with its key.
with own as (
  select c.oid, c.relname from pg_class c join pg_namespace n on n.oid = c.relnamespace
  where n.nspname = $1 and c.relname = any($3::text[]::name[]) and c.relkind = 'r')
select (select min(relname::text) from own where not exists (select from pg_index where indrelid = own.oid and indisprimary)) as table_without_key,
  exists (select from own where relname = $4 and not exists (select from pg_trigger where tgrelid = own.oid and tgenabled = 'A')) as lacks_canary_trigger,
  (select concat_ws('/', (select system_identifier from pg_control_system()), (select oid from pg_database where datname = current_database()), oid)
   from own where relname = $2 and not @has_original_index@) as copy
