-- Creates the role of the fencedlock operator, and lets it install and test the guard. It sets no password: database.sh does.
-- Apply it as an administrator, in the application's database. It is atomic, and can be repeated.
do $do$
declare
  operator constant text := @operator@;
begin
  set local client_min_messages = warning;
  set local lock_timeout = '2s';
  if not exists (select from pg_roles where rolname = operator) then
    execute format('create role %I login', operator);
  end if;
  -- For the schema fencedlock.
  execute format('grant connect, create on database %I to %I', current_database(), operator);
@triggers@
  -- To find a former owner's open transaction, and to end it unless it is committing.
  execute format('grant pg_read_all_stats, pg_signal_backend to %I', operator);
end $do$;
