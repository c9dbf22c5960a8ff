-- If an application owns this guard or its schema, as after a migration, give them to the operator. The keys and their claims stay.
do $do$
declare
  objects name[] := @objects@;
  operator regrole; one record; grantee text; before text := current_setting('lock_timeout'); give_up timestamptz := clock_timestamp() + @retry_for@;
begin
  if not exists (@application_owner@
  ) then
    return;
  end if;
  operator := quote_ident(@operator@);
  perform set_config('fencedlock.hands_over', 'on', true), set_config('search_path', 'pg_catalog, pg_temp', true);

  execute format('alter schema fencedlock owner to %s', operator);
  for grantee in
    select distinct coalesce(nullif(a.grantee, 0)::regrole::text, 'public') from pg_namespace n, aclexplode(n.nspacl) a
     where n.nspname = 'fencedlock' and a.privilege_type = 'CREATE' and a.grantee <> operator
  loop
    execute format('revoke create on schema fencedlock from %s cascade', grantee);
  end loop;

  for one in
    select oid::regtype as type from pg_type where typnamespace = 'fencedlock'::regnamespace and typname = any(objects) and typrelid = 0
  loop
    execute format('drop type %s cascade', one.type);
  end loop;

  loop
    begin
      -- Holds queue behind these locks, so each attempt is short.
      perform set_config('lock_timeout', '150ms', true);

      -- The script creates each function again. Those that holds may be calling are replaced instead.
      for one in
        select p.oid::regprocedure as function from pg_proc p
         where p.pronamespace = 'fencedlock'::regnamespace and p.proname = any(objects) and p.proowner <> operator
           and not exists (select from unnest(@replaced_functions@) replaced where to_regprocedure(replaced) = p.oid)
         order by p.oid
      loop
        if to_regclass(@keys_name@) is not null then
          lock table only @schema@.@keys@;
        end if;
        execute format('drop routine %s cascade', one.function);
      end loop;

      -- A checked transaction locks the keys first. A table takes its sequences with it.
      for one in
        select c.oid::regclass as relation from pg_class c
         where c.relnamespace = 'fencedlock'::regnamespace and c.relname = any(objects) and c.relowner <> operator
         order by c.oid is distinct from to_regclass(@keys_name@), c.relkind = 'S', c.oid
      loop
        execute format('alter table %s owner to %s', one.relation, operator);

        -- Each of these could run the application's code as the operator.
        if exists (
          select from pg_class c where c.oid = one.relation and (c.relkind not in ('r', 'S') or c.relrowsecurity or c.reloftype <> 0)
          union all select from pg_trigger where tgrelid = one.relation
          union all select from pg_rewrite where ev_class = one.relation
          union all select from pg_inherits where one.relation in (inhrelid, inhparent)
          union all select from pg_statistic_ext where stxrelid = one.relation
          union all select from pg_index where indrelid = one.relation and (indexprs is not null or indpred is not null)
          union all select from pg_attribute where attrelid = one.relation and attnum > 0 and not attisdropped
            and atttypid <> all(array['bool', 'int4', 'int8', 'text', 'timestamptz', 'oid[]']::regtype[]::oid[])
          union all select from pg_attrdef where adrelid = one.relation
            and pg_get_expr(adbin, adrelid) not in ('true', '0', '(gen_random_uuid())::text', '''''::text', '''{}''::oid[]')
          union all select from pg_constraint where conrelid = one.relation
            and pg_get_expr(conbin, conrelid) not in ('only_row', '((epoch >= 0) AND (epoch <= ''9007199254740991''::bigint))'))
        then
          raise object_not_in_prerequisite_state using message = format('%s was altered, so it is not handed over to the operator', one.relation),
            hint = 'Nothing was changed. Remove the trigger, rule, policy, index, column, default or constraint that was added, and apply this again.';
        end if;

        for grantee in
          select distinct coalesce(nullif(a.grantee, 0)::regrole::text, 'public')
            from (select relacl from pg_class where oid = one.relation union all select attacl from pg_attribute where attrelid = one.relation) granted(acl)
           cross join aclexplode(acl) a where a.grantee <> operator
        loop
          execute format('revoke all on %s from %s cascade', one.relation, grantee);
        end loop;
      end loop;
      exit;
    exception when lock_not_available or deadlock_detected then
      if clock_timestamp() > give_up then
        raise lock_not_available using message = 'the guard cannot be handed over while transactions of its holds stay open',
          hint = 'Nothing was changed. Apply this again when they are shorter, or pause the workers.';
      end if;
    end;
    perform pg_sleep(0.5);  -- with the locks released
  end loop;
  perform set_config('lock_timeout', before, true);

  -- Nothing can call these before the script has replaced their text.
  for one in select to_regprocedure(replaced) as function from unnest(@replaced_functions@) replaced where to_regprocedure(replaced) is not null loop
    execute format('alter routine %s owner to %s', one.function, operator);
  end loop;
end $do$;
