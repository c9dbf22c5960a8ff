-- The guard of WriteBoundary team-aee2f75/stock-db, mode Enforce, by fencedlock 0.1.2.
-- Apply it as the owner of the tables: psql URL -f FILE. That role needs CREATE on the database, or on schema fencedlock if it exists.
-- The script is a single statement, so it is applied atomically.

do $whole$
-- One statement, so that any client stops at the first error.
declare said text; more text; wanted text;
begin execute $script$

-- A subscriber stops at the first change of a published table that it lacks.
do $do$
declare published record;
begin
  if current_setting('server_version_num')::int < 150000 then
    select * into published from (-- The first publication that includes every table of the guard's schema, and whether one of the guard's tables does not exist yet.
select p.pubname::text as publication,
  not array['stock_db_38973b06_fence', 'stock_db_38973b06_seen', 'stock_db_38973b06_canary_fence', 'stock_db_38973b06_canary_seen', 'stock_db_38973b06_canary_thing'] <@ array(select relname::text from pg_class where relnamespace = to_regnamespace('fencedlock')) as adds_tables
from pg_publication p
where p.puballtables or false
order by 1
limit 1
) p;
  else
    select * into published from (-- The first publication that includes every table of the guard's schema, and whether one of the guard's tables does not exist yet.
select p.pubname::text as publication,
  not array['stock_db_38973b06_fence', 'stock_db_38973b06_seen', 'stock_db_38973b06_canary_fence', 'stock_db_38973b06_canary_seen', 'stock_db_38973b06_canary_thing'] <@ array(select relname::text from pg_class where relnamespace = to_regnamespace('fencedlock')) as adds_tables
from pg_publication p
where p.puballtables or p.oid in (select pnpubid from pg_publication_namespace where pnnspid = to_regnamespace('fencedlock'))
order by 1
limit 1
) p;
  end if;
  if published.adds_tables then
    raise object_not_in_prerequisite_state using message = replace('the declared guard is not installed until spec.acceptSideEffects lists PublishedTables: publication "{publication}" includes the guard''s tables, which stops each subscriber that lacks them. Create them on the subscribers, or publish only your own tables', '{publication}', published.publication),
      hint = 'Nothing was changed. After you have edited the WriteBoundary, print this script again.';
  end if;
end $do$;

-- The schema of everything that fencedlock installs.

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

-- Find the declared tables with their partitions and children. Those that already have this guard are neither locked nor changed.
do $do$
declare tables oid[]; outdated oid[]; undeclared oid[];
  is_unchanged boolean := false or array(select encode(sha256(convert_to(prosrc, 'UTF8')), 'hex') from pg_proc
                                               where oid in (to_regproc('fencedlock."stock_db_38973b06_guard"'), to_regproc('fencedlock."stock_db_38973b06_judge"')) order by proname) = array['7373e368e309c1d1a74162dc077ff12c8c8aafb6fdd71eb791b94b0144fa493b', '74320c073e3742e834d8903052821d074b248e6340b4b6d11038124ae7f69e24']
    and (null::text is null or exists (select from pg_proc where oid = to_regprocedure(null::text || '()') and proconfig is null
                                                 and encode(sha256(convert_to(prosrc, 'UTF8')), 'hex') = '77386b69b4321f44ac96b604280e784f48337909dae1aabd055c29db6e8d6bc7'));
