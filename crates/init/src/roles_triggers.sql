
  -- What triggers need.
  declare
    -- Replaces an administrator as the owner of a guarded table, because the operator must not become an administrator.
    table_owner constant text := @table_owner@;
    administrators constant text[] := array(
      with recursive
@administrators@
      select rolname::text from pg_roles where oid in (table administrator));
    may_create boolean;
    one record;
  begin
    -- To test the guard as the applications' roles.
    for one in select name from unnest(@roles@) name loop
      if one.name = any(administrators) then
        raise exception 'role % is an administrator, which the operator must not become: remove it from the WriteBoundary and from this file', one.name;
      end if;
      execute format('grant %I to %I', one.name, operator);
    end loop;

    -- Only a member of a table's owner can install the trigger.
    for one in
      with recursive guarded(oid) as (
        select c.oid from pg_class c join pg_namespace n on n.oid = c.relnamespace
          join unnest(@schemas@, @names@) t(schema, name) on t.schema = n.nspname and t.name in (c.relname, '*')
        where c.relkind in ('r', 'p')
          and (n.nspname::text, c.relname::text) not in (select * from unnest(@except_schemas@, @except_names@))
          and not exists (select from pg_depend d where d.classid = 'pg_class'::regclass and d.objid = c.oid and d.deptype = 'e')
        union
        select i.inhrelid from pg_inherits i join guarded g on g.oid = i.inhparent)
      select c.oid::regclass as name, c.relnamespace::regnamespace as schema, r.rolname::text as owner, r.rolsuper
      from guarded join pg_class c using (oid) join pg_roles r on r.oid = c.relowner
    loop
      if one.owner = any(administrators) then
        if table_owner = any(administrators) then
          raise exception 'role % is an administrator, which the operator must not become: revoke its privileges', table_owner;
        elsif not exists (select from pg_roles where rolname = table_owner) then
          execute format('create role %I nologin', table_owner);
        end if;
        -- The former owner and its members keep their access through the new one.
        if not one.rolsuper then
          execute format('grant %I to %I', table_owner, one.owner);
          if not pg_has_role(one.owner, table_owner, 'USAGE') then
            raise exception 'role % is NOINHERIT, and would lose its access to table %: give the table an owner that is no administrator', one.owner, one.name;
          end if;
        end if;
        -- Unless a superuser changes the owner, the new one needs CREATE at that moment.
        may_create := has_schema_privilege(table_owner, one.schema::oid, 'CREATE');
        execute format('grant usage%s on schema %s to %I', case when not may_create then ', create' end, one.schema, table_owner);
        execute format('alter table %s owner to %I', one.name, table_owner);
        if not may_create then
          execute format('revoke create on schema %s from %I', one.schema, table_owner);
        end if;
        one.owner := table_owner;
      end if;
      execute format('grant %I to %I', one.owner, operator);
    end loop;
    if not found then
      raise exception 'database % has none of the tables: connect to the right database, or create them first', current_database();
    end if;
    if exists (select from pg_roles i where i.rolname in ('rds_iam', 'rds_ad') and pg_has_role(operator::name, i.oid, 'MEMBER')) then
      raise exception 'role % would be a member of rds_iam or rds_ad, so Amazon RDS would refuse its password: give the privileges and tables of such logins to roles without either, and use those in the WriteBoundary and in this file', operator;
    end if;
  end;
