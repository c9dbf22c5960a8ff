-- Whether a dump has created the guard's own tables, and how far its load has come. $1: the schema, $2: the fence,
-- $3: the guard's tables, $4: the canary's guarded table, $5: the canary's tables. All of them have a primary key.
--
-- pg_dump adds primary keys after the data, and triggers after those. An installation creates a table with its key.
with own as (
  select c.oid, c.relname, exists (select from pg_index where indrelid = c.oid and indisprimary) as has_key
  from pg_class c join pg_namespace n on n.oid = c.relnamespace
  where n.nspname = $1 and c.relname = any(($3::text[] || $5::text[])::name[]) and c.relkind = 'r')
select (select min(relname::text) from own where relname::text = any($3) and not has_key) as table_without_key,
  exists (select from own where not has_key) as lacks_a_key,
  exists (select from own where relname = $4 and not exists (select from pg_trigger where tgrelid = own.oid and tgenabled = 'A')) as lacks_canary_trigger,
  (select concat_ws('/', (select system_identifier from pg_control_system()), (select oid from pg_database where datname = current_database()), oid)
   from own where relname = $2 and not @has_original_index@) as copy