begin
  select coalesce(array_agg(oid), '{}'), coalesce(array_agg(oid) filter (where (
      is_unchanged and trigger_enabled = 'A' and trigger_type = 62 and calls_guard and is_as_declared
      and case when needs_key_check then is_key_check_intact else not has_key_check end) is not true), '{}')
    into tables, outdated from (-- The declared tables with their partitions, children and guard triggers. It takes no lock on them.
with recursive entry as (
  select * from unnest(array['public'::text]::text[], array['stock'::text]::text[], array[false]::bool[], array[null::text]::text[]) with ordinality as e(schema, name, is_wildcard, key_column, ordinal)
), declared as (
  select c.oid, e.ordinal
  from entry e join pg_namespace n on n.nspname = e.schema join pg_class c on c.relnamespace = n.oid and c.relname = e.name
  where not e.is_wildcard
  union all
  -- Partitions and children follow their parent. An extension's tables belong to another role.
  select c.oid, e.ordinal
  from entry e join pg_namespace n on n.nspname = e.schema join pg_class c on c.relnamespace = n.oid
  where true = any(array[false]::bool[]) and e.is_wildcard and n.nspname <> 'fencedlock' and c.relkind in ('r', 'p')
    and (e.schema, c.relname::text) not in (select * from unnest(array[]::text[], array[]::text[]))
    and not exists (select from pg_inherits i where i.inhrelid = c.oid)
    and not exists (select from pg_depend d where d.classid = 'pg_class'::regclass and d.objid = c.oid and d.deptype = 'e')
), guarded as (
  select oid, ordinal, true as is_root from declared
  union
  select i.inhrelid, g.ordinal, false from guarded g join pg_inherits i on i.inhparent = g.oid
)
select distinct on (g.oid) g.oid,
  n.nspname::text as schema,
  quote_ident(n.nspname) || '.' || quote_ident(c.relname) as name,
  g.ordinal,
  g.oid in (select oid from declared) as is_root,
  e.is_wildcard as is_by_wildcard,
  c.relkind::text as kind,
  e.key_column,
  k.is_usable as has_usable_key_column,
  -- Row triggers are on the tables that store rows, so they fire whichever table a statement names.
  k.is_usable and c.relkind = 'r' as needs_key_check,
  t.oid as trigger_oid,
  t.tgenabled::text as trigger_enabled,
  t.tgtype as trigger_type,
  t.tgattr = '' and f.proname = 'stock_db_38973b06_guard' and fn.nspname = 'fencedlock' as calls_guard,
  t.tgnargs > 0 as is_shared,
  -- pg_get_expr fails on a condition that refers to a column.
  case when null::text is null then t.tgqual is null
    when strpos(t.tgqual::text, '{VAR ') = 0 then pg_get_expr(t.tgqual, 0) = (
      select oid::regprocedure::text from pg_proc where pronamespace = fn.oid and proname = 'stock_db_38973b06_condition' and pronargs = 0) end
    and t.tgargs = coalesce(convert_to(null::text, getdatabaseencoding()) || decode('00', 'hex'), '')
      || coalesce(convert_to(e.key_column, getdatabaseencoding()) || decode('00', 'hex'), '') as is_as_declared,
  coalesce(kt.tgenabled <> 'D', false) as has_key_check,
  coalesce(kt.tgenabled = 'A' and kt.tgtype = 29 and kt.tgattr = '' and kf.proname = 'stock_db_38973b06_check_key' and kf.pronamespace = fn.oid
    and kt.tgargs = convert_to(e.key_column, getdatabaseencoding()) || decode('00', 'hex')
    and case when strpos(kt.tgqual::text, '{VAR ') = 0 then pg_get_expr(kt.tgqual, 0) = '(current_setting(''fencedlock.claim''::text, true) <> ''''::text)' end, false) as is_key_check_intact,
  -- Guards of shared tables have arguments, and do not conflict with each other.
  array(
    select o.tgname::text
    from pg_trigger o join pg_proc op on op.oid = o.tgfoid join pg_namespace os on os.oid = op.pronamespace
    where o.tgrelid = g.oid and os.nspname = 'fencedlock' and op.proname <> 'stock_db_38973b06_guard' and not o.tgisinternal and o.tgtype & 1 = 0
      and (o.tgnargs = 0 or null::text is null and o.tgenabled <> 'D')
    order by 1
  ) as other_guards
from guarded g
join entry e on e.ordinal = g.ordinal
join pg_class c on c.oid = g.oid
join pg_namespace n on n.oid = c.relnamespace
cross join lateral (
  select e.key_column is not null and exists (
    select from pg_attribute a join pg_type y on y.oid = a.atttypid
    where a.attrelid = g.oid and a.attname = e.key_column and a.attnum > 0
      and coalesce(nullif(y.typbasetype, 0), y.oid) = any('{int2, int4, int8, uuid, text, varchar}'::regtype[]))
) k(is_usable)
left join pg_trigger t on t.tgrelid = g.oid and t.tgname = 'fencedlock_stock_db_38973b06' and not t.tgisinternal
  and t.tgargs <> 'Released'::bytea || decode('00', 'hex')
left join pg_proc f on f.oid = t.tgfoid
left join pg_namespace fn on fn.oid = f.pronamespace
left join pg_trigger kt on kt.tgrelid = g.oid and kt.tgname = 'fencedlock_stock_db_38973b06_key'
left join pg_proc kf on kf.oid = kt.tgfoid
order by g.oid, e.is_wildcard, g.is_root desc, g.ordinal
) g where kind <> 'f';
  -- A table that was renamed keeps its guard until the declaration is corrected.
  if not exists (-- The declared tables that do not exist, and the wildcards whose schema does not.
select distinct format('%I.%I', schema, name) from unnest(array['public'::text]::text[], array['stock'::text]::text[], array[false]::bool[]) e(schema, name, is_wildcard)
where case when is_wildcard then to_regnamespace(quote_ident(schema)) is null else to_regclass(format('%I.%I', schema, name)) is null end
) then
    undeclared := array(-- The tables that still have this guard as a shared table, although the declaration no longer includes them.
select tgrelid as oid from pg_trigger
where tgname = 'fencedlock_stock_db_38973b06' and tgenabled <> 'D' and (tgnargs > 0 or null::text is not null) and tgrelid <> all(tables)
);
  end if;
  perform set_config('fencedlock.tables', tables::text, true), set_config('fencedlock.outdated', (outdated || undeclared)::text, true);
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

create table if not exists fencedlock."stock_db_38973b06_fence" (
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
create sequence if not exists fencedlock."stock_db_38973b06_epoch" minvalue 0 maxvalue 9007199254740991 start 0 no cycle;
create sequence if not exists fencedlock."stock_db_38973b06_claim" minvalue -9223372036854775808 start 0 no cycle;
create sequence if not exists fencedlock."stock_db_38973b06_let_in";  -- never used: for the lock that reading it takes
create sequence if not exists fencedlock."stock_db_38973b06_refused" no cycle;  -- survives the rollback of what was refused
create sequence if not exists fencedlock."stock_db_38973b06_last" minvalue 0 start 0 no cycle;  -- whose write that was: role, server process, whether it claimed
create sequence if not exists fencedlock."stock_db_38973b06_floor" minvalue 0 start 0 no cycle;  -- for locks outside Kubernetes: what their owners' numbers are added to
create sequence if not exists fencedlock."stock_db_38973b06_refused_takes" no cycle;  -- takes that were refused since the last one that was not
-- Hashes of role names: the last login that wrote, and the entries of writerRoles and exemptRoles that the operator has seen in use.
create sequence if not exists fencedlock."stock_db_38973b06_last_login" minvalue -9223372036854775808;
create sequence if not exists fencedlock."stock_db_38973b06_writer_seen" minvalue -9223372036854775808;
create sequence if not exists fencedlock."stock_db_38973b06_exempt_seen" minvalue -9223372036854775808;
create sequence if not exists fencedlock."stock_db_38973b06_last_claim";  -- when a writer role last used a valid claim, in seconds since 1970
create sequence if not exists fencedlock."stock_db_38973b06_opened";  -- no value: closed; 1: writes without a claim, or from above the fence, pass; 2: those that passed are awaited
create sequence if not exists fencedlock."stock_db_38973b06_terminated";  -- the sessions that takes have terminated since the operator last reported them
create sequence if not exists fencedlock."stock_db_38973b06_home";  -- identifies the database in which the operator last examined this guard
create table if not exists fencedlock."stock_db_38973b06_seen" (role text not null, application text not null, claim text, at timestamptz not null);
do $do$
begin
  -- Even an INSERT that adds nothing would lock out activations until the installation commits.
  if not exists (select from fencedlock."stock_db_38973b06_fence") then
    insert into fencedlock."stock_db_38973b06_fence" (boundary, lock) values ('team-aee2f75/stock-db', 'team-aee2f75/stock') on conflict (only_row) do nothing;
  end if;
end $do$;


create or replace function fencedlock."stock_db_38973b06_guard"() returns trigger
  language plpgsql security definer set search_path = pg_catalog, pg_temp as '
declare claims text := current_setting(''fencedlock.claim'', true);
begin
  -- Until the operator has seen a writer role, record the login that writes. Nested, because each transaction compiles the conditions that it reaches.
  if pg_sequence_last_value(''fencedlock."stock_db_38973b06_writer_seen"''::regclass) is null then
    if session_user <> ''looker_aee2f75'' and pg_sequence_last_value(''fencedlock."stock_db_38973b06_last_login"''::regclass) is distinct from hashnameextended(session_user, 0) then
      perform setval(''fencedlock."stock_db_38973b06_last_login"''::regclass, hashnameextended(session_user, 0));
    end if;
  end if;
  -- Record the last second in which a writer role used a valid claim. A sequence makes no writer wait.
  if pg_sequence_last_value(''fencedlock."stock_db_38973b06_last_claim"''::regclass) is distinct from floor(date_part(''epoch'', clock_timestamp()))::bigint then
    if session_user <> ''looker_aee2f75'' and (select count(*) = 1 and bool_and(hashtextextended(c, 0) = pg_sequence_last_value(''fencedlock."stock_db_38973b06_claim"''::regclass)) from unnest(string_to_array(claims, chr(10))) c where starts_with(c, ''team-aee2f75/stock='')) and (pg_has_role(coalesce(nullif(current_setting(''role''), ''none'')::name, session_user), to_regrole(''"app_aee2f75"''), ''USAGE'')) and not (select rolsuper from pg_roles where rolname = coalesce(nullif(current_setting(''role''), ''none'')::name, session_user)) then
      perform setval(''fencedlock."stock_db_38973b06_last_claim"''::regclass, floor(date_part(''epoch'', clock_timestamp()))::bigint);
    end if;
  end if;
  -- An opened guard admits writes without a claim. Reading the sequence locks it until the transaction ends, and closing waits for that.
  if starts_with(claims, ''team-aee2f75/stock='') is not true then
    if strpos(coalesce(claims, ''''), chr(10) || ''team-aee2f75/stock='') = 0 and pg_sequence_last_value(''fencedlock."stock_db_38973b06_opened"''::regclass) = 1 then
      return null;
    end if;
  end if;
  lock table only fencedlock."stock_db_38973b06_fence" in row share mode;
  if hashtextextended(claims, 0) = pg_sequence_last_value(''fencedlock."stock_db_38973b06_claim"''::regclass) and coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_let_in"''::regclass), 1) > 0 then
    -- Under a snapshot from before its activation, an owner misses the former owner''s last writes, and its own row in the fence.
    if current_setting(''transaction_isolation'') <> ''read committed'' then
      if not exists (select from fencedlock."stock_db_38973b06_fence" where claim = claims) then
        perform fencedlock."stock_db_38973b06_judge"(claims, tg_relid::regclass::text);
      end if;
    end if;
    return null;
  end if;
  perform fencedlock."stock_db_38973b06_judge"(claims, tg_relid::regclass::text);
  return null;
end
';
create or replace function fencedlock."stock_db_38973b06_judge"(claims text, relation text) returns void
  language plpgsql security definer set search_path = pg_catalog, pg_temp as '
declare
  fence fencedlock."stock_db_38973b06_fence"; mine text; lines bigint;
  now_epoch bigint := coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_epoch"''::regclass), 0);
begin
  select * into fence from fencedlock."stock_db_38973b06_fence";
  -- A line for each lock. Whoever names one twice does not say under which epoch the work was begun.
  select string_agg(c, '', ''), count(*) into mine, lines from unnest(string_to_array(claims, chr(10))) c where starts_with(c, ''team-aee2f75/stock='');
  if lines = 1 and mine = fence.claim and fence.epoch = now_epoch and hashtextextended(mine, 0) = pg_sequence_last_value(''fencedlock."stock_db_38973b06_claim"''::regclass)
     and coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_let_in"''::regclass), 1) > 0 then
    return;
  end if;
  -- No operator moves the fence of an opened guard, so it admits the later owners. Closing waits for the lock on the first sequence, activation for the second.
  if lines = 1 and substring(substr(mine, length(''team-aee2f75/stock='') + 1) from ''^([1-9][0-9]{0,15})@.'')::bigint
       between greatest(now_epoch, fence.epoch) + 1 and 9007199254740991 then
    if pg_sequence_last_value(''fencedlock."stock_db_38973b06_opened"''::regclass) = 1 and coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_let_in"''::regclass), 1) > 0 then
      return;
    end if;
  end if;
  if lines = 1 and starts_with(mine, ''team-aee2f75/stock='' || now_epoch || ''@'') and fence.epoch <> now_epoch then
    raise exception using errcode = ''40001'',
      message = ''fencedlock: this transaction began before its own epoch was activated'',
      hint = ''Begin it again.'';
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
  if session_user <> ''looker_aee2f75'' and not (coalesce(current_setting(''fencedlock.probe'', true), '''') = ''on'' and exists (select from pg_proc p where p.pronamespace = ''fencedlock''::regnamespace
       and right(p.proname, 9) = ''_activate'' and has_function_privilege(session_user, p.oid, ''execute''))) then
    -- Not nextval, after which a crash or a failover adds up to 32. Simultaneous refusals may count as one.
    perform setval(''fencedlock."stock_db_38973b06_refused"''::regclass, coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_refused"''::regclass), 0) + 1);
    -- Who it was, where no rollback takes it back: the role, the server''s process, whether there was a claim.
    perform setval(''fencedlock."stock_db_38973b06_last"''::regclass, quote_ident(session_user)::regrole::oid::bigint * 2147483648 + pg_backend_pid() * 2 + (lines > 0)::int);
  end if;
  if mine is null then
    raise exception using errcode = ''FL001'',
      message = format(''fencedlock: only the owner of lock %s may write to %s, and this write by role %I carries no claim for it'', ''team-aee2f75/stock'', relation, coalesce(nullif(current_setting(''role''), ''none'')::name, session_user)),
      hint = format(''Acquire the lock with fencedlock run or a fencedlock library. %sFor details, and for a test copy of the database, run: fencedlock explain FL001'',
        case when false and (pg_has_role(coalesce(nullif(current_setting(''role''), ''none'')::name, session_user), to_regrole(''"app_aee2f75"''), ''USAGE'')) is not true then format(''If this role needs no lock, add it to sharedWith in WriteBoundary %s. '', ''team-aee2f75/stock-db'') end);
  end if;
  if lines > 1 then
    raise exception using errcode = ''FL002'',
      message = format(''fencedlock: this write to %s claims lock %s %s times: %s'', relation, ''team-aee2f75/stock'', lines, mine),
      hint = ''Claim each lock once, with the epoch that this work was begun under. For details, run: fencedlock explain FL002'';
  end if;
  raise exception using errcode = ''FL002'',
    message = format(''fencedlock: %s does not own the lock; %s is fenced at epoch %s'', mine, relation, now_epoch),
    hint = ''Another owner took over. Stop this work, acquire the lock again and begin anew under the new epoch. For details, run: fencedlock explain FL002'';
end
';
create or replace function fencedlock."stock_db_38973b06_activate"(next bigint, holder text) returns text
  language plpgsql security definer set search_path = pg_catalog, pg_temp as '
declare fence fencedlock."stock_db_38973b06_fence"; reached bigint; mine text; due timestamptz;
begin
  if current_setting(''transaction_isolation'') <> ''read committed'' then
    raise exception ''fencedlock: activate at READ COMMITTED'';
  end if;
  if next is null or next < 1 then
    raise exception ''fencedlock: an epoch is at least 1'';
  end if;
  mine := case when holder <> '''' then ''team-aee2f75/stock='' || next || ''@'' || holder end;
  -- Where it is there already, nobody has to be waited for: not the rightful owner''s own open transaction either.
  select * into fence from fencedlock."stock_db_38973b06_fence";
  if fence.epoch = next and fence.claim is not distinct from mine and pg_sequence_last_value(''fencedlock."stock_db_38973b06_epoch"''::regclass) = next
     and pg_sequence_last_value(''fencedlock."stock_db_38973b06_claim"''::regclass) is not distinct from hashtextextended(mine, 0) then
    return ''unchanged'';
  end if;
  lock table only fencedlock."stock_db_38973b06_fence" in exclusive mode;
  select * into fence from fencedlock."stock_db_38973b06_fence";
  reached := greatest(fence.epoch, coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_epoch"''::regclass), 0));
  if fence.epoch = next and reached = next and fence.claim is not distinct from mine
     and pg_sequence_last_value(''fencedlock."stock_db_38973b06_claim"''::regclass) is not distinct from hashtextextended(mine, 0) then
    return ''unchanged'';
  end if;
  -- A sequence that is ahead of its row is what an activation left that did not commit: that epoch is nobody else''s.
  if next < reached or (next = fence.epoch and fence.claim is distinct from mine) then
    return ''superseded'';
  end if;
  -- Whoever was let in before, and has written, and lost its lock on the fence with a cursor that failed.
  due := clock_timestamp() + nullif(current_setting(''lock_timeout'')::interval, ''0'');
  while exists (
    select from pg_locks l join pg_locks x using (virtualtransaction)
     where l.relation = ''fencedlock."stock_db_38973b06_let_in"''::regclass and l.database = (select oid from pg_database where datname = current_database())
       and l.mode = ''RowExclusiveLock''
       and l.pid is distinct from pg_backend_pid() and x.locktype = ''transactionid'' and x.mode = ''ExclusiveLock'' and x.granted) loop
    if clock_timestamp() > due then
      raise exception using errcode = ''55P03'', message = ''fencedlock: a transaction that wrote under an earlier epoch is open'';
    end if;
    perform pg_sleep(0.005);
  end loop;
  update fencedlock."stock_db_38973b06_fence" set epoch = next, claim = mine, activated_at = clock_timestamp();
  perform setval(''fencedlock."stock_db_38973b06_claim"''::regclass, coalesce(hashtextextended(mine, 0), 0), mine is not null);
  perform setval(''fencedlock."stock_db_38973b06_epoch"''::regclass, next);
  return ''activated'';
end
';
revoke all on function fencedlock."stock_db_38973b06_guard"(), fencedlock."stock_db_38973b06_judge"(text, text), fencedlock."stock_db_38973b06_activate"(bigint, text) from public;
drop function if exists fencedlock."stock_db_38973b06_take"(bigint, bigint, text);
create function fencedlock."stock_db_38973b06_take"(old_floor bigint, token bigint, holder text) returns text
  language plpgsql security definer set search_path = pg_catalog, pg_temp as '
-- Lock ''team-aee2f75/stock''
-- Called by fencedlock.take, as of dd134b40.
declare
  fence fencedlock."stock_db_38973b06_fence"; reached bigint; now_floor bigint; blocker int; ended boolean := false; why text; said text; way_out text;
  next bigint; mine text; before text := current_setting(''lock_timeout'');
  -- Whoever calls may have less time than the former owners were given.
  due timestamptz := clock_timestamp() + least(interval ''10000 ms'', nullif(current_setting(''statement_timeout'')::interval, ''0'') / 2);
  terminated int[] := ''{}'';
begin
  if current_setting(''transaction_isolation'') <> ''read committed'' then
    raise exception using errcode = ''25001'', message = ''fencedlock: take the fence in a transaction of its own, at READ COMMITTED'';
  end if;
  if coalesce(token, 0) not between 1 and 9007199254740991 or coalesce(old_floor, -1) not between 0 and 4503599627370496
     or coalesce(holder, '''') = '''' or octet_length(holder) > 512 or holder ~ ''[[:cntrl:]]'' then
    if token > 9007199254740991 then
      -- Not nextval, after which a crash or a failover adds up to 32. Simultaneous refusals may count as one.
      perform setval(''fencedlock."stock_db_38973b06_refused_takes"''::regclass, coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_refused_takes"''::regclass), 0) + 1);
    end if;
    raise exception using errcode = ''FL003'', message = ''fencedlock: this is no owner''''s: the floor is what fencedlock.floor says, the token at least 1, and the ''
      ''holder has 1 to 512 bytes without control characters'';
  end if;
  next := old_floor + token;
  mine := ''team-aee2f75/stock='' || next || ''@'' || holder;
  perform set_config(''synchronous_commit'', ''on'', true), set_config(''lock_timeout'', ''1s'', true);
  loop
    select * into fence from fencedlock."stock_db_38973b06_fence";
    reached := greatest(fence.epoch, coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_epoch"''::regclass), 0));
    now_floor := coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_floor"''::regclass), 0);
    -- Where it is there already, nobody is waited for.
    if fence.epoch = next and reached = next and fence.claim = mine and pg_sequence_last_value(''fencedlock."stock_db_38973b06_claim"''::regclass) = hashtextextended(mine, 0) then
      if current_setting(''synchronous_standby_names'') <> '''' then
        -- It may be visible and not on the standby: only a COMMIT that has written something waits for that.
        perform lo_unlink(lo_create(0));
      end if;
      exit;
    end if;
    -- Before it waits: a former owner must not hold up the present one.
    if old_floor < now_floor then
      why := ''FL004'';
      said := format(''the floor of lock %s is %s, and this token was got under %s'', ''team-aee2f75/stock'', now_floor, old_floor);
      way_out := ''Give the lock back, read the floor, and acquire the lock again.'';
    elsif next < reached or next = fence.epoch and fence.claim is distinct from mine then
      why := ''FL002'';
      said := format(''%s does not own the lock; it is fenced at epoch %s'', mine, reached);
      way_out := ''Another owner took over: give the lock back and begin anew. If nobody gets in, the lock service has lost its numbers: run fencedlock recover.'';
      -- Not nextval, after which a crash or a failover adds up to 32. Simultaneous refusals may count as one.
      perform setval(''fencedlock."stock_db_38973b06_refused_takes"''::regclass, coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_refused_takes"''::regclass), 0) + 1);
    -- One absurd number would lock every later owner out. 2^40 above the last one, because ZooKeeper''s rise by 2^32 with each leader; 2^48 for the first.
    elsif next > least(9007199254740991, greatest(reached, now_floor) + case when reached > old_floor then 1099511627776 else 281474976710656 end) then
      why := ''FL003'';
      said := format(''epoch %s is implausibly far above the fence, which is at %s'', next, reached);
      way_out := ''If the number is right, run fencedlock recover.'';
      -- Not nextval, after which a crash or a failover adds up to 32. Simultaneous refusals may count as one.
      perform setval(''fencedlock."stock_db_38973b06_refused_takes"''::regclass, coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_refused_takes"''::regclass), 0) + 1);
    end if;
    if why is not null then
      exit when false;
      raise exception using errcode = why, message = ''fencedlock: '' || said, hint = way_out;
    end if;
    begin
      lock table only fencedlock."stock_db_38973b06_fence" in exclusive mode;
      -- From here on nobody else moves it.
      now_floor := coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_floor"''::regclass), 0);
      if old_floor >= now_floor and fencedlock."stock_db_38973b06_activate"(next, holder) <> ''superseded'' then
        if old_floor > now_floor then
          perform setval(''fencedlock."stock_db_38973b06_floor"''::regclass, old_floor);
        end if;
        perform setval(''fencedlock."stock_db_38973b06_refused_takes"''::regclass, 1, false);
        exit;
      end if;
    exception when lock_not_available then
      -- A later owner took the fence during the wait. It must not be terminated: the next pass refuses this call.
      continue when next < pg_sequence_last_value(''fencedlock."stock_db_38973b06_epoch"''::regclass);
      -- Mode Observe neither terminates nor fails a worker.
      exit when false and clock_timestamp() > due;
      if not false and next = pg_sequence_last_value(''fencedlock."stock_db_38973b06_epoch"''::regclass) and pg_sequence_last_value(''fencedlock."stock_db_38973b06_claim"''::regclass) is distinct from hashtextextended(mine, 0) then
      -- Not nextval, after which a crash or a failover adds up to 32. Simultaneous refusals may count as one.
      perform setval(''fencedlock."stock_db_38973b06_refused_takes"''::regclass, coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_refused_takes"''::regclass), 0) + 1);
        raise exception using errcode = ''FL002'', message = format(''fencedlock: %s does not own the lock; another holder is taking epoch %s'', mine, next),
          hint = ''Release the lock and acquire it again.'';
      end if;
      if clock_timestamp() > due and ended then
        raise exception using errcode = ''55P03'', message = ''fencedlock: a transaction that may be a former owner''''s is open and cannot be ended'',
          hint = format(''Check pg_prepared_xacts, pg_stat_activity for a COMMIT that waits for a standby (SyncRep), and pg_locks for a lock on %s.'', ''fencedlock."stock_db_38973b06_let_in"''::regclass);
      end if;
      if clock_timestamp() > due then
        -- ROW SHARE: it passed the guard. EXCLUSIVE: it took the fence and has not committed.
        -- After a rollback to a savepoint, only the lock on let_in is left. It is no evidence for a transaction that has read other sequences too.
        for blocker in
          select distinct l.pid from pg_locks l left join pg_stat_activity a on a.pid = l.pid
           where l.locktype = ''relation'' and l.granted and l.pid <> pg_backend_pid() and coalesce(a.wait_event, '''') <> ''SyncRep''
             and l.database = (select oid from pg_database where datname = current_database())
             and (l.relation = ''fencedlock."stock_db_38973b06_fence"''::regclass and l.mode in (''RowShareLock'', ''ExclusiveLock'') or l.relation = ''fencedlock."stock_db_38973b06_let_in"''::regclass and l.mode = ''RowExclusiveLock'' and (
               select bool_or(x.locktype = ''transactionid'') and bool_or(x.relation in (''fencedlock."stock_db_38973b06_home"''::regclass, ''pg_sequences''::regclass)) is not true
                 from pg_locks x where x.virtualtransaction = l.virtualtransaction))
        loop
          begin
          -- A session may need a moment to end, and is then found again.
          if pg_terminate_backend(blocker) and blocker <> all(terminated) then
            terminated := terminated || blocker;
            raise log ''fencedlock: a takeover of lock % terminated process %, which had an open transaction under an earlier claim'', ''team-aee2f75/stock'', blocker;
            perform setval(''fencedlock."stock_db_38973b06_terminated"''::regclass, coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_terminated"''::regclass), 0) + 1);
          end if;
          exception when insufficient_privilege then
            raise exception using errcode = ''55P03'', message = format(''fencedlock: the transaction of process %s is open, and this guard''''s owner may not end it'', blocker),
              hint = ''Grant pg_signal_backend to the role that installed the guard, and let no application be a superuser.'';
          end;
        end loop;
        ended := true;
      end if;
    end;
  end loop;
  perform set_config(''lock_timeout'', before, true);
  return mine;
end
';
revoke all on function fencedlock."stock_db_38973b06_take"(bigint, bigint, text) from public;
-- Disabled triggers of an earlier keyColumn still refer to this function, so it is emptied instead of dropped.
do $do$
begin
  if to_regproc('fencedlock."stock_db_38973b06_check_key"') is not null then
    create or replace function fencedlock."stock_db_38973b06_check_key"() returns trigger language plpgsql as 'begin return null; end';
  end if;
end $do$;
-- Triggers for an earlier sharedWith may still refer to this function, so it is emptied instead of dropped.
do $do$
begin
  if to_regproc('fencedlock."stock_db_38973b06_condition"') is not null then
    create or replace function fencedlock."stock_db_38973b06_condition"() returns boolean language plpgsql as 'begin return true; end';
    grant execute on function fencedlock."stock_db_38973b06_condition"() to public;
  end if;
end $do$;
do  E'
begin
  -- Every boundary in this database uses the same two. Whoever made them first may be somebody else.
  if pg_has_role((select proowner from pg_proc where oid = to_regprocedure(''fencedlock.take(text, bigint, bigint, text)'')), ''USAGE'') is false then
    return;
  end if;
  create or replace function fencedlock.floor(of_lock text) returns bigint language plpgsql set search_path = pg_catalog, pg_temp as $floor$
declare one text; its bigint; highest bigint;
begin
  for one in select p.proname from pg_proc p join pg_namespace n on n.oid = p.pronamespace
              where n.nspname = ''fencedlock'' and starts_with(p.prosrc, E''\\n-- Lock '' || quote_literal(of_lock) || E''\\n'')
                and has_function_privilege(p.oid, ''EXECUTE'') order by 1 loop
    execute format(''select last_value from fencedlock.%I'', regexp_replace(one, ''take$'', ''floor'')) into its;
    highest := greatest(highest, its);
  end loop;
  if highest is null then
    raise exception using errcode = ''FL003'', message = format(''fencedlock: role %s can take the fence of lock %s nowhere in this database'', current_user, of_lock),
      hint = ''Look at the name, at spec.postgres.writerRoles of the WriteBoundary, and at its condition GuardInstalled.'';
  end if;
  return highest;
end $floor$;
  create or replace function fencedlock.take(of_lock text, old_floor bigint, token bigint, holder text) returns text
    language plpgsql set search_path = pg_catalog, pg_temp as $take$
declare one text; claim text;
begin
  for one in select p.proname from pg_proc p join pg_namespace n on n.oid = p.pronamespace
              where n.nspname = ''fencedlock'' and starts_with(p.prosrc, E''\\n-- Lock '' || quote_literal(of_lock) || E''\\n'')
                and has_function_privilege(p.oid, ''EXECUTE'') order by 1 loop
    execute format(''select fencedlock.%I($1, $2, $3)'', one) into claim using old_floor, token, holder;
  end loop;
  if claim is null then
    raise exception using errcode = ''FL003'', message = format(''fencedlock: role %s can take the fence of lock %s nowhere in this database'', current_user, of_lock),
      hint = ''Look at the name, at spec.postgres.writerRoles of the WriteBoundary, and at its condition GuardInstalled.'';
  end if;
  return claim;
end $take$;
  grant execute on function fencedlock.floor(text), fencedlock.take(text, bigint, bigint, text) to public;
end
';
do 'begin if not exists (select from pg_namespace n, aclexplode(n.nspacl) a, pg_roles r where n.nspname = ''fencedlock'' and a.privilege_type = ''USAGE'' and a.grantee = r.oid and r.rolname::text = ''app_aee2f75'') then grant usage on schema fencedlock to "app_aee2f75"; end if; end';
grant execute on function fencedlock."stock_db_38973b06_take"(bigint, bigint, text) to "app_aee2f75";
grant select on sequence fencedlock."stock_db_38973b06_floor" to "app_aee2f75";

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

create table if not exists fencedlock."stock_db_38973b06_canary_fence" (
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
create sequence if not exists fencedlock."stock_db_38973b06_canary_epoch" minvalue 0 maxvalue 9007199254740991 start 0 no cycle;
create sequence if not exists fencedlock."stock_db_38973b06_canary_claim" minvalue -9223372036854775808 start 0 no cycle;
create sequence if not exists fencedlock."stock_db_38973b06_canary_let_in";  -- never used: for the lock that reading it takes
create sequence if not exists fencedlock."stock_db_38973b06_canary_refused" no cycle;  -- survives the rollback of what was refused
create sequence if not exists fencedlock."stock_db_38973b06_canary_last" minvalue 0 start 0 no cycle;  -- whose write that was: role, server process, whether it claimed
create sequence if not exists fencedlock."stock_db_38973b06_canary_floor" minvalue 0 start 0 no cycle;  -- for locks outside Kubernetes: what their owners' numbers are added to
create sequence if not exists fencedlock."stock_db_38973b06_canary_refused_takes" no cycle;  -- takes that were refused since the last one that was not
-- Hashes of role names: the last login that wrote, and the entries of writerRoles and exemptRoles that the operator has seen in use.
create sequence if not exists fencedlock."stock_db_38973b06_canary_last_login" minvalue -9223372036854775808;
create sequence if not exists fencedlock."stock_db_38973b06_canary_writer_seen" minvalue -9223372036854775808;
create sequence if not exists fencedlock."stock_db_38973b06_canary_exempt_seen" minvalue -9223372036854775808;
create sequence if not exists fencedlock."stock_db_38973b06_canary_last_claim";  -- when a writer role last used a valid claim, in seconds since 1970
create sequence if not exists fencedlock."stock_db_38973b06_canary_opened";  -- no value: closed; 1: writes without a claim, or from above the fence, pass; 2: those that passed are awaited
create sequence if not exists fencedlock."stock_db_38973b06_canary_terminated";  -- the sessions that takes have terminated since the operator last reported them
create sequence if not exists fencedlock."stock_db_38973b06_canary_home";  -- identifies the database in which the operator last examined this guard
create table if not exists fencedlock."stock_db_38973b06_canary_seen" (role text not null, application text not null, claim text, at timestamptz not null);
do $do$
begin
  -- Even an INSERT that adds nothing would lock out activations until the installation commits.
  if not exists (select from fencedlock."stock_db_38973b06_canary_fence") then
    insert into fencedlock."stock_db_38973b06_canary_fence" (boundary, lock) values ('team-aee2f75/stock-db', 'fencedlock.dev/canary/stock_db_38973b06') on conflict (only_row) do nothing;
  end if;
end $do$;

create or replace function fencedlock."stock_db_38973b06_canary_guard"() returns trigger
  language plpgsql security definer set search_path = pg_catalog, pg_temp as '
declare claims text := current_setting(''fencedlock.claim'', true);
begin
  -- Until the operator has seen a writer role, record the login that writes. Nested, because each transaction compiles the conditions that it reaches.
  if pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_writer_seen"''::regclass) is null then
    if session_user <> ''looker_aee2f75'' and pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_last_login"''::regclass) is distinct from hashnameextended(session_user, 0) then
      perform setval(''fencedlock."stock_db_38973b06_canary_last_login"''::regclass, hashnameextended(session_user, 0));
    end if;
  end if;
  -- Record the last second in which a writer role used a valid claim. A sequence makes no writer wait.
  if pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_last_claim"''::regclass) is distinct from floor(date_part(''epoch'', clock_timestamp()))::bigint then
    if session_user <> ''looker_aee2f75'' and (select count(*) = 1 and bool_and(hashtextextended(c, 0) = pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_claim"''::regclass)) from unnest(string_to_array(claims, chr(10))) c where starts_with(c, ''fencedlock.dev/canary/stock_db_38973b06='')) and (pg_has_role(coalesce(nullif(current_setting(''role''), ''none'')::name, session_user), to_regrole(''"app_aee2f75"''), ''USAGE'')) and not (select rolsuper from pg_roles where rolname = coalesce(nullif(current_setting(''role''), ''none'')::name, session_user)) then
      perform setval(''fencedlock."stock_db_38973b06_canary_last_claim"''::regclass, floor(date_part(''epoch'', clock_timestamp()))::bigint);
    end if;
  end if;
  -- An opened guard admits writes without a claim. Reading the sequence locks it until the transaction ends, and closing waits for that.
  if starts_with(claims, ''fencedlock.dev/canary/stock_db_38973b06='') is not true then
    if strpos(coalesce(claims, ''''), chr(10) || ''fencedlock.dev/canary/stock_db_38973b06='') = 0 and pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_opened"''::regclass) = 1 then
      return null;
    end if;
  end if;
  lock table only fencedlock."stock_db_38973b06_canary_fence" in row share mode;
  if hashtextextended(claims, 0) = pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_claim"''::regclass) and coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_let_in"''::regclass), 1) > 0 then
    -- Under a snapshot from before its activation, an owner misses the former owner''s last writes, and its own row in the fence.
    if current_setting(''transaction_isolation'') <> ''read committed'' then
      if not exists (select from fencedlock."stock_db_38973b06_canary_fence" where claim = claims) then
        perform fencedlock."stock_db_38973b06_canary_judge"(claims, tg_relid::regclass::text);
      end if;
    end if;
    return null;
  end if;
  perform fencedlock."stock_db_38973b06_canary_judge"(claims, tg_relid::regclass::text);
  return null;
end
';
create or replace function fencedlock."stock_db_38973b06_canary_judge"(claims text, relation text) returns void
  language plpgsql security definer set search_path = pg_catalog, pg_temp as '
declare
  fence fencedlock."stock_db_38973b06_canary_fence"; mine text; lines bigint;
  now_epoch bigint := coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_epoch"''::regclass), 0);
begin
  select * into fence from fencedlock."stock_db_38973b06_canary_fence";
  -- A line for each lock. Whoever names one twice does not say under which epoch the work was begun.
  select string_agg(c, '', ''), count(*) into mine, lines from unnest(string_to_array(claims, chr(10))) c where starts_with(c, ''fencedlock.dev/canary/stock_db_38973b06='');
  if lines = 1 and mine = fence.claim and fence.epoch = now_epoch and hashtextextended(mine, 0) = pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_claim"''::regclass)
     and coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_let_in"''::regclass), 1) > 0 then
    return;
  end if;
  -- No operator moves the fence of an opened guard, so it admits the later owners. Closing waits for the lock on the first sequence, activation for the second.
  if lines = 1 and substring(substr(mine, length(''fencedlock.dev/canary/stock_db_38973b06='') + 1) from ''^([1-9][0-9]{0,15})@.'')::bigint
       between greatest(now_epoch, fence.epoch) + 1 and 9007199254740991 then
    if pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_opened"''::regclass) = 1 and coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_let_in"''::regclass), 1) > 0 then
      return;
    end if;
  end if;
  if lines = 1 and starts_with(mine, ''fencedlock.dev/canary/stock_db_38973b06='' || now_epoch || ''@'') and fence.epoch <> now_epoch then
    raise exception using errcode = ''40001'',
      message = ''fencedlock: this transaction began before its own epoch was activated'',
      hint = ''Begin it again.'';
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
  if session_user <> ''looker_aee2f75'' and not (coalesce(current_setting(''fencedlock.probe'', true), '''') = ''on'' and exists (select from pg_proc p where p.pronamespace = ''fencedlock''::regnamespace
       and right(p.proname, 9) = ''_activate'' and has_function_privilege(session_user, p.oid, ''execute''))) then
    -- Not nextval, after which a crash or a failover adds up to 32. Simultaneous refusals may count as one.
    perform setval(''fencedlock."stock_db_38973b06_canary_refused"''::regclass, coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_refused"''::regclass), 0) + 1);
    -- Who it was, where no rollback takes it back: the role, the server''s process, whether there was a claim.
    perform setval(''fencedlock."stock_db_38973b06_canary_last"''::regclass, quote_ident(session_user)::regrole::oid::bigint * 2147483648 + pg_backend_pid() * 2 + (lines > 0)::int);
  end if;
  if mine is null then
    raise exception using errcode = ''FL001'',
      message = format(''fencedlock: only the owner of lock %s may write to %s, and this write by role %I carries no claim for it'', ''fencedlock.dev/canary/stock_db_38973b06'', relation, coalesce(nullif(current_setting(''role''), ''none'')::name, session_user)),
      hint = format(''Acquire the lock with fencedlock run or a fencedlock library. %sFor details, and for a test copy of the database, run: fencedlock explain FL001'',
        case when false and (pg_has_role(coalesce(nullif(current_setting(''role''), ''none'')::name, session_user), to_regrole(''"app_aee2f75"''), ''USAGE'')) is not true then format(''If this role needs no lock, add it to sharedWith in WriteBoundary %s. '', ''team-aee2f75/stock-db'') end);
  end if;
  if lines > 1 then
    raise exception using errcode = ''FL002'',
      message = format(''fencedlock: this write to %s claims lock %s %s times: %s'', relation, ''fencedlock.dev/canary/stock_db_38973b06'', lines, mine),
      hint = ''Claim each lock once, with the epoch that this work was begun under. For details, run: fencedlock explain FL002'';
  end if;
  raise exception using errcode = ''FL002'',
    message = format(''fencedlock: %s does not own the lock; %s is fenced at epoch %s'', mine, relation, now_epoch),
    hint = ''Another owner took over. Stop this work, acquire the lock again and begin anew under the new epoch. For details, run: fencedlock explain FL002'';
end
';
create or replace function fencedlock."stock_db_38973b06_canary_activate"(next bigint, holder text) returns text
  language plpgsql security definer set search_path = pg_catalog, pg_temp as '
declare fence fencedlock."stock_db_38973b06_canary_fence"; reached bigint; mine text; due timestamptz;
begin
  if current_setting(''transaction_isolation'') <> ''read committed'' then
    raise exception ''fencedlock: activate at READ COMMITTED'';
  end if;
  if next is null or next < 1 then
    raise exception ''fencedlock: an epoch is at least 1'';
  end if;
  mine := case when holder <> '''' then ''fencedlock.dev/canary/stock_db_38973b06='' || next || ''@'' || holder end;
  -- Where it is there already, nobody has to be waited for: not the rightful owner''s own open transaction either.
  select * into fence from fencedlock."stock_db_38973b06_canary_fence";
  if fence.epoch = next and fence.claim is not distinct from mine and pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_epoch"''::regclass) = next
     and pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_claim"''::regclass) is not distinct from hashtextextended(mine, 0) then
    return ''unchanged'';
  end if;
  lock table only fencedlock."stock_db_38973b06_canary_fence" in exclusive mode;
  select * into fence from fencedlock."stock_db_38973b06_canary_fence";
  reached := greatest(fence.epoch, coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_epoch"''::regclass), 0));
  if fence.epoch = next and reached = next and fence.claim is not distinct from mine
     and pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_claim"''::regclass) is not distinct from hashtextextended(mine, 0) then
    return ''unchanged'';
  end if;
  -- A sequence that is ahead of its row is what an activation left that did not commit: that epoch is nobody else''s.
  if next < reached or (next = fence.epoch and fence.claim is distinct from mine) then
    return ''superseded'';
  end if;
  -- Whoever was let in before, and has written, and lost its lock on the fence with a cursor that failed.
  due := clock_timestamp() + nullif(current_setting(''lock_timeout'')::interval, ''0'');
  while exists (
    select from pg_locks l join pg_locks x using (virtualtransaction)
     where l.relation = ''fencedlock."stock_db_38973b06_canary_let_in"''::regclass and l.database = (select oid from pg_database where datname = current_database())
       and l.mode = ''RowExclusiveLock''
       and l.pid is distinct from pg_backend_pid() and x.locktype = ''transactionid'' and x.mode = ''ExclusiveLock'' and x.granted) loop
    if clock_timestamp() > due then
      raise exception using errcode = ''55P03'', message = ''fencedlock: a transaction that wrote under an earlier epoch is open'';
    end if;
    perform pg_sleep(0.005);
  end loop;
  update fencedlock."stock_db_38973b06_canary_fence" set epoch = next, claim = mine, activated_at = clock_timestamp();
  perform setval(''fencedlock."stock_db_38973b06_canary_claim"''::regclass, coalesce(hashtextextended(mine, 0), 0), mine is not null);
  perform setval(''fencedlock."stock_db_38973b06_canary_epoch"''::regclass, next);
  return ''activated'';
end
';
revoke all on function fencedlock."stock_db_38973b06_canary_guard"(), fencedlock."stock_db_38973b06_canary_judge"(text, text), fencedlock."stock_db_38973b06_canary_activate"(bigint, text) from public;
drop function if exists fencedlock."stock_db_38973b06_canary_take"(bigint, bigint, text);
create function fencedlock."stock_db_38973b06_canary_take"(old_floor bigint, token bigint, holder text) returns text
  language plpgsql security definer set search_path = pg_catalog, pg_temp as '
-- Lock ''fencedlock.dev/canary/stock_db_38973b06''
-- Called by fencedlock.take, as of dd134b40.
declare
  fence fencedlock."stock_db_38973b06_canary_fence"; reached bigint; now_floor bigint; blocker int; ended boolean := false; why text; said text; way_out text;
  next bigint; mine text; before text := current_setting(''lock_timeout'');
  -- Whoever calls may have less time than the former owners were given.
  due timestamptz := clock_timestamp() + least(interval ''10000 ms'', nullif(current_setting(''statement_timeout'')::interval, ''0'') / 2);
  terminated int[] := ''{}'';
begin
  if current_setting(''transaction_isolation'') <> ''read committed'' then
    raise exception using errcode = ''25001'', message = ''fencedlock: take the fence in a transaction of its own, at READ COMMITTED'';
  end if;
  if coalesce(token, 0) not between 1 and 9007199254740991 or coalesce(old_floor, -1) not between 0 and 4503599627370496
     or coalesce(holder, '''') = '''' or octet_length(holder) > 512 or holder ~ ''[[:cntrl:]]'' then
    if token > 9007199254740991 then
      -- Not nextval, after which a crash or a failover adds up to 32. Simultaneous refusals may count as one.
      perform setval(''fencedlock."stock_db_38973b06_canary_refused_takes"''::regclass, coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_refused_takes"''::regclass), 0) + 1);
    end if;
    raise exception using errcode = ''FL003'', message = ''fencedlock: this is no owner''''s: the floor is what fencedlock.floor says, the token at least 1, and the ''
      ''holder has 1 to 512 bytes without control characters'';
  end if;
  next := old_floor + token;
  mine := ''fencedlock.dev/canary/stock_db_38973b06='' || next || ''@'' || holder;
  perform set_config(''synchronous_commit'', ''on'', true), set_config(''lock_timeout'', ''1s'', true);
  loop
    select * into fence from fencedlock."stock_db_38973b06_canary_fence";
    reached := greatest(fence.epoch, coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_epoch"''::regclass), 0));
    now_floor := coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_floor"''::regclass), 0);
    -- Where it is there already, nobody is waited for.
    if fence.epoch = next and reached = next and fence.claim = mine and pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_claim"''::regclass) = hashtextextended(mine, 0) then
      if current_setting(''synchronous_standby_names'') <> '''' then
        -- It may be visible and not on the standby: only a COMMIT that has written something waits for that.
        perform lo_unlink(lo_create(0));
      end if;
      exit;
    end if;
    -- Before it waits: a former owner must not hold up the present one.
    if old_floor < now_floor then
      why := ''FL004'';
      said := format(''the floor of lock %s is %s, and this token was got under %s'', ''fencedlock.dev/canary/stock_db_38973b06'', now_floor, old_floor);
      way_out := ''Give the lock back, read the floor, and acquire the lock again.'';
    elsif next < reached or next = fence.epoch and fence.claim is distinct from mine then
      why := ''FL002'';
      said := format(''%s does not own the lock; it is fenced at epoch %s'', mine, reached);
      way_out := ''Another owner took over: give the lock back and begin anew. If nobody gets in, the lock service has lost its numbers: run fencedlock recover.'';
      -- Not nextval, after which a crash or a failover adds up to 32. Simultaneous refusals may count as one.
      perform setval(''fencedlock."stock_db_38973b06_canary_refused_takes"''::regclass, coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_refused_takes"''::regclass), 0) + 1);
    -- One absurd number would lock every later owner out. 2^40 above the last one, because ZooKeeper''s rise by 2^32 with each leader; 2^48 for the first.
    elsif next > least(9007199254740991, greatest(reached, now_floor) + case when reached > old_floor then 1099511627776 else 281474976710656 end) then
      why := ''FL003'';
      said := format(''epoch %s is implausibly far above the fence, which is at %s'', next, reached);
      way_out := ''If the number is right, run fencedlock recover.'';
      -- Not nextval, after which a crash or a failover adds up to 32. Simultaneous refusals may count as one.
      perform setval(''fencedlock."stock_db_38973b06_canary_refused_takes"''::regclass, coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_refused_takes"''::regclass), 0) + 1);
    end if;
    if why is not null then
      exit when false;
      raise exception using errcode = why, message = ''fencedlock: '' || said, hint = way_out;
    end if;
    begin
      lock table only fencedlock."stock_db_38973b06_canary_fence" in exclusive mode;
      -- From here on nobody else moves it.
      now_floor := coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_floor"''::regclass), 0);
      if old_floor >= now_floor and fencedlock."stock_db_38973b06_canary_activate"(next, holder) <> ''superseded'' then
        if old_floor > now_floor then
          perform setval(''fencedlock."stock_db_38973b06_canary_floor"''::regclass, old_floor);
        end if;
        perform setval(''fencedlock."stock_db_38973b06_canary_refused_takes"''::regclass, 1, false);
        exit;
      end if;
    exception when lock_not_available then
      -- A later owner took the fence during the wait. It must not be terminated: the next pass refuses this call.
      continue when next < pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_epoch"''::regclass);
      -- Mode Observe neither terminates nor fails a worker.
      exit when false and clock_timestamp() > due;
      if not false and next = pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_epoch"''::regclass) and pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_claim"''::regclass) is distinct from hashtextextended(mine, 0) then
      -- Not nextval, after which a crash or a failover adds up to 32. Simultaneous refusals may count as one.
      perform setval(''fencedlock."stock_db_38973b06_canary_refused_takes"''::regclass, coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_refused_takes"''::regclass), 0) + 1);
        raise exception using errcode = ''FL002'', message = format(''fencedlock: %s does not own the lock; another holder is taking epoch %s'', mine, next),
          hint = ''Release the lock and acquire it again.'';
      end if;
      if clock_timestamp() > due and ended then
        raise exception using errcode = ''55P03'', message = ''fencedlock: a transaction that may be a former owner''''s is open and cannot be ended'',
          hint = format(''Check pg_prepared_xacts, pg_stat_activity for a COMMIT that waits for a standby (SyncRep), and pg_locks for a lock on %s.'', ''fencedlock."stock_db_38973b06_canary_let_in"''::regclass);
      end if;
      if clock_timestamp() > due then
        -- ROW SHARE: it passed the guard. EXCLUSIVE: it took the fence and has not committed.
        -- After a rollback to a savepoint, only the lock on let_in is left. It is no evidence for a transaction that has read other sequences too.
        for blocker in
          select distinct l.pid from pg_locks l left join pg_stat_activity a on a.pid = l.pid
           where l.locktype = ''relation'' and l.granted and l.pid <> pg_backend_pid() and coalesce(a.wait_event, '''') <> ''SyncRep''
             and l.database = (select oid from pg_database where datname = current_database())
             and (l.relation = ''fencedlock."stock_db_38973b06_canary_fence"''::regclass and l.mode in (''RowShareLock'', ''ExclusiveLock'') or l.relation = ''fencedlock."stock_db_38973b06_canary_let_in"''::regclass and l.mode = ''RowExclusiveLock'' and (
               select bool_or(x.locktype = ''transactionid'') and bool_or(x.relation in (''fencedlock."stock_db_38973b06_canary_home"''::regclass, ''pg_sequences''::regclass)) is not true
                 from pg_locks x where x.virtualtransaction = l.virtualtransaction))
        loop
          begin
          -- A session may need a moment to end, and is then found again.
          if pg_terminate_backend(blocker) and blocker <> all(terminated) then
            terminated := terminated || blocker;
            raise log ''fencedlock: a takeover of lock % terminated process %, which had an open transaction under an earlier claim'', ''fencedlock.dev/canary/stock_db_38973b06'', blocker;
            perform setval(''fencedlock."stock_db_38973b06_canary_terminated"''::regclass, coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_terminated"''::regclass), 0) + 1);
          end if;
          exception when insufficient_privilege then
            raise exception using errcode = ''55P03'', message = format(''fencedlock: the transaction of process %s is open, and this guard''''s owner may not end it'', blocker),
              hint = ''Grant pg_signal_backend to the role that installed the guard, and let no application be a superuser.'';
          end;
        end loop;
        ended := true;
      end if;
    end;
  end loop;
  perform set_config(''lock_timeout'', before, true);
  return mine;
end
';
revoke all on function fencedlock."stock_db_38973b06_canary_take"(bigint, bigint, text) from public;
-- Disabled triggers of an earlier keyColumn still refer to this function, so it is emptied instead of dropped.
do $do$
begin
  if to_regproc('fencedlock."stock_db_38973b06_canary_check_key"') is not null then
    create or replace function fencedlock."stock_db_38973b06_canary_check_key"() returns trigger language plpgsql as 'begin return null; end';
  end if;
end $do$;
-- Triggers for an earlier sharedWith may still refer to this function, so it is emptied instead of dropped.
do $do$
begin
  if to_regproc('fencedlock."stock_db_38973b06_canary_condition"') is not null then
    create or replace function fencedlock."stock_db_38973b06_canary_condition"() returns boolean language plpgsql as 'begin return true; end';
    grant execute on function fencedlock."stock_db_38973b06_canary_condition"() to public;
  end if;
end $do$;
do  E'
begin
  -- Every boundary in this database uses the same two. Whoever made them first may be somebody else.
  if pg_has_role((select proowner from pg_proc where oid = to_regprocedure(''fencedlock.take(text, bigint, bigint, text)'')), ''USAGE'') is false then
    return;
  end if;
  create or replace function fencedlock.floor(of_lock text) returns bigint language plpgsql set search_path = pg_catalog, pg_temp as $floor$
declare one text; its bigint; highest bigint;
begin
  for one in select p.proname from pg_proc p join pg_namespace n on n.oid = p.pronamespace
              where n.nspname = ''fencedlock'' and starts_with(p.prosrc, E''\\n-- Lock '' || quote_literal(of_lock) || E''\\n'')
                and has_function_privilege(p.oid, ''EXECUTE'') order by 1 loop
    execute format(''select last_value from fencedlock.%I'', regexp_replace(one, ''take$'', ''floor'')) into its;
    highest := greatest(highest, its);
  end loop;
  if highest is null then
    raise exception using errcode = ''FL003'', message = format(''fencedlock: role %s can take the fence of lock %s nowhere in this database'', current_user, of_lock),
      hint = ''Look at the name, at spec.postgres.writerRoles of the WriteBoundary, and at its condition GuardInstalled.'';
  end if;
  return highest;
end $floor$;
  create or replace function fencedlock.take(of_lock text, old_floor bigint, token bigint, holder text) returns text
    language plpgsql set search_path = pg_catalog, pg_temp as $take$
declare one text; claim text;
begin
  for one in select p.proname from pg_proc p join pg_namespace n on n.oid = p.pronamespace
              where n.nspname = ''fencedlock'' and starts_with(p.prosrc, E''\\n-- Lock '' || quote_literal(of_lock) || E''\\n'')
                and has_function_privilege(p.oid, ''EXECUTE'') order by 1 loop
    execute format(''select fencedlock.%I($1, $2, $3)'', one) into claim using old_floor, token, holder;
  end loop;
  if claim is null then
    raise exception using errcode = ''FL003'', message = format(''fencedlock: role %s can take the fence of lock %s nowhere in this database'', current_user, of_lock),
      hint = ''Look at the name, at spec.postgres.writerRoles of the WriteBoundary, and at its condition GuardInstalled.'';
  end if;
  return claim;
end $take$;
  grant execute on function fencedlock.floor(text), fencedlock.take(text, bigint, bigint, text) to public;
end
';
do 'begin if not exists (select from pg_namespace n, aclexplode(n.nspacl) a, pg_roles r where n.nspname = ''fencedlock'' and a.privilege_type = ''USAGE'' and a.grantee = r.oid and r.rolname::text = ''app_aee2f75'') then grant usage on schema fencedlock to "app_aee2f75"; end if; end';
grant execute on function fencedlock."stock_db_38973b06_canary_take"(bigint, bigint, text) to "app_aee2f75";
grant select on sequence fencedlock."stock_db_38973b06_canary_floor" to "app_aee2f75";
create table if not exists fencedlock."stock_db_38973b06_canary_thing" (id int primary key, marker text not null);
do '
-- Gives tables the declared triggers. They are enabled ALWAYS, so that session_replication_role does not bypass them.
-- Triggers that are no longer needed are disabled: dropping one would also wait for readers, and block them.
declare one record;
begin
  for one in select r.oid::regclass as name, r.is_declared, r.key_column, r.needs_key_check from (select ''fencedlock."stock_db_38973b06_canary_thing"''::regclass::oid, true, null::text, false) r(oid, is_declared, key_column, needs_key_check) loop
    if one.is_declared then
      execute format(''create or replace trigger %I before insert or update or delete or truncate on %s for each statement %s execute function %s(%s)'',
        ''fencedlock_stock_db_38973b06_canary'', one.name, ''when ('' || null::text || ''())'', ''fencedlock."stock_db_38973b06_canary_guard"'', concat_ws('', '', quote_literal(null::text), quote_literal(one.key_column)));
    else
      -- The argument distinguishes it from a trigger that a user disabled, and the condition keeps it off after ENABLE TRIGGER ALL.
      execute format(''create or replace trigger %I before truncate on %s when (false) execute function %s(%L)'', ''fencedlock_stock_db_38973b06_canary'', one.name, ''fencedlock."stock_db_38973b06_canary_guard"'', ''Released'');
    end if;
    execute format(''alter table %s %s trigger %I'', one.name, case when one.is_declared then ''enable always'' else ''disable'' end, ''fencedlock_stock_db_38973b06_canary'');
    if one.needs_key_check then
      execute format(''create or replace trigger %I after insert or update or delete on %s for each row when (%s) execute function %s(%L)'',
        ''fencedlock_stock_db_38973b06_canary_key'', one.name, ''(current_setting(''''fencedlock.claim''''::text, true) <> ''''''''::text)'', ''fencedlock."stock_db_38973b06_canary_check_key"'', one.key_column);
    end if;
    if exists (select from pg_trigger where tgrelid = one.name and tgname = ''fencedlock_stock_db_38973b06_canary_key'') then
      execute format(''alter table %s %s trigger %I'', one.name, case when one.needs_key_check then ''enable always'' else ''disable'' end, ''fencedlock_stock_db_38973b06_canary_key'');
    end if;
  end loop;
end
';
create or replace function fencedlock."stock_db_38973b06_canary_reset"() returns void
  language plpgsql security definer set search_path = pg_catalog, pg_temp as '
declare next bigint;
begin
  lock table only fencedlock."stock_db_38973b06_canary_fence" in exclusive mode;
  select greatest(epoch, coalesce(pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_epoch"''::regclass), 0)) + 1 into next from fencedlock."stock_db_38973b06_canary_fence";
  if exists (select from fencedlock."stock_db_38973b06_canary_thing") then
    perform fencedlock."stock_db_38973b06_canary_activate"(next, ''reset'');
    perform set_config(''fencedlock.claim'', ''fencedlock.dev/canary/stock_db_38973b06='' || next || ''@reset'', true);
    delete from fencedlock."stock_db_38973b06_canary_thing";
    perform set_config(''fencedlock.claim'', '''', true);
  end if;
  update fencedlock."stock_db_38973b06_canary_fence" set epoch = 0, claim = null;
  perform setval(''fencedlock."stock_db_38973b06_canary_claim"''::regclass, 0, false), setval(''fencedlock."stock_db_38973b06_canary_epoch"''::regclass, 0, false), setval(''fencedlock."stock_db_38973b06_canary_floor"''::regclass, 0, false);
end
';
revoke all on function fencedlock."stock_db_38973b06_canary_reset"() from public;

do '
-- Moves between one fence and a fence per key. Claims of the previous kind become invalid, and epochs continue.
declare one regprocedure; caller_timeout text := current_setting(''lock_timeout'');
begin
  -- The writers of the locked tables are waiting.
  perform set_config(''lock_timeout'', ''50ms'', true);
  if to_regclass(''fencedlock."stock_db_38973b06_canary_keys"'') is not null then
    for one in
      select oid from pg_proc where pronamespace = ''fencedlock''::regnamespace and starts_with(proname::text, ''lock:'') and strpos(prosrc, ''fencedlock."stock_db_38973b06_canary_keys"'') > 0
         and not (false and starts_with(proname::text, ''lock:78761bb0ec51d07d:''))
    loop
      execute format(''drop function %s'', one);
    end loop;
  end if;
  if false then
    if (select claim is not null from fencedlock."stock_db_38973b06_canary_fence") then
      lock table only fencedlock."stock_db_38973b06_canary_fence" in exclusive mode;
      -- A failed cursor releases its lock on the fence, and keeps its rows.
      if exists (
        select from pg_locks l join pg_locks x using (virtualtransaction)
         where l.relation = ''fencedlock."stock_db_38973b06_canary_let_in"''::regclass and l.mode = ''RowExclusiveLock'' and l.database = (select oid from pg_database where datname = current_database())
           and l.pid is distinct from pg_backend_pid() and x.locktype = ''transactionid'' and x.mode = ''ExclusiveLock'' and x.granted) then
        raise lock_not_available using message = ''a transaction that wrote under the last epoch is open'';
      end if;
      update fencedlock."stock_db_38973b06_canary_fence" set claim = null;
      perform setval(''fencedlock."stock_db_38973b06_canary_claim"''::regclass, 0, false);
    end if;
    -- The table or a sequence may be new. Neither epochs nor tickets may start lower than before.
    if pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_epoch"''::regclass) is null then
      perform setval(''fencedlock."stock_db_38973b06_canary_epoch"''::regclass, greatest((select max(epoch) from fencedlock."stock_db_38973b06_canary_keys"), (select epoch from fencedlock."stock_db_38973b06_canary_fence"), pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_floor"''::regclass)));
    end if;
    if not exists (select from fencedlock."stock_db_38973b06_canary_keys") or pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_floor"''::regclass) is null then
      if pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_epoch"''::regclass) < pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_floor"''::regclass) then
        perform setval(''fencedlock."stock_db_38973b06_canary_epoch"''::regclass, pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_floor"''::regclass));
      end if;
      perform setval(''fencedlock."stock_db_38973b06_canary_floor"''::regclass, pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_epoch"''::regclass));
    end if;
  elsif to_regclass(''fencedlock."stock_db_38973b06_canary_keys"'') is not null then
    lock table only fencedlock."stock_db_38973b06_canary_keys" in access exclusive mode;
    -- Waits for the rows of failed cursors, which have released their lock on the table.
    delete from fencedlock."stock_db_38973b06_canary_keys";
    update fencedlock."stock_db_38973b06_canary_fence" set epoch = greatest(epoch, pg_sequence_last_value(''fencedlock."stock_db_38973b06_canary_epoch"''::regclass));
    drop table if exists fencedlock."stock_db_38973b06_canary_keys", fencedlock."stock_db_38973b06_canary_extended";
    drop function if exists fencedlock."stock_db_38973b06_canary_sweep";
  end if;
  perform set_config(''lock_timeout'', caller_timeout, true);
end
';
do 'begin if not exists (select from pg_namespace n, aclexplode(n.nspacl) a, pg_roles r where n.nspname = ''fencedlock'' and a.privilege_type = ''USAGE'' and a.grantee = r.oid and r.rolname::text = ''app_aee2f75'') then grant usage on schema fencedlock to "app_aee2f75"; end if; end';
grant select, insert, update, delete on fencedlock."stock_db_38973b06_canary_thing" to "app_aee2f75";

-- Privileges that the operator needs to activate, inspect, prove and open the guard.
grant usage on schema fencedlock to "looker_aee2f75";
grant select, update on sequence fencedlock."stock_db_38973b06_last_login", fencedlock."stock_db_38973b06_writer_seen", fencedlock."stock_db_38973b06_exempt_seen" to "looker_aee2f75";
grant select, update on sequence fencedlock."stock_db_38973b06_opened", fencedlock."stock_db_38973b06_home" to "looker_aee2f75";
grant update (declared) on fencedlock."stock_db_38973b06_fence" to "looker_aee2f75";
grant select on fencedlock."stock_db_38973b06_fence", fencedlock."stock_db_38973b06_seen" to "looker_aee2f75";
grant select on sequence fencedlock."stock_db_38973b06_epoch", fencedlock."stock_db_38973b06_claim", fencedlock."stock_db_38973b06_refused", fencedlock."stock_db_38973b06_last", fencedlock."stock_db_38973b06_floor", fencedlock."stock_db_38973b06_refused_takes", fencedlock."stock_db_38973b06_last_claim" to "looker_aee2f75";
grant execute on function fencedlock."stock_db_38973b06_activate"(bigint, text) to "looker_aee2f75";
grant select, update on sequence fencedlock."stock_db_38973b06_terminated" to "looker_aee2f75";
grant update on sequence fencedlock."stock_db_38973b06_floor", fencedlock."stock_db_38973b06_refused_takes" to "looker_aee2f75";
grant select on fencedlock."stock_db_38973b06_canary_fence", fencedlock."stock_db_38973b06_canary_seen" to "looker_aee2f75";
grant select on sequence fencedlock."stock_db_38973b06_canary_epoch", fencedlock."stock_db_38973b06_canary_claim", fencedlock."stock_db_38973b06_canary_refused", fencedlock."stock_db_38973b06_canary_last", fencedlock."stock_db_38973b06_canary_floor", fencedlock."stock_db_38973b06_canary_refused_takes", fencedlock."stock_db_38973b06_canary_last_claim" to "looker_aee2f75";
grant execute on function fencedlock."stock_db_38973b06_canary_activate"(bigint, text) to "looker_aee2f75";
grant select, update on sequence fencedlock."stock_db_38973b06_canary_terminated" to "looker_aee2f75";
grant update on sequence fencedlock."stock_db_38973b06_canary_floor", fencedlock."stock_db_38973b06_canary_refused_takes" to "looker_aee2f75";
grant execute on function fencedlock."stock_db_38973b06_canary_reset"() to "looker_aee2f75";
grant select, insert, update, delete on fencedlock."stock_db_38973b06_canary_thing" to "looker_aee2f75";

-- The owners of the tables can go on dumping the database.
do '
declare one text; tables oid[] := current_setting(''fencedlock.tables'')::oid[];
begin
  for one in
    with owner as (
      select o.oid, o.rolname from pg_class c join pg_roles o on o.oid = c.relowner where c.oid = any(tables)
      -- No table may exist yet, and then no installation follows its creation.
      union select o.oid, o.rolname from pg_roles o
       where false and (o.rolname::text = any(array[''app_aee2f75''::text]::text[]) or o.oid = (select datdba from pg_database where datname = current_database()))),
    -- Found by name, because the schema may hold thousands of guards.
    relation as (
      select c.oid, c.relname, c.relkind
        from unnest(''{stock_db_38973b06_fence,stock_db_38973b06_epoch,stock_db_38973b06_claim,stock_db_38973b06_let_in,stock_db_38973b06_refused,stock_db_38973b06_last,stock_db_38973b06_seen,stock_db_38973b06_floor,stock_db_38973b06_refused_takes,stock_db_38973b06_claim_seen,stock_db_38973b06_last_claim,stock_db_38973b06_keys,stock_db_38973b06_extended,stock_db_38973b06_opened,stock_db_38973b06_home,stock_db_38973b06_terminated,stock_db_38973b06_last_login,stock_db_38973b06_writer_seen,stock_db_38973b06_exempt_seen,stock_db_38973b06_thing,stock_db_38973b06_guard,stock_db_38973b06_judge,stock_db_38973b06_activate,stock_db_38973b06_take,stock_db_38973b06_sweep,stock_db_38973b06_check_key,stock_db_38973b06_condition,stock_db_38973b06_reset,observed_stock_db_38973b06_0_pair,observed_stock_db_38973b06_0_count,observed_stock_db_38973b06_0_time,observed_stock_db_38973b06_1_pair,observed_stock_db_38973b06_1_count,observed_stock_db_38973b06_1_time,observed_stock_db_38973b06_2_pair,observed_stock_db_38973b06_2_count,observed_stock_db_38973b06_2_time,observed_stock_db_38973b06_3_pair,observed_stock_db_38973b06_3_count,observed_stock_db_38973b06_3_time,observed_stock_db_38973b06_4_pair,observed_stock_db_38973b06_4_count,observed_stock_db_38973b06_4_time,observed_stock_db_38973b06_5_pair,observed_stock_db_38973b06_5_count,observed_stock_db_38973b06_5_time,observed_stock_db_38973b06_6_pair,observed_stock_db_38973b06_6_count,observed_stock_db_38973b06_6_time,observed_stock_db_38973b06_7_pair,observed_stock_db_38973b06_7_count,observed_stock_db_38973b06_7_time,observed_stock_db_38973b06_8_pair,observed_stock_db_38973b06_8_count,observed_stock_db_38973b06_8_time,observed_stock_db_38973b06_9_pair,observed_stock_db_38973b06_9_count,observed_stock_db_38973b06_9_time,observed_stock_db_38973b06_10_pair,observed_stock_db_38973b06_10_count,observed_stock_db_38973b06_10_time,observed_stock_db_38973b06_11_pair,observed_stock_db_38973b06_11_count,observed_stock_db_38973b06_11_time,observed_stock_db_38973b06_12_pair,observed_stock_db_38973b06_12_count,observed_stock_db_38973b06_12_time,observed_stock_db_38973b06_13_pair,observed_stock_db_38973b06_13_count,observed_stock_db_38973b06_13_time,observed_stock_db_38973b06_14_pair,observed_stock_db_38973b06_14_count,observed_stock_db_38973b06_14_time,observed_stock_db_38973b06_15_pair,observed_stock_db_38973b06_15_count,observed_stock_db_38973b06_15_time,fencedlock_stock_db_38973b06,fencedlock_stock_db_38973b06_key,stock_db_38973b06_canary_fence,stock_db_38973b06_canary_epoch,stock_db_38973b06_canary_claim,stock_db_38973b06_canary_let_in,stock_db_38973b06_canary_refused,stock_db_38973b06_canary_last,stock_db_38973b06_canary_seen,stock_db_38973b06_canary_floor,stock_db_38973b06_canary_refused_takes,stock_db_38973b06_canary_claim_seen,stock_db_38973b06_canary_last_claim,stock_db_38973b06_canary_keys,stock_db_38973b06_canary_extended,stock_db_38973b06_canary_opened,stock_db_38973b06_canary_home,stock_db_38973b06_canary_terminated,stock_db_38973b06_canary_last_login,stock_db_38973b06_canary_writer_seen,stock_db_38973b06_canary_exempt_seen,stock_db_38973b06_canary_thing,stock_db_38973b06_canary_guard,stock_db_38973b06_canary_judge,stock_db_38973b06_canary_activate,stock_db_38973b06_canary_take,stock_db_38973b06_canary_sweep,stock_db_38973b06_canary_check_key,stock_db_38973b06_canary_condition,stock_db_38973b06_canary_reset,observed_stock_db_38973b06_canary_0_pair,observed_stock_db_38973b06_canary_0_count,observed_stock_db_38973b06_canary_0_time,observed_stock_db_38973b06_canary_1_pair,observed_stock_db_38973b06_canary_1_count,observed_stock_db_38973b06_canary_1_time,observed_stock_db_38973b06_canary_2_pair,observed_stock_db_38973b06_canary_2_count,observed_stock_db_38973b06_canary_2_time,observed_stock_db_38973b06_canary_3_pair,observed_stock_db_38973b06_canary_3_count,observed_stock_db_38973b06_canary_3_time,observed_stock_db_38973b06_canary_4_pair,observed_stock_db_38973b06_canary_4_count,observed_stock_db_38973b06_canary_4_time,observed_stock_db_38973b06_canary_5_pair,observed_stock_db_38973b06_canary_5_count,observed_stock_db_38973b06_canary_5_time,observed_stock_db_38973b06_canary_6_pair,observed_stock_db_38973b06_canary_6_count,observed_stock_db_38973b06_canary_6_time,observed_stock_db_38973b06_canary_7_pair,observed_stock_db_38973b06_canary_7_count,observed_stock_db_38973b06_canary_7_time,observed_stock_db_38973b06_canary_8_pair,observed_stock_db_38973b06_canary_8_count,observed_stock_db_38973b06_canary_8_time,observed_stock_db_38973b06_canary_9_pair,observed_stock_db_38973b06_canary_9_count,observed_stock_db_38973b06_canary_9_time,observed_stock_db_38973b06_canary_10_pair,observed_stock_db_38973b06_canary_10_count,observed_stock_db_38973b06_canary_10_time,observed_stock_db_38973b06_canary_11_pair,observed_stock_db_38973b06_canary_11_count,observed_stock_db_38973b06_canary_11_time,observed_stock_db_38973b06_canary_12_pair,observed_stock_db_38973b06_canary_12_count,observed_stock_db_38973b06_canary_12_time,observed_stock_db_38973b06_canary_13_pair,observed_stock_db_38973b06_canary_13_count,observed_stock_db_38973b06_canary_13_time,observed_stock_db_38973b06_canary_14_pair,observed_stock_db_38973b06_canary_14_count,observed_stock_db_38973b06_canary_14_time,observed_stock_db_38973b06_canary_15_pair,observed_stock_db_38973b06_canary_15_count,observed_stock_db_38973b06_canary_15_time,fencedlock_stock_db_38973b06_canary,fencedlock_stock_db_38973b06_canary_key}''::name[]) o(name)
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
     where p.oid in (to_regproc(''fencedlock."stock_db_38973b06_guard"''), to_regproc(''fencedlock."stock_db_38973b06_check_key"'')) and not has_function_privilege(o.oid, p.oid, ''execute'')
    -- A replaced function keeps its owner, while a new sequence or table belongs to the role that upgrades or reinstalls the guard.
    union
    select format(''grant %s on %s to %s'', case c.relkind when ''S'' then ''select, update'' else ''select, insert, update, delete'' end,
        c.oid::regclass, p.proowner::regrole)
      from pg_proc p cross join relation c
     where p.oid in (to_regproc(''fencedlock.'' || quote_ident(''stock_db_38973b06_'' || ''guard'')), to_regproc(''fencedlock.'' || quote_ident(''stock_db_38973b06_'' || ''canary_guard'')),
         to_regproc(''fencedlock."lock:83631c27e82ecd91:take_key"''), to_regproc(''fencedlock."lock:78761bb0ec51d07d:take_key"''))
       and (c.relkind = ''S'' or c.relname::text in (''stock_db_38973b06_'' || ''keys'', ''stock_db_38973b06_'' || ''extended'', ''stock_db_38973b06_'' || ''canary_keys'', ''stock_db_38973b06_'' || ''canary_extended''))
       and not has_table_privilege(p.proowner, c.oid, ''update'')
  loop
    execute one;
  end loop;
end
';

-- Other owners may have worked since the guard was removed, so the last claim is void until its owner is activated or takes the fence again.
select setval('fencedlock."stock_db_38973b06_claim"'::regclass, 0, false) from fencedlock."stock_db_38973b06_fence" where guard = '';
-- With keys, tickets then start above every earlier one.
select nextval('fencedlock."stock_db_38973b06_epoch"'::regclass) from fencedlock."stock_db_38973b06_fence" where guard = '' and false and pg_sequence_last_value('fencedlock."stock_db_38973b06_epoch"'::regclass) is not null;


-- Where this ends with names, transactions are open that write to the tables: end them, and apply this again.
do '
declare
  tables oid[] := current_setting(''fencedlock.outdated'')::oid[]; one regclass; who text; lock_mode text; budget interval; due timestamptz; has_autovacuum boolean; others text[];
  give_up timestamptz := clock_timestamp() + interval ''75000 ms''; before text := current_setting(''lock_timeout'');
begin
  loop
    begin
      -- Waiting for an autovacuum cancels it. That is in vain while another transaction would block the locks below.
      perform pg_stat_clear_snapshot();
      select bool_or(is_autovacuum), array_agg(virtualtransaction) filter (where not is_autovacuum) into has_autovacuum, others
        from (select l.virtualtransaction, a.pid is not null and a.usesysid is null as is_autovacuum
                from pg_locks l left join pg_stat_activity a on a.pid = l.pid where l.granted and l.pid is distinct from pg_backend_pid() and l.relation = any(tables || ''fencedlock."stock_db_38973b06_fence"''::regclass::oid) and l.database = (select oid from pg_database where datname = current_database()) and l.mode not in (''AccessShareLock'', ''RowShareLock'', ''SIReadLock'')) holder;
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
      lock table only fencedlock."stock_db_38973b06_fence" in row exclusive mode;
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
   where l.granted and l.pid is distinct from pg_backend_pid() and l.relation = any(tables || ''fencedlock."stock_db_38973b06_fence"''::regclass::oid) and l.database = (select oid from pg_database where datname = current_database()) and l.mode not in (''AccessShareLock'', ''RowShareLock'', ''SIReadLock'');
  raise exception using errcode = ''55P03'', message = coalesce(who, ''transactions that have just ended'');
end
';

-- The triggers, also on every partition and child.
do '
-- Gives tables the declared triggers. They are enabled ALWAYS, so that session_replication_role does not bypass them.
-- Triggers that are no longer needed are disabled: dropping one would also wait for readers, and block them.
declare one record;
begin
  for one in select r.oid::regclass as name, r.is_declared, r.key_column, r.needs_key_check from (-- The triggers that some tables need, as rows for attach.plpgsql. It runs once they are locked, because a table that an earlier query
-- did not find may be declared by now. No table is released while a declared one is missing: it may be that table, renamed.
select oid, g.oid is not null, g.key_column, coalesce(g.needs_key_check, false)
from unnest(current_setting(''fencedlock.outdated'')::oid[]) o(oid) left join (-- The declared tables with their partitions, children and guard triggers. It takes no lock on them.
with recursive entry as (
  select * from unnest(array[''public''::text]::text[], array[''stock''::text]::text[], array[false]::bool[], array[null::text]::text[]) with ordinality as e(schema, name, is_wildcard, key_column, ordinal)
), declared as (
  select c.oid, e.ordinal
  from entry e join pg_namespace n on n.nspname = e.schema join pg_class c on c.relnamespace = n.oid and c.relname = e.name
  where not e.is_wildcard
  union all
  -- Partitions and children follow their parent. An extension''s tables belong to another role.
  select c.oid, e.ordinal
  from entry e join pg_namespace n on n.nspname = e.schema join pg_class c on c.relnamespace = n.oid
  where true = any(array[false]::bool[]) and e.is_wildcard and n.nspname <> ''fencedlock'' and c.relkind in (''r'', ''p'')
    and (e.schema, c.relname::text) not in (select * from unnest(array[]::text[], array[]::text[]))
    and not exists (select from pg_inherits i where i.inhrelid = c.oid)
    and not exists (select from pg_depend d where d.classid = ''pg_class''::regclass and d.objid = c.oid and d.deptype = ''e'')
), guarded as (
  select oid, ordinal, true as is_root from declared
  union
  select i.inhrelid, g.ordinal, false from guarded g join pg_inherits i on i.inhparent = g.oid
)
select distinct on (g.oid) g.oid,
  n.nspname::text as schema,
  quote_ident(n.nspname) || ''.'' || quote_ident(c.relname) as name,
  g.ordinal,
  g.oid in (select oid from declared) as is_root,
  e.is_wildcard as is_by_wildcard,
  c.relkind::text as kind,
  e.key_column,
  k.is_usable as has_usable_key_column,
  -- Row triggers are on the tables that store rows, so they fire whichever table a statement names.
  k.is_usable and c.relkind = ''r'' as needs_key_check,
  t.oid as trigger_oid,
  t.tgenabled::text as trigger_enabled,
  t.tgtype as trigger_type,
  t.tgattr = '''' and f.proname = ''stock_db_38973b06_guard'' and fn.nspname = ''fencedlock'' as calls_guard,
  t.tgnargs > 0 as is_shared,
  -- pg_get_expr fails on a condition that refers to a column.
  case when null::text is null then t.tgqual is null
    when strpos(t.tgqual::text, ''{VAR '') = 0 then pg_get_expr(t.tgqual, 0) = (
      select oid::regprocedure::text from pg_proc where pronamespace = fn.oid and proname = ''stock_db_38973b06_condition'' and pronargs = 0) end
    and t.tgargs = coalesce(convert_to(null::text, getdatabaseencoding()) || decode(''00'', ''hex''), '''')
      || coalesce(convert_to(e.key_column, getdatabaseencoding()) || decode(''00'', ''hex''), '''') as is_as_declared,
  coalesce(kt.tgenabled <> ''D'', false) as has_key_check,
  coalesce(kt.tgenabled = ''A'' and kt.tgtype = 29 and kt.tgattr = '''' and kf.proname = ''stock_db_38973b06_check_key'' and kf.pronamespace = fn.oid
    and kt.tgargs = convert_to(e.key_column, getdatabaseencoding()) || decode(''00'', ''hex'')
    and case when strpos(kt.tgqual::text, ''{VAR '') = 0 then pg_get_expr(kt.tgqual, 0) = ''(current_setting(''''fencedlock.claim''''::text, true) <> ''''''''::text)'' end, false) as is_key_check_intact,
  -- Guards of shared tables have arguments, and do not conflict with each other.
  array(
    select o.tgname::text
    from pg_trigger o join pg_proc op on op.oid = o.tgfoid join pg_namespace os on os.oid = op.pronamespace
    where o.tgrelid = g.oid and os.nspname = ''fencedlock'' and op.proname <> ''stock_db_38973b06_guard'' and not o.tgisinternal and o.tgtype & 1 = 0
      and (o.tgnargs = 0 or null::text is null and o.tgenabled <> ''D'')
    order by 1
  ) as other_guards
from guarded g
join entry e on e.ordinal = g.ordinal
join pg_class c on c.oid = g.oid
join pg_namespace n on n.oid = c.relnamespace
cross join lateral (
  select e.key_column is not null and exists (
    select from pg_attribute a join pg_type y on y.oid = a.atttypid
    where a.attrelid = g.oid and a.attname = e.key_column and a.attnum > 0
      and coalesce(nullif(y.typbasetype, 0), y.oid) = any(''{int2, int4, int8, uuid, text, varchar}''::regtype[]))
) k(is_usable)
left join pg_trigger t on t.tgrelid = g.oid and t.tgname = ''fencedlock_stock_db_38973b06'' and not t.tgisinternal
  and t.tgargs <> ''Released''::bytea || decode(''00'', ''hex'')
left join pg_proc f on f.oid = t.tgfoid
left join pg_namespace fn on fn.oid = f.pronamespace
left join pg_trigger kt on kt.tgrelid = g.oid and kt.tgname = ''fencedlock_stock_db_38973b06_key''
left join pg_proc kf on kf.oid = kt.tgfoid
order by g.oid, e.is_wildcard, g.is_root desc, g.ordinal
) g using (oid)
where g.oid is not null or not exists (-- The declared tables that do not exist, and the wildcards whose schema does not.
select distinct format(''%I.%I'', schema, name) from unnest(array[''public''::text]::text[], array[''stock''::text]::text[], array[false]::bool[]) e(schema, name, is_wildcard)
where case when is_wildcard then to_regnamespace(quote_ident(schema)) is null else to_regclass(format(''%I.%I'', schema, name)) is null end
)
) r(oid, is_declared, key_column, needs_key_check) loop
    if one.is_declared then
      execute format(''create or replace trigger %I before insert or update or delete or truncate on %s for each statement %s execute function %s(%s)'',
        ''fencedlock_stock_db_38973b06'', one.name, ''when ('' || null::text || ''())'', ''fencedlock."stock_db_38973b06_guard"'', concat_ws('', '', quote_literal(null::text), quote_literal(one.key_column)));
    else
      -- The argument distinguishes it from a trigger that a user disabled, and the condition keeps it off after ENABLE TRIGGER ALL.
      execute format(''create or replace trigger %I before truncate on %s when (false) execute function %s(%L)'', ''fencedlock_stock_db_38973b06'', one.name, ''fencedlock."stock_db_38973b06_guard"'', ''Released'');
    end if;
    execute format(''alter table %s %s trigger %I'', one.name, case when one.is_declared then ''enable always'' else ''disable'' end, ''fencedlock_stock_db_38973b06'');
    if one.needs_key_check then
      execute format(''create or replace trigger %I after insert or update or delete on %s for each row when (%s) execute function %s(%L)'',
        ''fencedlock_stock_db_38973b06_key'', one.name, ''(current_setting(''''fencedlock.claim''''::text, true) <> ''''''''::text)'', ''fencedlock."stock_db_38973b06_check_key"'', one.key_column);
    end if;
    if exists (select from pg_trigger where tgrelid = one.name and tgname = ''fencedlock_stock_db_38973b06_key'') then
      execute format(''alter table %s %s trigger %I'', one.name, case when one.needs_key_check then ''enable always'' else ''disable'' end, ''fencedlock_stock_db_38973b06_key'');
    end if;
  end loop;
end
';


do '
-- Moves between one fence and a fence per key. Claims of the previous kind become invalid, and epochs continue.
declare one regprocedure; caller_timeout text := current_setting(''lock_timeout'');
begin
  -- The writers of the locked tables are waiting.
  perform set_config(''lock_timeout'', ''50ms'', true);
  if to_regclass(''fencedlock."stock_db_38973b06_keys"'') is not null then
    for one in
      select oid from pg_proc where pronamespace = ''fencedlock''::regnamespace and starts_with(proname::text, ''lock:'') and strpos(prosrc, ''fencedlock."stock_db_38973b06_keys"'') > 0
         and not (false and starts_with(proname::text, ''lock:83631c27e82ecd91:''))
    loop
      execute format(''drop function %s'', one);
    end loop;
  end if;
  if false then
    if (select claim is not null from fencedlock."stock_db_38973b06_fence") then
      lock table only fencedlock."stock_db_38973b06_fence" in exclusive mode;
      -- A failed cursor releases its lock on the fence, and keeps its rows.
      if exists (
        select from pg_locks l join pg_locks x using (virtualtransaction)
         where l.relation = ''fencedlock."stock_db_38973b06_let_in"''::regclass and l.mode = ''RowExclusiveLock'' and l.database = (select oid from pg_database where datname = current_database())
           and l.pid is distinct from pg_backend_pid() and x.locktype = ''transactionid'' and x.mode = ''ExclusiveLock'' and x.granted) then
        raise lock_not_available using message = ''a transaction that wrote under the last epoch is open'';
      end if;
      update fencedlock."stock_db_38973b06_fence" set claim = null;
      perform setval(''fencedlock."stock_db_38973b06_claim"''::regclass, 0, false);
    end if;
    -- The table or a sequence may be new. Neither epochs nor tickets may start lower than before.
    if pg_sequence_last_value(''fencedlock."stock_db_38973b06_epoch"''::regclass) is null then
      perform setval(''fencedlock."stock_db_38973b06_epoch"''::regclass, greatest((select max(epoch) from fencedlock."stock_db_38973b06_keys"), (select epoch from fencedlock."stock_db_38973b06_fence"), pg_sequence_last_value(''fencedlock."stock_db_38973b06_floor"''::regclass)));
    end if;
    if not exists (select from fencedlock."stock_db_38973b06_keys") or pg_sequence_last_value(''fencedlock."stock_db_38973b06_floor"''::regclass) is null then
      if pg_sequence_last_value(''fencedlock."stock_db_38973b06_epoch"''::regclass) < pg_sequence_last_value(''fencedlock."stock_db_38973b06_floor"''::regclass) then
        perform setval(''fencedlock."stock_db_38973b06_epoch"''::regclass, pg_sequence_last_value(''fencedlock."stock_db_38973b06_floor"''::regclass));
      end if;
      perform setval(''fencedlock."stock_db_38973b06_floor"''::regclass, pg_sequence_last_value(''fencedlock."stock_db_38973b06_epoch"''::regclass));
    end if;
  elsif to_regclass(''fencedlock."stock_db_38973b06_keys"'') is not null then
    lock table only fencedlock."stock_db_38973b06_keys" in access exclusive mode;
    -- Waits for the rows of failed cursors, which have released their lock on the table.
    delete from fencedlock."stock_db_38973b06_keys";
    update fencedlock."stock_db_38973b06_fence" set epoch = greatest(epoch, pg_sequence_last_value(''fencedlock."stock_db_38973b06_epoch"''::regclass));
    drop table if exists fencedlock."stock_db_38973b06_keys", fencedlock."stock_db_38973b06_extended";
    drop function if exists fencedlock."stock_db_38973b06_sweep";
  end if;
  perform set_config(''lock_timeout'', caller_timeout, true);
end
';

do $do$
declare absent text; tables oid[] := current_setting('fencedlock.tables');
begin
  for absent in -- The declared tables that do not exist, and the wildcards whose schema does not.
select distinct format('%I.%I', schema, name) from unnest(array['public'::text]::text[], array['stock'::text]::text[], array[false]::bool[]) e(schema, name, is_wildcard)
where case when is_wildcard then to_regnamespace(quote_ident(schema)) is null else to_regclass(format('%I.%I', schema, name)) is null end
 loop
    raise warning 'fencedlock: there is no table %: apply this script again once it exists', absent;
    tables := tables || 0::oid;
  end loop;
  if pg_sequence_last_value('fencedlock."stock_db_38973b06_opened"'::regclass) = 1 then
    raise warning 'fencedlock: this guard was opened, and admits writes without a claim until an operator examines its WriteBoundary';
  end if;
  update fencedlock."stock_db_38973b06_fence" set lock = 'team-aee2f75/stock', generation = 0, guard = 'sha256:aec40d7a4f561edcd973ab0fe32ca654a512580e4e3d8897b54ef6e2cb0377ab', guarded = tables;
end $do$;


$script$;
exception when others then
  get stacked diagnostics said = message_text, more = pg_exception_detail, wanted = pg_exception_hint;
  raise exception using errcode = sqlstate, message = concat_ws(': ', said, nullif(more, '')), hint = coalesce(nullif(wanted, ''),
    'Nothing was changed. Apply this as the owner of the tables and of what is in schema fencedlock.');
end $whole$;
