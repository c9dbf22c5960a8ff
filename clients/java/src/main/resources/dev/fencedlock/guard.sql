-- Installs or upgrades fencedlock's guard for one lock, with checked transactions. It is generated, so do not edit it.
-- The first two values are the lock's name and an optional worker role, as hexadecimal UTF-8.
do $migration$
declare
  of_lock text := convert_from(decode('@lock@', 'hex'), 'UTF8');
  worker text := convert_from(decode('@worker_role@', 'hex'), 'UTF8');
  -- The fence's row stores the negative of this number as its generation. No operator's guard has one below 0.
  version constant bigint := 1;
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
-- A subscriber stops at the first change of a published table that it lacks.
do $do$
declare published record;
begin
  if current_setting('server_version_num')::int < 150000 then
    select * into published from (-- The first publication that includes every table of the guard's schema, and whether one of the guard's tables does not exist yet.
select p.pubname::text as publication,
  not array['model_boundary_f9bdbace_fence', 'model_boundary_f9bdbace_seen', 'model_boundary_f9bdbace_keys', 'model_boundary_f9bdbace_extended'] <@ array(select relname::text from pg_class where relnamespace = to_regnamespace('fencedlock')) as adds_tables
from pg_publication p
where p.puballtables or false
order by 1
limit 1
) p;
  else
    select * into published from (-- The first publication that includes every table of the guard's schema, and whether one of the guard's tables does not exist yet.
select p.pubname::text as publication,
  not array['model_boundary_f9bdbace_fence', 'model_boundary_f9bdbace_seen', 'model_boundary_f9bdbace_keys', 'model_boundary_f9bdbace_extended'] <@ array(select relname::text from pg_class where relnamespace = to_regnamespace('fencedlock')) as adds_tables
from pg_publication p
where p.puballtables or p.oid in (select pnpubid from pg_publication_namespace where pnnspid = to_regnamespace('fencedlock'))
order by 1
limit 1
) p;
  end if;
  if published.adds_tables and not (current_setting('fencedlock.accept_side_effects', true) is not distinct from 'PublishedTables') then
    raise object_not_in_prerequisite_state using message = replace('fencedlock: publication "{publication}" includes the guard''s tables, which stops each subscriber that lacks them. Create them on the subscribers, or publish only your own tables', '{publication}', published.publication),
      hint = 'Nothing was changed. If the subscribers are to get the tables, run the migration with the setting fencedlock.accept_side_effects=PublishedTables.';
  end if;
end $do$;
do $do$
begin
  if to_regnamespace('fencedlock') is null then
    if not has_database_privilege(current_database(), 'CREATE') then
      raise insufficient_privilege using message = format('role %I may not create schema fencedlock in database %I', current_user, current_database()),
        hint = format('GRANT CREATE ON DATABASE %I TO %I', current_database(), current_user);
    end if;
    create schema fencedlock;
  elsif not has_schema_privilege('fencedlock', 'CREATE') or not has_schema_privilege('fencedlock', 'USAGE WITH GRANT OPTION') then
    raise insufficient_privilege using message = format('role %I may not create anything in schema fencedlock', current_user),
      hint = format('GRANT USAGE, CREATE ON SCHEMA fencedlock TO %I WITH GRANT OPTION', current_user);
  end if;
end $do$;

-- The guard of one write boundary.
--
-- A write claims with one setting: fencedlock.claim = '<namespace>/<lock>=<epoch>@<holder>', one line per lock,
-- and each lock once.
-- Every guarded statement takes ROW SHARE on the fence table (the fast path of the lock manager: no tuple is locked or written) and
-- keeps it to the end of its transaction. Activation takes EXCLUSIVE on it: it waits for every open guarded transaction, and nothing
-- guarded starts in between. A cursor that fails after a savepoint takes its locks with it and leaves its rows, so whoever is let in also reads the
-- sequence let_in: that lock stays until the end, and activation waits for it as well.
--
-- The epoch and a hash of the claim are in sequences because a sequence has no versions: an old snapshot sees the value of now. A claim is let in
-- at once when its hash is the owner's: of 20 million claims for one lock no two had the same 64 bits. What is not let in at once, such as claims for
-- several locks, is compared with the fence's own row, in full.

create table if not exists fencedlock."model_boundary_f9bdbace_fence" (
  only_row     boolean primary key default true check (only_row),
  boundary     text        not null,              -- namespace/name of the WriteBoundary
  lock         text        not null,              -- namespace/name of the FencedLock
  epoch        bigint      not null default 0 check (epoch between 0 and 9007199254740991),
  claim        text,                              -- null: nobody owns the lock, and every claim is refused
  activated_at timestamptz,
  nonce        text        not null default gen_random_uuid()::text,
  declared     text        not null default '',   -- the uid of the WriteBoundary that this was installed for
  generation   bigint      not null default 0,    -- and its generation
  guard        text        not null default '',   -- the hash of what was installed
  guarded      oid[]       not null default '{}'  -- the tables that got the trigger, and a 0 for each declared table that did not exist
);
create sequence if not exists fencedlock."model_boundary_f9bdbace_epoch" minvalue 0 maxvalue 9007199254740991 start 0 no cycle;
create sequence if not exists fencedlock."model_boundary_f9bdbace_claim" minvalue -9223372036854775808 start 0 no cycle;
create sequence if not exists fencedlock."model_boundary_f9bdbace_let_in";  -- never used: for the lock that reading it takes
create sequence if not exists fencedlock."model_boundary_f9bdbace_refused" no cycle;  -- survives the rollback of what was refused
create sequence if not exists fencedlock."model_boundary_f9bdbace_last" minvalue 0 start 0 no cycle;  -- whose write that was: role, server process, whether it claimed
create sequence if not exists fencedlock."model_boundary_f9bdbace_floor" minvalue 0 start 0 no cycle;  -- for locks outside Kubernetes: what their owners' numbers are added to
create sequence if not exists fencedlock."model_boundary_f9bdbace_refused_takes" no cycle;  -- takes that were refused since the last one that was not
-- Hashes of role names: the last login that wrote, and the entries of writerRoles and exemptRoles that the operator has seen in use.
create sequence if not exists fencedlock."model_boundary_f9bdbace_last_login" minvalue -9223372036854775808;
create sequence if not exists fencedlock."model_boundary_f9bdbace_writer_seen" minvalue -9223372036854775808;
create sequence if not exists fencedlock."model_boundary_f9bdbace_exempt_seen" minvalue -9223372036854775808;
create sequence if not exists fencedlock."model_boundary_f9bdbace_last_claim";  -- when a writer role last used a valid claim, in seconds since 1970
create sequence if not exists fencedlock."model_boundary_f9bdbace_opened";  -- no value: closed; 1: writes without a claim, or from above the fence, pass; 2: those that passed are awaited
create sequence if not exists fencedlock."model_boundary_f9bdbace_terminated";  -- the sessions that takes have terminated since the operator last reported them
create sequence if not exists fencedlock."model_boundary_f9bdbace_home";  -- identifies the database in which the operator last examined this guard
create sequence if not exists fencedlock."model_boundary_f9bdbace_incarnation" minvalue -9223372036854775808;  -- the last one in which the fence was moved; no claim passes in another
create sequence if not exists fencedlock."model_boundary_f9bdbace_skipped_to";  -- with keys: the epochs up to this one are from earlier incarnations
select setval('fencedlock."model_boundary_f9bdbace_incarnation"'::regclass, interval_hash_extended(pg_postmaster_start_time() - 'epoch', hashtext(pg_relation_filepath('fencedlock."model_boundary_f9bdbace_incarnation"'::regclass)))) where pg_sequence_last_value('fencedlock."model_boundary_f9bdbace_incarnation"'::regclass) is null;
create table if not exists fencedlock."model_boundary_f9bdbace_seen" (role text not null, application text not null, claim text, at timestamptz not null);
do $do$
declare one regclass;
begin
  -- These two go with the fence, also when an earlier version or the restore of an earlier dump drops it. That needs the same owner.
  for one in
    select s.oid from pg_class s join pg_class f on f.oid = 'fencedlock."model_boundary_f9bdbace_fence"'::regclass and f.relowner = s.relowner
     where s.oid in ('fencedlock."model_boundary_f9bdbace_incarnation"'::regclass, 'fencedlock."model_boundary_f9bdbace_skipped_to"'::regclass) and pg_has_role(s.relowner, 'USAGE')
       and not exists (select from pg_depend where classid = 'pg_class'::regclass and objid = s.oid and deptype = 'a')
  loop
    execute format('alter sequence %s owned by %s.only_row', one, 'fencedlock."model_boundary_f9bdbace_fence"'::regclass);
  end loop;
  -- Even an INSERT that adds nothing would lock out activations until the installation commits.
  if not exists (select from fencedlock."model_boundary_f9bdbace_fence") then
    insert into fencedlock."model_boundary_f9bdbace_fence" (boundary, lock) values ('NAMESPACE/model-boundary', 'NAMESPACE/LOCK') on conflict (only_row) do nothing;
  end if;
end $do$;
create sequence if not exists fencedlock."model_boundary_f9bdbace_claim_seen" minvalue 0;
-- A fence per key, with epochs that the database issues. A key without a row admits no claim.
--
-- A claim has the usual form, and its epoch finds the row, so no key appears in a claim. A write holds the row FOR SHARE, and a take updates it:
-- the take waits for that key's open writes only, and an old snapshot fails. A write also holds a shared advisory lock on its claim, because row
-- locks have no fair queue and are not listed in pg_locks.
create table if not exists fencedlock."model_boundary_f9bdbace_keys" (
  key      text collate "C" primary key,  -- '' for a lock without keys
  epoch    bigint      not null unique,
  claim    text        not null,
  taken_at timestamptz not null
);
-- Separate from the fence, because an update of its row would block or fail the owner's own transactions.
create table if not exists fencedlock."model_boundary_f9bdbace_extended" (epoch bigint primary key, extended_at timestamptz not null);
-- The last hold of each key that has ended. A crash or a failover empties it, which costs a waiting lock one refusal.
create unlogged table if not exists fencedlock."model_boundary_f9bdbace_ended" (key text collate "C" primary key, epoch bigint not null, is_clean boolean not null);

create or replace function fencedlock."model_boundary_f9bdbace_guard"() returns trigger
  language plpgsql security definer set search_path = pg_catalog, pg_temp as '
