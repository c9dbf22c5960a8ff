-- Installs or upgrades fencedlock's guard for one lock, with checked transactions. It is generated, so do not edit it.
-- The first two values are the lock's name and an optional worker role, as hexadecimal UTF-8.
do $migration$
declare
  of_lock text := convert_from(decode('@lock@', 'hex'), 'UTF8');
  worker text := convert_from(decode('@worker_role@', 'hex'), 'UTF8');
  -- The fence's row stores the negative of this number as its generation. No operator's guard has one below 0.
  version constant bigint := @version@;
  -- The objects have the names of this WriteBoundary, so that an operator can adopt them.
  boundary text := of_lock || '-db';
  base text := left(regexp_replace(split_part(boundary, '/', 2), '[^a-z0-9]', '_', 'g'), 24) || '_'
    || left(encode(sha256(int8send(octet_length(boundary)) || convert_to(boundary, 'UTF8')), 'hex'), 8);
  prefix text := 'lock:' || left(encode(sha256(convert_to(of_lock, 'UTF8')), 'hex'), 16) || ':';
  fence regclass; generation bigint; is_removed boolean; workers oid[]; one regrole; script text;
begin
  -- A valid name needs no quoting in the script below.
  if of_lock !~ '^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?/[a-z0-9]([-a-z0-9.]{0,248}[a-z0-9])?$' then
    raise invalid_parameter_value using message = format('fencedlock: %L is not the name of a lock', of_lock),
      hint = 'Use namespace/name, such as shop/billing, with lower-case letters, digits and hyphens.';
  end if;
  if worker <> '' and not exists (select from pg_roles where rolname::text = worker) then
    raise undefined_object using message = format('fencedlock: the worker role %I does not exist', worker), hint = 'Create it first.';
  end if;

  -- All changes of guards in this database run one at a time.
  perform pg_advisory_xact_lock(7108, 1);

  select c.oid into fence from pg_class c join pg_namespace n on n.oid = c.relnamespace where n.nspname = 'fencedlock' and c.relname::text = base || '_fence';
  if fence is null then
    -- The lock may have a guard under another boundary's name.
    perform from pg_proc p join pg_namespace n on n.oid = p.pronamespace where n.nspname = 'fencedlock' and p.proname::text = prefix || 'take_key';
    if found then
      return;
    end if;
  elsif not pg_has_role((select relowner from pg_class where oid = fence), 'USAGE') then
    return;
  else
    execute format('select generation, guard = '''' from %s', fence) into generation, is_removed;
    if generation >= 0 then
      return;
    end if;
  end if;

  workers := array(
    select a.grantee from pg_proc p join pg_namespace n on n.oid = p.pronamespace cross join aclexplode(p.proacl) a
     where n.nspname = 'fencedlock' and p.proname::text = prefix || 'take_key' and a.grantee not in (0, p.proowner)
    union select oid from pg_roles where rolname::text = worker);

  if generation is null or -generation < version or -generation = version and is_removed then
    if exists (select from pg_namespace where nspname = 'fencedlock' and not has_schema_privilege(oid, 'CREATE')) then
      raise insufficient_privilege using message = format('fencedlock: role %I may not install the guard of %s, because schema fencedlock belongs to another role', current_user, of_lock),
        hint = 'If an operator manages this database, declare a FencedLock and a WriteBoundary for this lock first. Otherwise run this as the owner of that schema.';
    end if;

    script := $script$
@script@
$script$;
    execute replace(replace(replace(replace(script, @model_base@, base), @model_prefix@, prefix), @model_boundary@, boundary), @model_lock@, of_lock);
    execute format('update fencedlock.%I set generation = $1, guard = ''migration''', base || '_fence') using -version;
  end if;

  for one in select role from unnest(workers) role where not has_function_privilege(role, format('fencedlock.%I', prefix || 'take_key')::regproc, 'EXECUTE') loop
    execute format('grant execute on function %s to %s', (select string_agg(format('fencedlock.%I', prefix || name), ', ') from unnest(@worker_functions@) name), one);
  end loop;
end $migration$;
