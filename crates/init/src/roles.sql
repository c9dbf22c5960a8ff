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

  -- The owner of the schema fencedlock can drop every guard in it. So if the operator has several logins in this database, none owns it.
  declare
    schema_owner text := (select pg_get_userbyid(nspowner) from pg_namespace where nspname = 'fencedlock');
    logins constant text[] := array(
      select operator union
      select rolname from (
@operator_logins@) login
      where rolname = schema_owner
        or oid in (select grantee from pg_database, aclexplode(datacl) where datname = current_database() and privilege_type = 'CREATE'));
    login text;
  begin
    if cardinality(logins) = 1 then
      return;
    elsif schema_owner is null then
      create schema fencedlock;
    elsif schema_owner = any(logins) and pg_has_role(schema_owner, 'USAGE') then
      alter schema fencedlock owner to current_user;
    elsif schema_owner = any(logins) then
      execute format('grant %I to current_user', schema_owner);
      alter schema fencedlock owner to current_user;
      execute format('revoke %I from current_user', schema_owner);
    elsif not pg_has_role(schema_owner, 'USAGE') then
      -- An application's migration or another administrator owns it. The boundary's status says what is missing.
      return;
    end if;
    foreach login in array logins loop
      execute format('grant usage, create on schema fencedlock to %I with grant option', login);
    end loop;
  end;
end $do$;