-- Each transaction compiles the expressions that it reaches, so an owner''s write reaches as few as possible.
declare claims text := current_setting(''fencedlock.claim'', true); line text; is_claimed boolean;
begin
  foreach line in array string_to_array(coalesce(claims, ''''), chr(10)) loop
    continue when not starts_with(line, ''NAMESPACE/LOCK='');
    is_claimed := pg_advisory_xact_lock_shared(hashtextextended(line, 0)) is not null;
    -- The epoch has at most 16 digits. A regular expression would make the guard a tenth slower.
    perform from fencedlock."model_boundary_f9bdbace_keys"
      where epoch = case when starts_with(ltrim(substr(line, length(''NAMESPACE/LOCK='') + 1, 17), ''0123456789''), ''@'')
                         then (''0'' || split_part(substr(line, length(''NAMESPACE/LOCK='') + 1), ''@'', 1))::bigint end and claim = line
        and (epoch > case when pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass) = interval_hash_extended(pg_postmaster_start_time() - ''epoch'', hashtext(pg_relation_filepath(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass))) then coalesce(pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_skipped_to"''::regclass), 0) end or pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_opened"''::regclass) = 1) for share;
    if not found then
      perform fencedlock."model_boundary_f9bdbace_judge"(line, tg_relid::regclass::text);
    end if;
  end loop;
  if is_claimed is null then
  -- Shared tables e3b0c442. Other writers return before any lock is taken, so they neither delay a takeover nor wait for it.
  -- The role is the session''s: during a cascade, current_user is the table''s owner.
  if strpos(chr(10) || coalesce(claims, ''''), chr(10) || ''NAMESPACE/LOCK='') = 0 and (true) then
    return null;
  end if;
  -- Until the operator has seen a writer role, record the login that writes. Nested, because each transaction compiles the conditions that it reaches.
  if pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_writer_seen"''::regclass) is null then
    if session_user <> '''' and pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_last_login"''::regclass) is distinct from hashnameextended(session_user, 0) then
      perform setval(''fencedlock."model_boundary_f9bdbace_last_login"''::regclass, hashnameextended(session_user, 0));
    end if;
  end if;
  -- An opened guard admits writes without a claim. Reading the sequence locks it until the transaction ends, and closing waits for that.
  if starts_with(claims, ''NAMESPACE/LOCK='') is not true then
    if strpos(coalesce(claims, ''''), chr(10) || ''NAMESPACE/LOCK='') = 0 and pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_opened"''::regclass) = 1 then
      return null;
    end if;
  end if;
    perform fencedlock."model_boundary_f9bdbace_judge"(null, tg_relid::regclass::text);
    return null;
  end if;
  -- Nothing is left to record if a writer role has used a valid claim in this second.
  if pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_last_claim"''::regclass) = floor(date_part(''epoch'', clock_timestamp())) then
    return null;
  end if;
  -- Until the operator has seen a writer role, record the login that writes. Nested, because each transaction compiles the conditions that it reaches.
  if pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_writer_seen"''::regclass) is null then
    if session_user <> '''' and pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_last_login"''::regclass) is distinct from hashnameextended(session_user, 0) then
      perform setval(''fencedlock."model_boundary_f9bdbace_last_login"''::regclass, hashnameextended(session_user, 0));
    end if;
  end if;
  -- Record the last second in which a writer role used a valid claim. A sequence makes no writer wait.
  if pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_last_claim"''::regclass) is distinct from floor(date_part(''epoch'', clock_timestamp()))::bigint then
    if session_user <> '''' and true and (false) and not (select rolsuper from pg_roles where rolname = coalesce(nullif(current_setting(''role''), ''none'')::name, session_user)) then
      perform setval(''fencedlock."model_boundary_f9bdbace_last_claim"''::regclass, floor(date_part(''epoch'', clock_timestamp()))::bigint);
    end if;
  end if;
  return null;
end
';
create or replace function fencedlock."model_boundary_f9bdbace_judge"(claims text, relation text) returns void
  language plpgsql security definer set search_path = pg_catalog, pg_temp as '
-- Counts and refuses a write. The guard passes the claim that has no fence, or NULL if there is none.
declare mine text := claims; lines int := (claims is not null)::int;
begin
  -- A snapshot from before the take does not show the claim''s fence, but the unique index has it. The refusal below undoes the insert.
  if mine is not null and current_setting(''transaction_isolation'') <> ''read committed'' then
    begin
      insert into fencedlock."model_boundary_f9bdbace_keys" select gen_random_uuid(), epoch::bigint, '''', now() from substring(mine from ''=([0-9]{1,16})@'') epoch
        where epoch is not null on conflict (epoch) do nothing;
    exception when serialization_failure then
      raise exception using errcode = ''40001'', message = ''fencedlock: this transaction began before its key was taken'', hint = ''Begin it again.'';
    end;
  end if;
  -- The key was not taken from this claim, so the write does not count as a former owner''s.
  if exists (select from fencedlock."model_boundary_f9bdbace_keys" where epoch = substring(mine from ''=([0-9]{1,16})@'')::bigint and claim = mine) then
      raise exception using errcode = ''FL002'',
        message = format(''fencedlock: %s is from before a restart, a promotion or a restore of the database'', mine),
        hint = ''Stop this work, acquire the lock again and restart it under a new claim. For details, run: fencedlock explain FL002'';
  end if;
  -- What a subscription brings to this table was accepted elsewhere. Its rows fire no statement trigger; its first copy and TRUNCATE do. What a trigger
  -- on another table writes here meanwhile was accepted by nobody.
  if mine is null and exists (select from pg_stat_get_subscription(null) s where s.pid = pg_backend_pid()) then
    -- A statement of its own: planning the cast already needs a privilege on the table''s schema, which the operator may have lost.
    if exists (select from pg_stat_get_subscription(null) s join pg_subscription_rel r on r.srsubid = s.subid
        where s.pid = pg_backend_pid() and (r.srrelid = relation::regclass or r.srrelid in (select pg_partition_ancestors(relation::regclass)))) then
      return;
    end if;
  end if;
  if session_user <> '''' and not (coalesce(current_setting(''fencedlock.probe'', true), '''') = ''on'' and exists (select from pg_proc p where p.pronamespace = ''fencedlock''::regnamespace
       and right(p.proname, 9) = ''_activate'' and has_function_privilege(session_user, p.oid, ''execute''))) then
    -- Not nextval, after which a crash or a failover adds up to 32. Simultaneous refusals may count as one.
    perform setval(''fencedlock."model_boundary_f9bdbace_refused"''::regclass, coalesce(pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_refused"''::regclass), 0) + 1);
    -- Who it was, where no rollback takes it back: the role, the server''s process, whether there was a claim.
    perform setval(''fencedlock."model_boundary_f9bdbace_last"''::regclass, quote_ident(session_user)::regrole::oid::bigint * 2147483648 + pg_backend_pid() * 2 + (lines > 0)::int);
  end if;
  if mine is null then
    raise exception using errcode = ''FL001'',
      message = format(''fencedlock: only the owner of lock %s may write to %s, and this write by role %I carries no claim for it'', ''NAMESPACE/LOCK'', relation, coalesce(nullif(current_setting(''role''), ''none'')::name, session_user)),
      hint = format(''Acquire the lock with fencedlock run or a fencedlock library. %sFor details, and for a test copy of the database, run: fencedlock explain FL001'',
        case when true and (false) is not true then format(''If this role needs no lock, add it to sharedWith in WriteBoundary %s. '', ''NAMESPACE/model-boundary'') end);
  end if;
  raise exception using errcode = ''FL002'',
    message = format(''fencedlock: %s does not own its key, so it may not write to %s'', mine, relation),
    hint = ''Another owner took the key, or keyRetention has passed. Stop this work, acquire the lock again and restart it under a new claim. For details, run: fencedlock explain FL002'';
end
';
create or replace function fencedlock."model_boundary_f9bdbace_activate"(next bigint, holder text) returns text
  language plpgsql security definer set search_path = pg_catalog, pg_temp as '
-- Voids every claim and every ticket, once for each value of spec.epochFloor. The fence''s row records the last value.
declare reached bigint;
begin
  if current_setting(''transaction_isolation'') <> ''read committed'' then
    raise exception ''fencedlock: activate at READ COMMITTED'';
  end if;
  -- Without a holder, the operator recovers from a failover. That leaves the fence''s row at its value, so each higher spec.epochFloor still
  -- takes effect. Instead, the floor of tickets shows that the call was made before, and the rows show that it committed.
  if holder is null then
    -- Checked before and after the lock, so that a repetition waits for no later owner.
    for pass in 1..2 loop
      reached := coalesce(pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_floor"''::regclass), 0);
      if reached >= next and not exists (select from fencedlock."model_boundary_f9bdbace_keys" where epoch <= reached) then
        return ''unchanged'';
      end if;
      lock table only fencedlock."model_boundary_f9bdbace_keys" in exclusive mode;
    end loop;
    -- The lost commits may have issued epochs above all that this server knows.
    reached := greatest(next, greatest(greatest((select max(epoch) from fencedlock."model_boundary_f9bdbace_keys"), pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_floor"''::regclass), 0), pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_epoch"''::regclass)) + 1000000);
    delete from fencedlock."model_boundary_f9bdbace_keys";
    delete from fencedlock."model_boundary_f9bdbace_ended";
    update fencedlock."model_boundary_f9bdbace_fence" set activated_at = clock_timestamp();
    perform setval(''fencedlock."model_boundary_f9bdbace_epoch"''::regclass, reached);
    perform setval(''fencedlock."model_boundary_f9bdbace_floor"''::regclass, reached);
    return ''activated'';
  end if;
  lock table only fencedlock."model_boundary_f9bdbace_keys" in exclusive mode;
  if (select epoch from fencedlock."model_boundary_f9bdbace_fence") >= next then
    return case holder when '''' then ''unchanged'' else ''superseded'' end;
  end if;
  reached := greatest(next, greatest((select max(epoch) from fencedlock."model_boundary_f9bdbace_keys"), pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_floor"''::regclass), 0) + 1, pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_epoch"''::regclass) + 1);
  -- Unlike TRUNCATE, this also waits for a transaction that lost its table lock with a failed cursor.
  delete from fencedlock."model_boundary_f9bdbace_keys";
  delete from fencedlock."model_boundary_f9bdbace_ended";
  update fencedlock."model_boundary_f9bdbace_fence" set epoch = next, claim = null, activated_at = clock_timestamp();
  perform setval(''fencedlock."model_boundary_f9bdbace_epoch"''::regclass, reached);
  perform setval(''fencedlock."model_boundary_f9bdbace_floor"''::regclass, reached);
  -- A Lease''s holder needs the guard with one fence, which can be installed now.
  return case holder when '''' then ''activated'' else ''superseded'' end;
end
';
revoke all on function fencedlock."model_boundary_f9bdbace_guard"(), fencedlock."model_boundary_f9bdbace_judge"(text, text), fencedlock."model_boundary_f9bdbace_activate"(bigint, text) from public;
drop function if exists fencedlock."model_boundary_f9bdbace_take"(bigint, bigint, text);
do $do$
begin
  if (select prosecdef and strpos(prosrc, 'fencedlock."model_boundary_f9bdbace_keys"') = 0 from pg_proc where oid = to_regproc('fencedlock."lock:3ae5c75ad43dad1c:take_key"')) then
    raise duplicate_function using message = format('another write boundary already issues the epochs of lock %s in this database', 'NAMESPACE/LOCK'),
      hint = 'List all tables in one boundary. If a migration installed the guard, name the boundary after its lock, as LOCK-db. '
        'If the other one was deleted, run fencedlock guard remove for it.';
  end if;
end $do$;
create or replace function fencedlock."lock:3ae5c75ad43dad1c:ticket"() returns bigint
  language plpgsql security definer set search_path = pg_catalog, pg_temp as '
begin
-- From committed rows, because the epoch sequence is ahead on a standby and may go back in a crash.
begin
  return greatest((select max(epoch) from fencedlock."model_boundary_f9bdbace_keys"), pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_floor"''::regclass), 0) # (9007199254740991 & case when (pg_is_in_recovery() or pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass) = interval_hash_extended(pg_postmaster_start_time() - ''epoch'', hashtext(pg_relation_filepath(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass)))) is not true then interval_hash_extended(pg_postmaster_start_time() - ''epoch'', hashtext(pg_relation_filepath(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass))) when pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_skipped_to"''::regclass) is null then 0 else pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass) end);
end;
exception when insufficient_privilege then
  -- The guard was handed over to an operator while this call waited for a lock. A new call runs as the new owner.
  if has_table_privilege(''fencedlock."model_boundary_f9bdbace_keys"''::regclass, ''UPDATE'') then
    raise;
  end if;
  return fencedlock."lock:3ae5c75ad43dad1c:ticket"();
end
';
create or replace function fencedlock."lock:3ae5c75ad43dad1c:take_key"(ticket bigint, of_key text) returns text
  language plpgsql security definer set search_path = pg_catalog, pg_temp as 'declare given_ticket bigint := ticket;
begin
-- Takes a key''s fence, unless another worker took it after the ticket was read.
-- Goes with version 9a00560f of the functions that begin and end a hold.
declare
  former_epoch bigint; former_claim text; gate bigint; next bigint; mine text; is_taken boolean;
  caller_timeout text := current_setting(''lock_timeout'');
  -- The caller may have less time than a former owner is given.
  patience interval := least(interval ''10000 ms'', nullif(current_setting(''statement_timeout'')::interval, ''0'') / 2);
  began timestamptz := clock_timestamp(); last_due timestamptz := began + patience; due timestamptz;
  wait interval := ''20 ms''; blocker record; first_seen jsonb := ''{}'';
  -- Mode Observe returns this instead of terminating or failing a worker, and counts the writes under it.
  not_taken text := ''NAMESPACE/LOCK='' || ''0@not-taken'';
  terminated int[] := ''{}''; mask bigint; is_foreign boolean := false;
begin
  if current_setting(''fencedlock.caller_checks'', true) is distinct from ''on'' then
    raise exception using errcode = ''FL003'',
      message = format(''fencedlock: lock %s has checked transactions, which this caller does not support: upgrade its fencedlock library'', ''NAMESPACE/LOCK''),
      hint = ''Without a library, call fencedlock.take_checked, and begin each transaction with fencedlock.enter.'';
  end if;
  -- Workers check only claims of this form, and the guard may begin to enforce during the hold.
  not_taken := ''NAMESPACE/LOCK='' || ''0@00000000-0000-0000-0000-000000000000-checked'';
  if current_setting(''transaction_isolation'') <> ''read committed'' then
    raise exception using errcode = ''25001'', message = ''fencedlock: a key can be taken only at READ COMMITTED'',
      hint = ''Call fencedlock.take_key in a transaction of its own, and commit it before you read the data.'';
  end if;
  if (octet_length(of_key) <= 1024) is not true then
    raise exception using errcode = ''FL003'', message = ''fencedlock: the key is NULL or longer than 1024 bytes'',
      hint = ''Pass a hash of a long key, and an empty string for a lock without keys.'';
  end if;
  if (pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass) = interval_hash_extended(pg_postmaster_start_time() - ''epoch'', hashtext(pg_relation_filepath(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass)))) is not true then
    -- The first take of an incarnation skips the epochs that may have been lost. The error releases both locks, and undoes no setval.
    begin
      lock table only fencedlock."model_boundary_f9bdbace_keys" in row share mode;
      perform pg_advisory_xact_lock(hashtextextended(''NAMESPACE/LOCK='', 1));
      if (pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass) = interval_hash_extended(pg_postmaster_start_time() - ''epoch'', hashtext(pg_relation_filepath(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass)))) is not true then
        perform setval(''fencedlock."model_boundary_f9bdbace_epoch"''::regclass, setval(''fencedlock."model_boundary_f9bdbace_skipped_to"''::regclass, greatest(pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_epoch"''::regclass), greatest((select max(epoch) from fencedlock."model_boundary_f9bdbace_keys"), pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_floor"''::regclass), 0)) + 1000000));
        perform setval(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass, interval_hash_extended(pg_postmaster_start_time() - ''epoch'', hashtext(pg_relation_filepath(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass))));
      end if;
      raise sqlstate ''FL000'';
    exception when sqlstate ''FL000'' then
      null;
    end;
  end if;
  mask := (9007199254740991 & case when (pg_is_in_recovery() or pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass) = interval_hash_extended(pg_postmaster_start_time() - ''epoch'', hashtext(pg_relation_filepath(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass)))) is not true then interval_hash_extended(pg_postmaster_start_time() - ''epoch'', hashtext(pg_relation_filepath(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass))) when pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_skipped_to"''::regclass) is null then 0 else pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass) end);
  ticket := ticket # mask;
  if (ticket between 0 and coalesce(pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_epoch"''::regclass), 0)) is not true then
    if ticket between 0 and greatest((select max(epoch) from fencedlock."model_boundary_f9bdbace_keys"), pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_floor"''::regclass), 0) then
      -- The ticket is genuine, so the sequence is behind the fences.
      perform nextval(''fencedlock."model_boundary_f9bdbace_refused_takes"''::regclass);
      if false then
        return not_taken;
      end if;
    elsif mask <> 0 and ticket between 0 and 9007199254740991 then
      -- It is from another incarnation. The take below refuses -1.
      ticket := case when false or pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_opened"''::regclass) = 1 then greatest((select max(epoch) from fencedlock."model_boundary_f9bdbace_keys"), pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_floor"''::regclass), 0) else -1 end;
      is_foreign := true;
    end if;
    if not is_foreign then
      raise exception using errcode = ''FL003'', message = format(''fencedlock: this database issued no ticket %s for lock %s'', quote_nullable(ticket # mask), ''NAMESPACE/LOCK''),
        hint = ''Pass the result of fencedlock.ticket. After a restore or a move of the database, run fencedlock recover.'';
    end if;
  end if;
  if current_setting(''synchronous_commit'') <> ''remote_apply'' then
    perform set_config(''synchronous_commit'', ''on'', true);
  end if;
  loop
    begin
      perform set_config(''lock_timeout'', ceil(extract(epoch from wait) * 1000)::text, true);
      -- Excludes a concurrent recovery, which replaces the sequence''s value.
      lock table only fencedlock."model_boundary_f9bdbace_keys" in row share mode;
      select epoch, claim into former_epoch, former_claim from fencedlock."model_boundary_f9bdbace_keys" where key = of_key;
      is_taken := coalesce(former_epoch, 0) <= ticket;
      if is_taken then
        -- The former owner''s writes hold this lock shared, and other takes exclusively. No later owner''s write holds it.
        gate := hashtextextended(coalesce(former_claim, ''NAMESPACE/LOCK='' || chr(10) || of_key), 0);
        perform pg_advisory_xact_lock(gate);
        next := nextval(''fencedlock."model_boundary_f9bdbace_epoch"''::regclass);
        -- A restored database issues epochs again. The random holder keeps their claims apart.
        mine := ''NAMESPACE/LOCK='' || next || ''@'' || gen_random_uuid();
        mine := mine || ''-checked'';
        if former_epoch is null then
          insert into fencedlock."model_boundary_f9bdbace_keys" values (of_key, next, mine, clock_timestamp()) on conflict (key) do nothing;
          -- The key''s fence may have been deleted. Compared after the insert, so that no clean-up fits in between.
          is_taken := found and ticket >= coalesce(pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_floor"''::regclass), 0);
        else
          update fencedlock."model_boundary_f9bdbace_keys" set epoch = next, claim = mine, taken_at = clock_timestamp() where key = of_key and epoch = former_epoch;
          is_taken := found;
        end if;
      end if;
      if not is_taken then
        raise exception using errcode = ''FL004'', message = format(''fencedlock: the fence of lock %s moved after this ticket was read'', ''NAMESPACE/LOCK''),
          hint = ''Read a new ticket, then acquire the lock again or check that it is still yours, and repeat the take.'';
      end if;
      exit;
    exception when lock_not_available then
      mine := not_taken;
      exit when false and clock_timestamp() > began + patience;
      wait := least(patience, interval ''1 s'');
      perform pg_stat_clear_snapshot();
      for blocker in
        select l.pid, l.virtualtransaction as id, l.mode from pg_locks l left join pg_stat_activity a on a.pid = l.pid
         where not false and l.locktype = ''advisory'' and l.granted and l.objsubid = 1 and (l.classid::bigint << 32 | l.objid::bigint) = gate
           and l.database = (select oid from pg_database where datname = current_database())
           and l.pid <> pg_backend_pid() and a.wait_event is distinct from ''SyncRep''
      loop
        -- Another take may have got the lock only now, so its time counts from when it was first seen.
        first_seen := jsonb_build_object(blocker.id, extract(epoch from clock_timestamp() - began)) || first_seen;
        due := began + patience + make_interval(secs => case blocker.mode when ''ShareLock'' then 0 else (first_seen ->> blocker.id)::float8 end);
        last_due := greatest(last_due, due);
        if clock_timestamp() < due then
          wait := least(wait, due - clock_timestamp());
          continue;
        end if;
        if blocker.mode = ''ShareLock'' and exists (select from fencedlock."model_boundary_f9bdbace_ended" where key = of_key and epoch = former_epoch and is_clean) then
          raise exception using errcode = ''55P03'',
            message = format(''fencedlock: process %s has an open transaction from a hold of this key that has ended cleanly'', blocker.pid),
            hint = ''The key is busy until that transaction ends. Try again later.'';
        end if;
        begin
          -- A session may need a moment to end, and is then found again.
          if pg_terminate_backend(blocker.pid) and blocker.pid <> all(terminated) then
            terminated := terminated || blocker.pid;
            raise log ''fencedlock: a takeover of lock % terminated process %, which had an open transaction under an earlier claim'', ''NAMESPACE/LOCK'', blocker.pid;
            perform setval(''fencedlock."model_boundary_f9bdbace_terminated"''::regclass, coalesce(pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_terminated"''::regclass), 0) + 1);
          end if;
        exception when insufficient_privilege then
          raise exception using errcode = ''55P03'',
            message = format(''fencedlock: process %s has an open transaction for this key, and the guard''''s owner may not terminate it'', blocker.pid),
            hint = ''Grant pg_signal_backend to the role that installed the guard, and let no application be a superuser.'';
        end;
      end loop;
      if clock_timestamp() > last_due + least(patience, interval ''2 s'') + interval ''1 s'' then
        raise exception using errcode = ''55P03'', message = ''fencedlock: an open transaction holds this key and cannot be terminated'',
          hint = ''Check pg_prepared_xacts, and pg_stat_activity for a COMMIT that waits for a standby (SyncRep) or a session that is idle in a transaction.'';
      end if;
      wait := greatest(wait, interval ''1 ms'');
    end;
  end loop;
  perform set_config(''lock_timeout'', caller_timeout, true);
  if is_taken and pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_refused_takes"''::regclass) is not null then
    perform setval(''fencedlock."model_boundary_f9bdbace_refused_takes"''::regclass, 1, false);
  end if;
  return mine;
end;
exception when insufficient_privilege then
  -- The guard was handed over to an operator while this call waited for a lock. A new call runs as the new owner.
  if has_table_privilege(''fencedlock."model_boundary_f9bdbace_keys"''::regclass, ''UPDATE'') then
    raise;
  end if;
  return fencedlock."lock:3ae5c75ad43dad1c:take_key"(given_ticket, of_key);
end
';
create or replace function fencedlock."lock:3ae5c75ad43dad1c:extend_key"(of_claim text) returns void
  language plpgsql security definer set search_path = pg_catalog, pg_temp as '
begin
-- Restarts the retention of a current claim. It takes the locks of a write, so that a take can terminate a stalled caller.
declare its_epoch bigint;
begin
  if starts_with(of_claim, ''NAMESPACE/LOCK='') is not true or strpos(of_claim, chr(10)) > 0 then
    raise exception using errcode = ''FL003'', message = format(''fencedlock: this is not a claim for lock %s'', ''NAMESPACE/LOCK''),
      hint = ''Pass one result of fencedlock.take_key.'';
  end if;
  -- A worker library asks this during a hold. It extends nothing, takes no lock, and counts no refusal. A standby may lag.
  if current_setting(''fencedlock.claim_state'', true) = ''unknown'' and not pg_is_in_recovery() then
    perform from fencedlock."model_boundary_f9bdbace_keys" where epoch = substring(of_claim from ''=([0-9]{1,16})@'')::bigint and claim = of_claim
      and (false or (epoch > case when pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass) = interval_hash_extended(pg_postmaster_start_time() - ''epoch'', hashtext(pg_relation_filepath(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass))) then coalesce(pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_skipped_to"''::regclass), 0) end or pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_opened"''::regclass) = 1));
    perform set_config(''fencedlock.claim_state'', case
      when of_claim = ''NAMESPACE/LOCK='' || ''mode'' then ''enforced''
      when starts_with(of_claim, ''NAMESPACE/LOCK='' || ''0@'') then ''unknown''
      when not found then ''lost'' else ''optional'' end, true);
    return;
  end if;
  perform pg_advisory_xact_lock_shared(hashtextextended(of_claim, 0));
  select epoch into its_epoch from fencedlock."model_boundary_f9bdbace_keys" where epoch = substring(of_claim from ''=([0-9]{1,16})@'')::bigint and claim = of_claim
    and (false or (epoch > case when pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass) = interval_hash_extended(pg_postmaster_start_time() - ''epoch'', hashtext(pg_relation_filepath(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass))) then coalesce(pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_skipped_to"''::regclass), 0) end or pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_opened"''::regclass) = 1)) for share;
  if found then
    insert into fencedlock."model_boundary_f9bdbace_extended" values (its_epoch, clock_timestamp()) on conflict (epoch) do update set extended_at = excluded.extended_at;
  elsif not false then
    raise exception using errcode = ''FL002'', message = format(''fencedlock: %s does not own its key'', of_claim),
      hint = ''Another owner took the key, keyRetention has passed, or the database was restarted. Stop this work, acquire the lock again and restart it under a new claim.'';
  end if;
exception when serialization_failure then
  if not false then
    raise;
  end if;
end;
exception when insufficient_privilege then
  -- The guard was handed over to an operator while this call waited for a lock. A new call runs as the new owner.
  if has_table_privilege(''fencedlock."model_boundary_f9bdbace_keys"''::regclass, ''UPDATE'') then
    raise;
  end if;
  perform fencedlock."lock:3ae5c75ad43dad1c:extend_key"(of_claim);
end
';
create or replace function fencedlock."lock:3ae5c75ad43dad1c:begin_hold"(of_key text, ticket bigint, is_waiting_lock boolean, may_block boolean, pairs text) returns text
  language plpgsql security definer set search_path = pg_catalog, pg_temp as 'declare given_ticket bigint := ticket;
begin
-- The take of a worker library. It answers "taken MODE NEED CLAIM", "refused TICKET", "blocked", "busy" or "crossed".
declare former_epoch bigint; former_claim text; has_ended boolean; mine text;
begin
  -- Two transactions that have each written under the key that the other one wants would wait for each other on different connections.
  if pairs <> '''' and not false then
    if not (select bool_and(pg_try_advisory_xact_lock(hashtextextended(pair, 0))) from unnest(string_to_array(pairs, '','')) pair) then
      return ''crossed'';
    end if;
  end if;

  if is_waiting_lock or not may_block then
    select k.epoch, k.claim, e.epoch is not null into former_epoch, former_claim, has_ended
      from fencedlock."model_boundary_f9bdbace_keys" k left join fencedlock."model_boundary_f9bdbace_ended" e using (key, epoch) where k.key = of_key;

    -- A waiter''s ticket is outdated by its turn, so here a ticket only protects a running hold. This one is refused after any further take.
    if is_waiting_lock and has_ended is not false then
      ticket := coalesce(former_epoch, pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_floor"''::regclass), 0) # (9007199254740991 & case when (pg_is_in_recovery() or pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass) = interval_hash_extended(pg_postmaster_start_time() - ''epoch'', hashtext(pg_relation_filepath(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass)))) is not true then interval_hash_extended(pg_postmaster_start_time() - ''epoch'', hashtext(pg_relation_filepath(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass))) when pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_skipped_to"''::regclass) is null then 0 else pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass) end);
    elsif is_waiting_lock and ticket is null then
      return ''refused '' || (greatest((select max(epoch) from fencedlock."model_boundary_f9bdbace_keys"), pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_floor"''::regclass), 0) # (9007199254740991 & case when (pg_is_in_recovery() or pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass) = interval_hash_extended(pg_postmaster_start_time() - ''epoch'', hashtext(pg_relation_filepath(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass)))) is not true then interval_hash_extended(pg_postmaster_start_time() - ''epoch'', hashtext(pg_relation_filepath(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass))) when pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_skipped_to"''::regclass) is null then 0 else pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass) end));
    end if;

    -- A caller with a time limit could not tell this wait from one for a pooler''s connection.
    if not may_block and not pg_try_advisory_xact_lock(hashtextextended(former_claim, 0)) then
      return ''blocked'';
    end if;
  end if;

  begin
    perform set_config(''fencedlock.caller_checks'', ''on'', true);
    mine := fencedlock."lock:3ae5c75ad43dad1c:take_key"(ticket, of_key);
  exception
    when sqlstate ''FL004'' then
      return ''refused '' || (greatest((select max(epoch) from fencedlock."model_boundary_f9bdbace_keys"), pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_floor"''::regclass), 0) # (9007199254740991 & case when (pg_is_in_recovery() or pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass) = interval_hash_extended(pg_postmaster_start_time() - ''epoch'', hashtext(pg_relation_filepath(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass)))) is not true then interval_hash_extended(pg_postmaster_start_time() - ''epoch'', hashtext(pg_relation_filepath(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass))) when pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_skipped_to"''::regclass) is null then 0 else pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass) end));
    when lock_not_available then
      if exists (select from fencedlock."model_boundary_f9bdbace_keys" k join fencedlock."model_boundary_f9bdbace_ended" e using (key, epoch) where k.key = of_key and e.is_clean) then
        return ''busy'';
      end if;
      raise;
  end;
  -- Installed by a migration, so no operator deletes the expired keys. A sweep may delete twice as many as were taken since the last one.
  if split_part(split_part(mine, ''@'', 1), ''='', 2)::bigint % (128 / 2) = 0 then
    perform fencedlock."model_boundary_f9bdbace_sweep"(interval ''86400000 ms'', 128);
  end if;
  return ''taken '' || ''enforced'' || '' '' || ''optional'' || '' '' || mine;
end;
exception when insufficient_privilege then
  -- The guard was handed over to an operator while this call waited for a lock. A new call runs as the new owner.
  if has_table_privilege(''fencedlock."model_boundary_f9bdbace_keys"''::regclass, ''UPDATE'') then
    raise;
  end if;
  return fencedlock."lock:3ae5c75ad43dad1c:begin_hold"(of_key, given_ticket, is_waiting_lock, may_block, pairs);
end
';
create or replace function fencedlock."lock:3ae5c75ad43dad1c:end_hold"(claims text, has_succeeded boolean) returns text
  language plpgsql security definer set search_path = pg_catalog, pg_temp as '
begin
-- Records that a hold has ended, and answers "MODE STATE". It waits for no take and no write, and counts no refusal.
declare line text; state text := ''optional'';
begin
  -- A standby may lag, and a claim with epoch 0 never had a key.
  if pg_is_in_recovery() or (strpos(claims, ''=0@'') = 0 and claims <> '''') is not true then
    return ''enforced'' || '' unknown'';
  end if;

  foreach line in array string_to_array(claims, chr(10)) loop
    insert into fencedlock."model_boundary_f9bdbace_ended"
      select key, epoch, has_succeeded is true from fencedlock."model_boundary_f9bdbace_keys"
       where epoch = substring(line from ''=([0-9]{1,16})@'')::bigint and claim = line and (false or (epoch > case when pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass) = interval_hash_extended(pg_postmaster_start_time() - ''epoch'', hashtext(pg_relation_filepath(''fencedlock."model_boundary_f9bdbace_incarnation"''::regclass))) then coalesce(pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_skipped_to"''::regclass), 0) end or pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_opened"''::regclass) = 1))
      on conflict (key) do update set epoch = excluded.epoch, is_clean = excluded.is_clean;
    if not found then
      state := ''lost'';
    end if;
  end loop;
  return ''enforced'' || '' '' || state;
end;
exception when insufficient_privilege then
  -- The guard was handed over to an operator while this call waited for a lock. A new call runs as the new owner.
  if has_table_privilege(''fencedlock."model_boundary_f9bdbace_keys"''::regclass, ''UPDATE'') then
    raise;
  end if;
  return fencedlock."lock:3ae5c75ad43dad1c:end_hold"(claims, has_succeeded);
end
';
create or replace function fencedlock."model_boundary_f9bdbace_sweep"(retention interval, batch int) returns bigint
  language plpgsql security definer set search_path = pg_catalog, pg_temp as '
-- Deletes up to `batch` expired fences. The clock only selects them: a deleted fence admits no claim, and the floor refuses older tickets.
declare cutoff timestamptz := clock_timestamp() - retention; deleted bigint; highest bigint; has_checked boolean;
begin
  -- Two sweeps at once could lower the floor.
  if not pg_try_advisory_xact_lock(hashtextextended(''NAMESPACE/LOCK='', 0)) then
    return 0;
  end if;
  delete from fencedlock."model_boundary_f9bdbace_extended" where epoch = any(array(select epoch from fencedlock."model_boundary_f9bdbace_extended" where extended_at < cutoff for update skip locked));
  -- Epochs rise with time, so only the lowest ones need to be read.
  with oldest as (
    select epoch, claim from fencedlock."model_boundary_f9bdbace_keys" k where key <> '''' and not exists (select from fencedlock."model_boundary_f9bdbace_extended" e where e.epoch = k.epoch)
     order by epoch limit batch),
  -- Each checked claim needs an entry in the server''s lock table, which the applications share.
  chosen as (select epoch from (select epoch, count(*) filter (where claim like ''%-checked'') over (order by epoch) as locks from oldest) o where locks <= 128),
  expired as materialized (
    select epoch, claim from fencedlock."model_boundary_f9bdbace_keys" where epoch = any(array(table chosen)) and taken_at < cutoff for update skip locked),
  -- A checked transaction may hold only its advisory lock, and the take of a deleted key would not wait for that.
  unused as (select epoch from expired where case when claim like ''%-checked'' then pg_try_advisory_xact_lock(hashtextextended(claim, 0)) else true end),
  gone as (delete from fencedlock."model_boundary_f9bdbace_keys" where epoch = any(array(table unused)) returning key, epoch, claim),
  forgotten as (
    delete from fencedlock."model_boundary_f9bdbace_ended" where key = any(array(select key from fencedlock."model_boundary_f9bdbace_ended" where key = any(array(select key from gone)) for update skip locked)))
  select count(*), max(epoch), bool_or(claim like ''%-checked'') into deleted, highest, has_checked from gone;
  if has_checked then
    -- Shows the deletion to a read-only transaction with an older snapshot.
    update fencedlock."model_boundary_f9bdbace_fence" set epoch = epoch;
  end if;
  if highest > coalesce(pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_floor"''::regclass), 0) then
    perform setval(''fencedlock."model_boundary_f9bdbace_floor"''::regclass, highest);
  end if;
  return deleted;
end
';
revoke all on function fencedlock."lock:3ae5c75ad43dad1c:ticket", fencedlock."lock:3ae5c75ad43dad1c:take_key", fencedlock."lock:3ae5c75ad43dad1c:extend_key", fencedlock."lock:3ae5c75ad43dad1c:begin_hold", fencedlock."lock:3ae5c75ad43dad1c:end_hold", fencedlock."model_boundary_f9bdbace_sweep" from public;
-- Workers may be calling these functions, so they are replaced instead of dropped. That keeps the privileges of former writer roles.
do $do$
declare former regrole;
begin
  for former in select distinct a.grantee from pg_proc p, aclexplode(p.proacl) a
     where p.oid in (to_regproc('fencedlock."lock:3ae5c75ad43dad1c:take_key"'), to_regproc('fencedlock."lock:3ae5c75ad43dad1c:begin_hold"')) and a.grantee <> p.proowner
  loop
    execute format('revoke all on function %s from %s cascade', 'fencedlock."lock:3ae5c75ad43dad1c:ticket", fencedlock."lock:3ae5c75ad43dad1c:take_key", fencedlock."lock:3ae5c75ad43dad1c:extend_key", fencedlock."lock:3ae5c75ad43dad1c:begin_hold", fencedlock."lock:3ae5c75ad43dad1c:end_hold"', former);
  end loop;
end $do$;
-- Disabled triggers of an earlier keyColumn still refer to this function, so it is emptied instead of dropped.
do $do$
begin
  if to_regproc('fencedlock."model_boundary_f9bdbace_check_key"') is not null then
    create or replace function fencedlock."model_boundary_f9bdbace_check_key"() returns trigger language plpgsql as 'begin return null; end';
  end if;
end $do$;
-- Triggers for an earlier sharedWith may still refer to this function, so it is emptied instead of dropped.
do $do$
begin
  if to_regproc('fencedlock."model_boundary_f9bdbace_condition"') is not null then
    create or replace function fencedlock."model_boundary_f9bdbace_condition"() returns boolean language plpgsql as 'begin return true; end';
    grant execute on function fencedlock."model_boundary_f9bdbace_condition"() to public;
  end if;
end $do$;
do '
begin
  -- All boundaries in this database share these functions, and another role may have created them.
  if pg_has_role((select proowner from pg_proc where oid = to_regprocedure(''fencedlock.take_key(text, bigint, text)'')), ''USAGE'') is false then
    return;
  end if;
  create or replace function fencedlock.function_of(of_lock text, operation text) returns regproc
    language plpgsql stable set search_path = pg_catalog, pg_temp as $function_of$
declare its regproc := to_regproc(format(''fencedlock."lock:%s:%s"'', left(encode(sha256(convert_to(of_lock, ''UTF8'')), ''hex''), 16), operation));
begin
  if has_function_privilege(its, ''EXECUTE'') is not true then
    raise exception using errcode = ''FL003'', message = format(''fencedlock: this database issues no epochs of lock %s to role %s'', quote_nullable(of_lock), current_user),
      hint = ''Name the lock as namespace/name. Check its epochs: Database, and spec.postgres.writerRoles and the condition GuardInstalled of its WriteBoundary.'';
  end if;
  return its;
end $function_of$;
  create or replace function fencedlock.ticket(of_lock text, out ticket bigint)
    language plpgsql set search_path = pg_catalog, pg_temp as $ticket$
begin
  execute format(''select %s()'', fencedlock.function_of(of_lock, ''ticket'')) into ticket;
end $ticket$;
  create or replace function fencedlock.take_key(of_lock text, ticket bigint, of_key text default '''', out claim text)
    language plpgsql set search_path = pg_catalog, pg_temp as $take_key$
begin
  execute format(''select %s($1, $2)'', fencedlock.function_of(of_lock, ''take_key'')) into claim using ticket, of_key;
end $take_key$;
  create or replace function fencedlock.extend_key(of_lock text, of_claim text) returns void
    language plpgsql set search_path = pg_catalog, pg_temp as $extend_key$
begin
  execute format(''select %s($1)'', fencedlock.function_of(of_lock, ''extend_key'')) using of_claim;
end $extend_key$;
  grant execute on function fencedlock.function_of(text, text), fencedlock.ticket(text), fencedlock.take_key(text, bigint, text),
    fencedlock.extend_key(text, text) to public;
end
';

do '
declare one record;
begin
  -- Like a trigger, it checks any role that has a claim.
  create or replace function fencedlock."lock:3ae5c75ad43dad1c:enter"(line text, is_locked boolean) returns void
    language plpgsql security definer set search_path = pg_catalog, pg_temp as ''
begin
-- Keeps a claim current until the transaction ends, or refuses it. Libraries call it directly, in every transaction of a hold. PL/pgSQL
-- prepares each expression again in each transaction, so the owner''''s path has few and short ones.
declare its_epoch bigint; is_outdated boolean; has_old_snapshot boolean;
begin
  -- Nothing can be written here, and the owner''''s take may not have arrived yet.
  if pg_is_in_recovery() then
    return;
  end if;

  -- The locks of a subtransaction pass to the transaction, and not to a cursor that may fail.
  begin
    -- A recovery waits for the first lock, and a take for the second. A sweep skips a claim that has the second.
    lock table only fencedlock."model_boundary_f9bdbace_keys" in row share mode;
    is_locked := pg_advisory_xact_lock_shared(hashtextextended(line, 0)) is not null;
    its_epoch := split_part(split_part(line, ''''@'''', 1), ''''='''', 2);

    -- The usual case. Every other one, and every refusal, is decided below.
    if current_setting(''''transaction_isolation'''') = ''''read committed''''
    then
      perform from fencedlock."model_boundary_f9bdbace_keys" where epoch = its_epoch and claim = line and (epoch > case when pg_sequence_last_value(''''fencedlock."model_boundary_f9bdbace_incarnation"''''::regclass) = interval_hash_extended(pg_postmaster_start_time() - ''''epoch'''', hashtext(pg_relation_filepath(''''fencedlock."model_boundary_f9bdbace_incarnation"''''::regclass))) then coalesce(pg_sequence_last_value(''''fencedlock."model_boundary_f9bdbace_skipped_to"''''::regclass), 0) end or pg_sequence_last_value(''''fencedlock."model_boundary_f9bdbace_opened"''''::regclass) = 1);
      if found then
        return;
      end if;
    end if;
  exception
    when data_exception then
      -- The claim has no epoch, so no fence is found for it below.
      its_epoch := null;
    when undefined_table or invalid_schema_name then
      -- If a removal has ended during the call, it has also dropped the judge, and replaced or dropped this function.
      if to_regproc(''''fencedlock."model_boundary_f9bdbace_judge"'''') is not null then
        raise;
      elsif to_regproc(''''fencedlock."lock:3ae5c75ad43dad1c:enter"'''') is not null then
        perform fencedlock."lock:3ae5c75ad43dad1c:enter"(line, false);
      end if;
      return;
  end;

  has_old_snapshot := current_setting(''''transaction_isolation'''') <> ''''read committed'''';
  if current_setting(''''transaction_read_only'''') = ''''on'''' then
    -- It can neither lock a row nor count a refusal, but it may become read-write when a savepoint ends. currtid2 finds a row''''s newest
    -- version under any snapshot. It does not show a deletion, so whatever deletes fences also updates the row of the guard''''s record.
    select has_old_snapshot and (currtid2(''''fencedlock."model_boundary_f9bdbace_keys"'''', k.ctid) <> k.ctid
        or k.epoch <= pg_sequence_last_value(''''fencedlock."model_boundary_f9bdbace_floor"''''::regclass) and exists (select from fencedlock."model_boundary_f9bdbace_fence" f where currtid2(''''fencedlock."model_boundary_f9bdbace_fence"'''', f.ctid) <> f.ctid))
      into is_outdated from fencedlock."model_boundary_f9bdbace_keys" k where k.epoch = its_epoch and k.claim = line and (epoch > case when pg_sequence_last_value(''''fencedlock."model_boundary_f9bdbace_incarnation"''''::regclass) = interval_hash_extended(pg_postmaster_start_time() - ''''epoch'''', hashtext(pg_relation_filepath(''''fencedlock."model_boundary_f9bdbace_incarnation"''''::regclass))) then coalesce(pg_sequence_last_value(''''fencedlock."model_boundary_f9bdbace_skipped_to"''''::regclass), 0) end or pg_sequence_last_value(''''fencedlock."model_boundary_f9bdbace_opened"''''::regclass) = 1);
    if found and is_outdated is not true then
      return;
    elsif found or has_old_snapshot and its_epoch > greatest((select max(epoch) from fencedlock."model_boundary_f9bdbace_keys"), pg_sequence_last_value(''''fencedlock."model_boundary_f9bdbace_floor"''''::regclass), 0) and its_epoch <= pg_sequence_last_value(''''fencedlock."model_boundary_f9bdbace_epoch"''''::regclass) then
      raise exception using errcode = ''''40001'''', message = ''''fencedlock: the lock''''''''s keys have changed since this transaction began'''', hint = ''''Begin it again.'''';
    end if;
    raise exception using errcode = ''''FL002'''', message = format(''''fencedlock: %s does not own its key'''', line),
      hint = ''''Another owner took the key, keyRetention has passed, or the database was restarted. Stop this work, acquire the lock again and restart it under a new claim.'''';
  elsif has_old_snapshot then
    -- Only a locking read notices a take that is newer than the snapshot.
    perform from fencedlock."model_boundary_f9bdbace_keys" where epoch = its_epoch and claim = line and (epoch > case when pg_sequence_last_value(''''fencedlock."model_boundary_f9bdbace_incarnation"''''::regclass) = interval_hash_extended(pg_postmaster_start_time() - ''''epoch'''', hashtext(pg_relation_filepath(''''fencedlock."model_boundary_f9bdbace_incarnation"''''::regclass))) then coalesce(pg_sequence_last_value(''''fencedlock."model_boundary_f9bdbace_skipped_to"''''::regclass), 0) end or pg_sequence_last_value(''''fencedlock."model_boundary_f9bdbace_opened"''''::regclass) = 1) for share;
  else
    -- This statement''''s snapshot is newer than the locks. It writes no WAL and creates no multixact.
    perform from fencedlock."model_boundary_f9bdbace_keys" where epoch = its_epoch and claim = line and (epoch > case when pg_sequence_last_value(''''fencedlock."model_boundary_f9bdbace_incarnation"''''::regclass) = interval_hash_extended(pg_postmaster_start_time() - ''''epoch'''', hashtext(pg_relation_filepath(''''fencedlock."model_boundary_f9bdbace_incarnation"''''::regclass))) then coalesce(pg_sequence_last_value(''''fencedlock."model_boundary_f9bdbace_skipped_to"''''::regclass), 0) end or pg_sequence_last_value(''''fencedlock."model_boundary_f9bdbace_opened"''''::regclass) = 1);
  end if;
  if not found then
    perform fencedlock."model_boundary_f9bdbace_judge"(line, ''''this database'''');
  end if;
end;
exception when insufficient_privilege then
  -- The guard was handed over to an operator while this call waited for a lock. A new call runs as the new owner.
  if has_table_privilege(''''fencedlock."model_boundary_f9bdbace_keys"''''::regclass, ''''UPDATE'''') then
    raise;
  end if;
  perform fencedlock."lock:3ae5c75ad43dad1c:enter"(line, false);
end
'';
  grant execute on function fencedlock."lock:3ae5c75ad43dad1c:enter"(text, boolean) to public;
  -- A hold also checks the transactions of a login that only reads. Even a GRANT that changes nothing makes every session plan again.
  if true and not has_schema_privilege(''public'', ''fencedlock'', ''USAGE'') then
    grant usage on schema fencedlock to public;
  end if;

  -- All boundaries in this database share the next two functions. Another role may own them, so their text must never change.
  if (-- Whether the shared functions of checked transactions are as installed, and have no overloads. NULL if neither exists.
select count(*) = 2 and bool_and((
    l.lanname = ''plpgsql'' and not p.prosecdef and p.provolatile = ''v'' and p.proconfig = array[''search_path=pg_catalog, pg_temp'']
    and has_function_privilege(''public'', p.oid, ''EXECUTE'')
    and (p.proname::text, oidvectortypes(p.proargtypes), encode(sha256(convert_to(p.prosrc, ''UTF8'')), ''hex''))
      in ((''enter'', ''text'', ''f34f6117bbe37ff251265413945159bd5664b3513861d0f192293c1025a4388b''), (''take_checked'', ''text, bigint, text'', ''bd60a96d138ad72276af0f6c59399f3a71dfe6518ae50fb4acea6c0742241522''))) is true)
from pg_proc p join pg_namespace n on n.oid = p.pronamespace join pg_language l on l.oid = p.prolang
where n.nspname = ''fencedlock'' and p.proname in (''enter'', ''take_checked'')
having count(*) > 0
) is not true then
    begin
      create or replace function fencedlock.enter(claims text) returns void
        language plpgsql set search_path = pg_catalog, pg_temp as ''
declare line text; its text;
begin
  line := set_config(''''fencedlock.claim'''', coalesce(claims, ''''''''), true);
  foreach line in array string_to_array(line, chr(10)) loop
    continue when right(line, 8) <> ''''-checked'''';
    its := ''''fencedlock."lock:'''' || left(encode(sha256(convert_to(split_part(line, ''''='''', 1), ''''UTF8'''')), ''''hex''''), 16) || '''':enter"'''';
    begin
      execute ''''select '''' || its || ''''($1, false)'''' using line;
    exception when others then
      -- The lock has no keys in this database, or its guard was purged during the call.
      continue when to_regprocedure(its || ''''(text, boolean)'''') is null;
      if sqlstate <> ''''42P01'''' then
        raise;
      end if;
      -- A removal has dropped the table of keys during the call, and replaced the function.
      execute ''''select '''' || its || ''''($1, false)'''' using line;
    end;
  end loop;
end
'';
      create or replace function fencedlock.take_checked(of_lock text, ticket bigint, of_key text default '''', out claim text)
        language plpgsql set search_path = pg_catalog, pg_temp as ''
begin
  -- Only for its error. No function that the operator does not compare with its template may come between the lock''''s function and the caller.
  perform fencedlock.function_of(of_lock, ''''take_key'''');
  perform set_config(''''fencedlock.caller_checks'''', ''''on'''', true);
  execute format(''''select fencedlock."lock:%s:take_key"($1, $2)'''', left(encode(sha256(convert_to(of_lock, ''''UTF8'''')), ''''hex''''), 16))
    into claim using ticket, of_key;
  perform set_config(''''fencedlock.caller_checks'''', '''''''', true);
end
'';
      grant execute on function fencedlock.enter(text), fencedlock.take_checked(text, bigint, text) to public;
    exception when insufficient_privilege then
      null;
    end;
    if true and (-- Whether the shared functions of checked transactions are as installed, and have no overloads. NULL if neither exists.
select count(*) = 2 and bool_and((
    l.lanname = ''plpgsql'' and not p.prosecdef and p.provolatile = ''v'' and p.proconfig = array[''search_path=pg_catalog, pg_temp'']
    and has_function_privilege(''public'', p.oid, ''EXECUTE'')
    and (p.proname::text, oidvectortypes(p.proargtypes), encode(sha256(convert_to(p.prosrc, ''UTF8'')), ''hex''))
      in ((''enter'', ''text'', ''f34f6117bbe37ff251265413945159bd5664b3513861d0f192293c1025a4388b''), (''take_checked'', ''text, bigint, text'', ''bd60a96d138ad72276af0f6c59399f3a71dfe6518ae50fb4acea6c0742241522''))) is true)
from pg_proc p join pg_namespace n on n.oid = p.pronamespace join pg_language l on l.oid = p.prolang
where n.nspname = ''fencedlock'' and p.proname in (''enter'', ''take_checked'')
having count(*) > 0
) is not true then
      raise insufficient_privilege using message = format(''function fencedlock.enter or fencedlock.take_checked was altered or overloaded, and ''
        ''role %I cannot restore it: drop the functions of these names as their owner'', current_user);
    end if;
  end if;

  -- An administrator''s upgrade must leave no function that runs as the administrator, or that the guard''s owner cannot replace.
  for one in
    select added.oid::regprocedure as function, model.proowner::regrole as owner
      from (values (''fencedlock."lock:3ae5c75ad43dad1c:enter"'' || ''(text, boolean)'', ''fencedlock."lock:3ae5c75ad43dad1c:take_key"'' || ''(bigint, text)''),
                   (''fencedlock."lock:3ae5c75ad43dad1c:begin_hold"'' || ''(text, bigint, boolean, boolean, text)'', ''fencedlock."lock:3ae5c75ad43dad1c:take_key"'' || ''(bigint, text)''),
                   (''fencedlock."lock:3ae5c75ad43dad1c:end_hold"'' || ''(text, boolean)'', ''fencedlock."lock:3ae5c75ad43dad1c:take_key"'' || ''(bigint, text)''),
                   (''fencedlock.enter(text)'', ''fencedlock.take_key(text, bigint, text)''),
                   (''fencedlock.take_checked(text, bigint, text)'', ''fencedlock.take_key(text, bigint, text)'')) pair(added, model)
      join pg_proc added on added.oid = to_regprocedure(pair.added) join pg_proc model on model.oid = to_regprocedure(pair.model)
     where pg_get_userbyid(added.proowner) = current_user and added.proowner <> model.proowner
       and pg_has_role(model.proowner, case when current_setting(''server_version_num'')::int < 160000 then ''MEMBER'' else ''SET'' end)
       and pg_has_role(model.proowner, ''USAGE'') and has_schema_privilege(model.proowner, ''fencedlock'', ''CREATE'')
  loop
    execute format(''alter function %s owner to %s'', one.function, one.owner);
  end loop;
end
';
do '
declare one text; tables oid[] := array(select oid from pg_class where relkind in (''r'', ''p'') and pg_get_userbyid(relowner) = current_user and relnamespace::regnamespace::text !~ ''^(pg_|information_schema$|fencedlock$)'');
begin
  for one in
    with owner as (
      select o.oid, o.rolname from pg_class c join pg_roles o on o.oid = c.relowner where c.oid = any(tables)
      -- No table may exist yet, and then no installation follows its creation.
      union select o.oid, o.rolname from pg_roles o
       where true and (o.rolname::text = any(array[]::text[]) or o.oid = (select datdba from pg_database where datname = current_database()))),
    -- Found by name, because the schema may hold thousands of guards.
    relation as (
      select c.oid, c.relname, c.relkind
        from unnest(''{model_boundary_f9bdbace_fence,model_boundary_f9bdbace_epoch,model_boundary_f9bdbace_claim,model_boundary_f9bdbace_let_in,model_boundary_f9bdbace_refused,model_boundary_f9bdbace_last,model_boundary_f9bdbace_seen,model_boundary_f9bdbace_floor,model_boundary_f9bdbace_refused_takes,model_boundary_f9bdbace_claim_seen,model_boundary_f9bdbace_last_claim,model_boundary_f9bdbace_keys,model_boundary_f9bdbace_extended,model_boundary_f9bdbace_ended,model_boundary_f9bdbace_opened,model_boundary_f9bdbace_home,model_boundary_f9bdbace_terminated,model_boundary_f9bdbace_incarnation,model_boundary_f9bdbace_skipped_to,model_boundary_f9bdbace_last_login,model_boundary_f9bdbace_writer_seen,model_boundary_f9bdbace_exempt_seen,model_boundary_f9bdbace_thing,model_boundary_f9bdbace_guard,model_boundary_f9bdbace_judge,model_boundary_f9bdbace_activate,model_boundary_f9bdbace_take,model_boundary_f9bdbace_sweep,model_boundary_f9bdbace_check_key,model_boundary_f9bdbace_condition,model_boundary_f9bdbace_reset,observed_model_boundary_f9bdbace_0_pair,observed_model_boundary_f9bdbace_0_count,observed_model_boundary_f9bdbace_0_time,observed_model_boundary_f9bdbace_1_pair,observed_model_boundary_f9bdbace_1_count,observed_model_boundary_f9bdbace_1_time,observed_model_boundary_f9bdbace_2_pair,observed_model_boundary_f9bdbace_2_count,observed_model_boundary_f9bdbace_2_time,observed_model_boundary_f9bdbace_3_pair,observed_model_boundary_f9bdbace_3_count,observed_model_boundary_f9bdbace_3_time,observed_model_boundary_f9bdbace_4_pair,observed_model_boundary_f9bdbace_4_count,observed_model_boundary_f9bdbace_4_time,observed_model_boundary_f9bdbace_5_pair,observed_model_boundary_f9bdbace_5_count,observed_model_boundary_f9bdbace_5_time,observed_model_boundary_f9bdbace_6_pair,observed_model_boundary_f9bdbace_6_count,observed_model_boundary_f9bdbace_6_time,observed_model_boundary_f9bdbace_7_pair,observed_model_boundary_f9bdbace_7_count,observed_model_boundary_f9bdbace_7_time,observed_model_boundary_f9bdbace_8_pair,observed_model_boundary_f9bdbace_8_count,observed_model_boundary_f9bdbace_8_time,observed_model_boundary_f9bdbace_9_pair,observed_model_boundary_f9bdbace_9_count,observed_model_boundary_f9bdbace_9_time,observed_model_boundary_f9bdbace_10_pair,observed_model_boundary_f9bdbace_10_count,observed_model_boundary_f9bdbace_10_time,observed_model_boundary_f9bdbace_11_pair,observed_model_boundary_f9bdbace_11_count,observed_model_boundary_f9bdbace_11_time,observed_model_boundary_f9bdbace_12_pair,observed_model_boundary_f9bdbace_12_count,observed_model_boundary_f9bdbace_12_time,observed_model_boundary_f9bdbace_13_pair,observed_model_boundary_f9bdbace_13_count,observed_model_boundary_f9bdbace_13_time,observed_model_boundary_f9bdbace_14_pair,observed_model_boundary_f9bdbace_14_count,observed_model_boundary_f9bdbace_14_time,observed_model_boundary_f9bdbace_15_pair,observed_model_boundary_f9bdbace_15_count,observed_model_boundary_f9bdbace_15_time,fencedlock_model_boundary_f9bdbace,fencedlock_model_boundary_f9bdbace_key,model_boundary_f9bdbace_canary_fence,model_boundary_f9bdbace_canary_epoch,model_boundary_f9bdbace_canary_claim,model_boundary_f9bdbace_canary_let_in,model_boundary_f9bdbace_canary_refused,model_boundary_f9bdbace_canary_last,model_boundary_f9bdbace_canary_seen,model_boundary_f9bdbace_canary_floor,model_boundary_f9bdbace_canary_refused_takes,model_boundary_f9bdbace_canary_claim_seen,model_boundary_f9bdbace_canary_last_claim,model_boundary_f9bdbace_canary_keys,model_boundary_f9bdbace_canary_extended,model_boundary_f9bdbace_canary_ended,model_boundary_f9bdbace_canary_opened,model_boundary_f9bdbace_canary_home,model_boundary_f9bdbace_canary_terminated,model_boundary_f9bdbace_canary_incarnation,model_boundary_f9bdbace_canary_skipped_to,model_boundary_f9bdbace_canary_last_login,model_boundary_f9bdbace_canary_writer_seen,model_boundary_f9bdbace_canary_exempt_seen,model_boundary_f9bdbace_canary_thing,model_boundary_f9bdbace_canary_guard,model_boundary_f9bdbace_canary_judge,model_boundary_f9bdbace_canary_activate,model_boundary_f9bdbace_canary_take,model_boundary_f9bdbace_canary_sweep,model_boundary_f9bdbace_canary_check_key,model_boundary_f9bdbace_canary_condition,model_boundary_f9bdbace_canary_reset,observed_model_boundary_f9bdbace_canary_0_pair,observed_model_boundary_f9bdbace_canary_0_count,observed_model_boundary_f9bdbace_canary_0_time,observed_model_boundary_f9bdbace_canary_1_pair,observed_model_boundary_f9bdbace_canary_1_count,observed_model_boundary_f9bdbace_canary_1_time,observed_model_boundary_f9bdbace_canary_2_pair,observed_model_boundary_f9bdbace_canary_2_count,observed_model_boundary_f9bdbace_canary_2_time,observed_model_boundary_f9bdbace_canary_3_pair,observed_model_boundary_f9bdbace_canary_3_count,observed_model_boundary_f9bdbace_canary_3_time,observed_model_boundary_f9bdbace_canary_4_pair,observed_model_boundary_f9bdbace_canary_4_count,observed_model_boundary_f9bdbace_canary_4_time,observed_model_boundary_f9bdbace_canary_5_pair,observed_model_boundary_f9bdbace_canary_5_count,observed_model_boundary_f9bdbace_canary_5_time,observed_model_boundary_f9bdbace_canary_6_pair,observed_model_boundary_f9bdbace_canary_6_count,observed_model_boundary_f9bdbace_canary_6_time,observed_model_boundary_f9bdbace_canary_7_pair,observed_model_boundary_f9bdbace_canary_7_count,observed_model_boundary_f9bdbace_canary_7_time,observed_model_boundary_f9bdbace_canary_8_pair,observed_model_boundary_f9bdbace_canary_8_count,observed_model_boundary_f9bdbace_canary_8_time,observed_model_boundary_f9bdbace_canary_9_pair,observed_model_boundary_f9bdbace_canary_9_count,observed_model_boundary_f9bdbace_canary_9_time,observed_model_boundary_f9bdbace_canary_10_pair,observed_model_boundary_f9bdbace_canary_10_count,observed_model_boundary_f9bdbace_canary_10_time,observed_model_boundary_f9bdbace_canary_11_pair,observed_model_boundary_f9bdbace_canary_11_count,observed_model_boundary_f9bdbace_canary_11_time,observed_model_boundary_f9bdbace_canary_12_pair,observed_model_boundary_f9bdbace_canary_12_count,observed_model_boundary_f9bdbace_canary_12_time,observed_model_boundary_f9bdbace_canary_13_pair,observed_model_boundary_f9bdbace_canary_13_count,observed_model_boundary_f9bdbace_canary_13_time,observed_model_boundary_f9bdbace_canary_14_pair,observed_model_boundary_f9bdbace_canary_14_count,observed_model_boundary_f9bdbace_canary_14_time,observed_model_boundary_f9bdbace_canary_15_pair,observed_model_boundary_f9bdbace_canary_15_count,observed_model_boundary_f9bdbace_canary_15_time,fencedlock_model_boundary_f9bdbace_canary,fencedlock_model_boundary_f9bdbace_canary_key}''::name[]) o(name)
       cross join lateral (select oid, relname, relkind from pg_class where relname = o.name and relnamespace = ''fencedlock''::regnamespace offset 0) c
       where c.relkind in (''r'', ''S'')),
    -- A backup role reads every table and writes none. Only direct grantees count, so that no rotating login gets a privilege of its own.
    reader as (
      table owner
      union
      select r.oid, r.rolname from pg_roles r
       where r.oid in (
           select a.grantee from pg_class c cross join aclexplode(c.relacl) a where c.oid = any(tables) group by a.grantee
           -- Most grantees write these tables, which spares the search for another table that they write.
           having bool_or(a.privilege_type = ''SELECT'') and not bool_or(a.privilege_type in (''INSERT'', ''UPDATE'', ''DELETE'')) offset 0)
         and not exists (
           select from pg_class c join pg_namespace n on n.oid = c.relnamespace
            where c.relkind in (''r'', ''p'') and n.nspname !~ ''^(pg_|information_schema$|fencedlock($|_copy_))''
              and not exists (select from pg_depend where classid = ''pg_class''::regclass and objid = c.oid and deptype = ''e'')
              and (not has_table_privilege(r.oid, c.oid, ''select'') or has_table_privilege(r.oid, c.oid, ''delete, truncate'')
                or has_any_column_privilege(r.oid, c.oid, ''insert, update''))))
    select format(''grant usage on schema fencedlock to %I'', rolname) from reader where not has_schema_privilege(oid, ''fencedlock'', ''usage'')
    union all
    select format(''grant select on %s to %I'', string_agg(c.oid::regclass::text, '', ''), o.rolname)
      from reader o cross join relation c where not has_table_privilege(o.oid, c.oid, ''select'') group by o.rolname
    -- pg_restore creates the triggers again, as the tables'' owner.
    union all
    select format(''grant execute on function %s to %I'', p.oid::regprocedure, o.rolname)
      from owner o cross join pg_proc p
     where p.oid in (to_regproc(''fencedlock."model_boundary_f9bdbace_guard"''), to_regproc(''fencedlock."model_boundary_f9bdbace_check_key"'')) and not has_function_privilege(o.oid, p.oid, ''execute'')
    -- A replaced function keeps its owner, while a new sequence or table belongs to the role that upgrades or reinstalls the guard.
    union
    select format(''grant %s on %s to %s'', case c.relkind when ''S'' then ''select, update'' else ''select, insert, update, delete'' end,
        c.oid::regclass, p.proowner::regrole)
      from pg_proc p cross join relation c
     where p.oid in (to_regproc(''fencedlock.'' || quote_ident(''model_boundary_f9bdbace_'' || ''guard'')), to_regproc(''fencedlock.'' || quote_ident(''model_boundary_f9bdbace_'' || ''canary_guard'')),
         to_regproc(''fencedlock."lock:3ae5c75ad43dad1c:take_key"''), to_regproc(''fencedlock."lock:bb8b220431e5e624:take_key"''))
       and (c.relkind = ''S'' or substr(c.relname, length(''model_boundary_f9bdbace_'') + 1) ~ ''^(canary_)?(keys|extended|ended)$'')
       and not has_table_privilege(p.proowner, c.oid, ''update'')
  loop
    execute one;
  end loop;
end
';
-- Other owners may have worked since the guard was removed, so the last claim is void until its owner is activated or takes the fence again.
select setval('fencedlock."model_boundary_f9bdbace_claim"'::regclass, 0, false) from fencedlock."model_boundary_f9bdbace_fence" where guard = '';
-- With keys, tickets then start above every earlier one.
select nextval('fencedlock."model_boundary_f9bdbace_epoch"'::regclass) from fencedlock."model_boundary_f9bdbace_fence" where guard = '' and true and pg_sequence_last_value('fencedlock."model_boundary_f9bdbace_epoch"'::regclass) is not null;

do '
declare
  tables oid[] := ''fencedlock."model_boundary_f9bdbace_seen"''::regclass::oid || array[]::oid[]; one regclass; who text; lock_mode text; budget interval; due timestamptz; has_autovacuum boolean; others text[];
  give_up timestamptz := clock_timestamp() + interval ''75000 ms''; before text := current_setting(''lock_timeout'');
begin
  loop
    begin
      -- Waiting for an autovacuum cancels it. That is in vain while another transaction would block the locks below.
      perform pg_stat_clear_snapshot();
      select bool_or(is_autovacuum), array_agg(virtualtransaction) filter (where not is_autovacuum) into has_autovacuum, others
        from (select l.virtualtransaction, a.pid is not null and a.usesysid is null as is_autovacuum
                from pg_locks l left join pg_stat_activity a on a.pid = l.pid where l.granted and l.pid is distinct from pg_backend_pid() and l.relation = any(tables || ''fencedlock."model_boundary_f9bdbace_fence"''::regclass::oid) and l.database = (select oid from pg_database where datname = current_database()) and l.mode not in (''AccessShareLock'', ''RowShareLock'', ''SIReadLock'')) holder;
      if has_autovacuum and others is not null then
        perform pg_sleep(0.15);
        if exists (select from pg_locks where virtualtransaction = any(others)) then
          raise lock_not_available;
        end if;
      end if;
      -- The first lock blocks no writer, and waits long enough for the server to cancel an autovacuum. The second waits for transactions that wrote
      -- under the old guard, or none. Later writers queue behind it, so all tables share one short timeout.
      for lock_mode, budget in values (''share update exclusive'', interval ''2 s''), (''share row exclusive'', interval ''150 ms'') loop
        due := clock_timestamp() + budget;
        foreach one in array tables loop
          perform set_config(''lock_timeout'', greatest(1, round(extract(epoch from due - clock_timestamp()) * 1000))::text, true);
          execute format(''lock table only %s in %s mode %s'', one, lock_mode, case when clock_timestamp() > due then ''nowait'' end);
        end loop;
      end loop;
      -- For the record of what was installed. It blocks activations, so it is not held between attempts either.
      perform set_config(''lock_timeout'', greatest(1, round(extract(epoch from due - clock_timestamp()) * 1000))::text, true);
      lock table only fencedlock."model_boundary_f9bdbace_fence" in row exclusive mode;
      perform set_config(''lock_timeout'', before, true);
      return;
    exception when lock_not_available or deadlock_detected then
      exit when clock_timestamp() > give_up;
    end;
    perform pg_sleep(0.5);  -- with the locks released
  end loop;
  perform pg_stat_clear_snapshot();
  select string_agg(distinct case
      when p.gid is not null then format(''prepared transaction %L, which only ROLLBACK PREPARED or COMMIT PREPARED ends'', p.gid)
      when a.pid is not null and a.usesysid is null then format(''autovacuum (process %s)'', l.pid)
      else format(''role %s (process %s%s, begun at %s UTC)'', a.usename, l.pid, '', '' || nullif(a.application_name, ''''),
        to_char(a.xact_start at time zone ''UTC'', ''HH24:MI:SS'')) end, ''; '') into who
    from pg_locks l left join pg_stat_activity a on a.pid = l.pid
    left join pg_locks x on l.pid is null and x.pid is null and x.locktype = ''transactionid'' and x.granted and x.virtualtransaction = l.virtualtransaction
    left join pg_prepared_xacts p on p.transaction = x.transactionid
   where l.granted and l.pid is distinct from pg_backend_pid() and l.relation = any(tables || ''fencedlock."model_boundary_f9bdbace_fence"''::regclass::oid) and l.database = (select oid from pg_database where datname = current_database()) and l.mode not in (''AccessShareLock'', ''RowShareLock'', ''SIReadLock'');
  raise exception using errcode = ''55P03'', message = coalesce(who, ''transactions that have just ended'');
end
';
-- Worker libraries refuse to switch fencing off while a trigger names an enforcing guard's function. This one never fires.
do $do$
begin
  if not exists (select from pg_trigger where tgrelid = 'fencedlock."model_boundary_f9bdbace_seen"'::regclass and tgname = 'fencedlock_model_boundary_f9bdbace_key') then
    execute format('create trigger %I before truncate on %s when (false) execute function %s()', 'fencedlock_model_boundary_f9bdbace_key', 'fencedlock."model_boundary_f9bdbace_seen"'::regclass, 'fencedlock."model_boundary_f9bdbace_guard"');
  end if;
end $do$
;
do '
-- Moves between one fence and a fence per key. Claims of the previous kind become invalid, and epochs continue.
declare one regprocedure; caller_timeout text := current_setting(''lock_timeout'');
begin
  -- The writers of the locked tables are waiting.
  perform set_config(''lock_timeout'', ''50ms'', true);
  if to_regclass(''fencedlock."model_boundary_f9bdbace_keys"'') is not null then
    for one in
      select oid from pg_proc where pronamespace = ''fencedlock''::regnamespace and starts_with(proname::text, ''lock:'') and strpos(prosrc, ''fencedlock."model_boundary_f9bdbace_keys"'') > 0
         and not (true and starts_with(proname::text, ''lock:3ae5c75ad43dad1c:''))
    loop
      execute format(''drop function %s'', one);
    end loop;
  end if;
  if true then
    if (select claim is not null from fencedlock."model_boundary_f9bdbace_fence") then
      lock table only fencedlock."model_boundary_f9bdbace_fence" in exclusive mode;
      -- A failed cursor releases its lock on the fence, and keeps its rows.
      if exists (
        select from pg_locks l join pg_locks x using (virtualtransaction)
         where l.relation = ''fencedlock."model_boundary_f9bdbace_let_in"''::regclass and l.mode = ''RowExclusiveLock'' and l.database = (select oid from pg_database where datname = current_database())
           and l.pid is distinct from pg_backend_pid() and x.locktype = ''transactionid'' and x.mode = ''ExclusiveLock'' and x.granted) then
        raise lock_not_available using message = ''a transaction that wrote under the last epoch is open'';
      end if;
      update fencedlock."model_boundary_f9bdbace_fence" set claim = null;
      perform setval(''fencedlock."model_boundary_f9bdbace_claim"''::regclass, 0, false);
    end if;
    -- The table or a sequence may be new. Neither epochs nor tickets may start lower than before.
    if pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_epoch"''::regclass) is null then
      perform setval(''fencedlock."model_boundary_f9bdbace_epoch"''::regclass, greatest((select max(epoch) from fencedlock."model_boundary_f9bdbace_keys"), (select epoch from fencedlock."model_boundary_f9bdbace_fence"), pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_floor"''::regclass)));
    end if;
    if not exists (select from fencedlock."model_boundary_f9bdbace_keys") or pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_floor"''::regclass) is null then
      if pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_epoch"''::regclass) < pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_floor"''::regclass) then
        perform setval(''fencedlock."model_boundary_f9bdbace_epoch"''::regclass, pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_floor"''::regclass));
      end if;
      perform setval(''fencedlock."model_boundary_f9bdbace_floor"''::regclass, pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_epoch"''::regclass));
    end if;
  elsif to_regclass(''fencedlock."model_boundary_f9bdbace_keys"'') is not null then
    lock table only fencedlock."model_boundary_f9bdbace_keys" in access exclusive mode;
    -- Waits for the rows of failed cursors, which have released their lock on the table.
    delete from fencedlock."model_boundary_f9bdbace_keys";
    update fencedlock."model_boundary_f9bdbace_fence" set epoch = greatest(epoch, pg_sequence_last_value(''fencedlock."model_boundary_f9bdbace_epoch"''::regclass));
    drop table if exists fencedlock."model_boundary_f9bdbace_keys", fencedlock."model_boundary_f9bdbace_extended", fencedlock."model_boundary_f9bdbace_ended";
    drop function if exists fencedlock."model_boundary_f9bdbace_sweep";
  end if;
  perform set_config(''lock_timeout'', caller_timeout, true);
end
';
$script$;
    execute replace(replace(replace(replace(script, 'model_boundary_f9bdbace', base), 'lock:3ae5c75ad43dad1c:', prefix), 'NAMESPACE/model-boundary', boundary), 'NAMESPACE/LOCK', of_lock);
    execute format('update fencedlock.%I set generation = $1, guard = ''migration''', base || '_fence') using -version;
  end if;

  for one in select role from unnest(workers) role where not has_function_privilege(role, format('fencedlock.%I', prefix || 'take_key')::regproc, 'EXECUTE') loop
    execute format('grant execute on function %s to %s', (select string_agg(format('fencedlock.%I', prefix || name), ', ') from unnest(array['ticket', 'take_key', 'extend_key', 'begin_hold', 'end_hold']) name), one);
  end loop;
end $migration$;
