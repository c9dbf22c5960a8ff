--
-- PostgreSQL database dump
--


-- Dumped from database version 15.18 (Debian 15.18-0+deb12u1)
-- Dumped by pg_dump version 15.18 (Debian 15.18-0+deb12u1)

SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;

--
-- Name: fencedlock; Type: SCHEMA; Schema: -; Owner: owner_aee2f75
--

CREATE SCHEMA fencedlock;


ALTER SCHEMA fencedlock OWNER TO owner_aee2f75;

--
-- Name: import_db_f6ef23c5_activate(bigint, text); Type: FUNCTION; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE FUNCTION fencedlock.import_db_f6ef23c5_activate(next bigint, holder text) RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
declare fence fencedlock."import_db_f6ef23c5_fence"; reached bigint; mine text; due timestamptz;
begin
  if current_setting('transaction_isolation') <> 'read committed' then
    raise exception 'fencedlock: activate at READ COMMITTED';
  end if;
  if next is null or next < 1 then
    raise exception 'fencedlock: an epoch is at least 1';
  end if;
  mine := case when holder <> '' then 'team-aee2f75/import=' || next || '@' || holder end;
  -- Where it is there already, nobody has to be waited for: not the rightful owner's own open transaction either.
  select * into fence from fencedlock."import_db_f6ef23c5_fence";
  if fence.epoch = next and fence.claim is not distinct from mine and pg_sequence_last_value('fencedlock."import_db_f6ef23c5_epoch"'::regclass) = next
     and pg_sequence_last_value('fencedlock."import_db_f6ef23c5_claim"'::regclass) is not distinct from hashtextextended(mine, 0) then
    return 'unchanged';
  end if;
  lock table only fencedlock."import_db_f6ef23c5_fence" in exclusive mode;
  select * into fence from fencedlock."import_db_f6ef23c5_fence";
  reached := greatest(fence.epoch, coalesce(pg_sequence_last_value('fencedlock."import_db_f6ef23c5_epoch"'::regclass), 0));
  if fence.epoch = next and reached = next and fence.claim is not distinct from mine
     and pg_sequence_last_value('fencedlock."import_db_f6ef23c5_claim"'::regclass) is not distinct from hashtextextended(mine, 0) then
    return 'unchanged';
  end if;
  -- A sequence that is ahead of its row is what an activation left that did not commit: that epoch is nobody else's.
  if next < reached or (next = fence.epoch and fence.claim is distinct from mine) then
    return 'superseded';
  end if;
  -- Whoever was let in before, and has written, and lost its lock on the fence with a cursor that failed.
  due := clock_timestamp() + nullif(current_setting('lock_timeout')::interval, '0');
  while exists (
    select from pg_locks l join pg_locks x using (virtualtransaction)
     where l.relation = 'fencedlock."import_db_f6ef23c5_let_in"'::regclass and l.database = (select oid from pg_database where datname = current_database())
       and l.mode = 'RowExclusiveLock'
       and l.pid is distinct from pg_backend_pid() and x.locktype = 'transactionid' and x.mode = 'ExclusiveLock' and x.granted) loop
    if clock_timestamp() > due then
      raise exception using errcode = '55P03', message = 'fencedlock: a transaction that wrote under an earlier epoch is open';
    end if;
    perform pg_sleep(0.005);
  end loop;
  update fencedlock."import_db_f6ef23c5_fence" set epoch = next, claim = mine, activated_at = clock_timestamp();
  perform setval('fencedlock."import_db_f6ef23c5_claim"'::regclass, coalesce(hashtextextended(mine, 0), 0), mine is not null);
  perform setval('fencedlock."import_db_f6ef23c5_epoch"'::regclass, next);
  return 'activated';
end
$$;


ALTER FUNCTION fencedlock.import_db_f6ef23c5_activate(next bigint, holder text) OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_canary_activate(bigint, text); Type: FUNCTION; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE FUNCTION fencedlock.import_db_f6ef23c5_canary_activate(next bigint, holder text) RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
declare fence fencedlock."import_db_f6ef23c5_canary_fence"; reached bigint; mine text; due timestamptz;
begin
  if current_setting('transaction_isolation') <> 'read committed' then
    raise exception 'fencedlock: activate at READ COMMITTED';
  end if;
  if next is null or next < 1 then
    raise exception 'fencedlock: an epoch is at least 1';
  end if;
  mine := case when holder <> '' then 'fencedlock.dev/canary/import_db_f6ef23c5=' || next || '@' || holder end;
  -- Where it is there already, nobody has to be waited for: not the rightful owner's own open transaction either.
  select * into fence from fencedlock."import_db_f6ef23c5_canary_fence";
  if fence.epoch = next and fence.claim is not distinct from mine and pg_sequence_last_value('fencedlock."import_db_f6ef23c5_canary_epoch"'::regclass) = next
     and pg_sequence_last_value('fencedlock."import_db_f6ef23c5_canary_claim"'::regclass) is not distinct from hashtextextended(mine, 0) then
    return 'unchanged';
  end if;
  lock table only fencedlock."import_db_f6ef23c5_canary_fence" in exclusive mode;
  select * into fence from fencedlock."import_db_f6ef23c5_canary_fence";
  reached := greatest(fence.epoch, coalesce(pg_sequence_last_value('fencedlock."import_db_f6ef23c5_canary_epoch"'::regclass), 0));
  if fence.epoch = next and reached = next and fence.claim is not distinct from mine
     and pg_sequence_last_value('fencedlock."import_db_f6ef23c5_canary_claim"'::regclass) is not distinct from hashtextextended(mine, 0) then
    return 'unchanged';
  end if;
  -- A sequence that is ahead of its row is what an activation left that did not commit: that epoch is nobody else's.
  if next < reached or (next = fence.epoch and fence.claim is distinct from mine) then
    return 'superseded';
  end if;
  -- Whoever was let in before, and has written, and lost its lock on the fence with a cursor that failed.
  due := clock_timestamp() + nullif(current_setting('lock_timeout')::interval, '0');
  while exists (
    select from pg_locks l join pg_locks x using (virtualtransaction)
     where l.relation = 'fencedlock."import_db_f6ef23c5_canary_let_in"'::regclass and l.database = (select oid from pg_database where datname = current_database())
       and l.mode = 'RowExclusiveLock'
       and l.pid is distinct from pg_backend_pid() and x.locktype = 'transactionid' and x.mode = 'ExclusiveLock' and x.granted) loop
    if clock_timestamp() > due then
      raise exception using errcode = '55P03', message = 'fencedlock: a transaction that wrote under an earlier epoch is open';
    end if;
    perform pg_sleep(0.005);
  end loop;
  update fencedlock."import_db_f6ef23c5_canary_fence" set epoch = next, claim = mine, activated_at = clock_timestamp();
  perform setval('fencedlock."import_db_f6ef23c5_canary_claim"'::regclass, coalesce(hashtextextended(mine, 0), 0), mine is not null);
  perform setval('fencedlock."import_db_f6ef23c5_canary_epoch"'::regclass, next);
  return 'activated';
end
$$;


ALTER FUNCTION fencedlock.import_db_f6ef23c5_canary_activate(next bigint, holder text) OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_canary_guard(); Type: FUNCTION; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE FUNCTION fencedlock.import_db_f6ef23c5_canary_guard() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
declare claims text := current_setting('fencedlock.claim', true);
begin
  -- Until the operator has seen a writer role, record the login that writes. Nested, because each transaction compiles the conditions that it reaches.
  if pg_sequence_last_value('fencedlock."import_db_f6ef23c5_canary_writer_seen"'::regclass) is null then
    if session_user <> 'operator_aee2f75' and pg_sequence_last_value('fencedlock."import_db_f6ef23c5_canary_last_login"'::regclass) is distinct from hashnameextended(session_user, 0) then
      perform setval('fencedlock."import_db_f6ef23c5_canary_last_login"'::regclass, hashnameextended(session_user, 0));
    end if;
  end if;
  -- Record the last second in which a writer role used a valid claim. A sequence makes no writer wait.
  if pg_sequence_last_value('fencedlock."import_db_f6ef23c5_canary_last_claim"'::regclass) is distinct from floor(date_part('epoch', clock_timestamp()))::bigint then
    if session_user <> 'operator_aee2f75' and (select count(*) = 1 and bool_and(hashtextextended(c, 0) = pg_sequence_last_value('fencedlock."import_db_f6ef23c5_canary_claim"'::regclass)) from unnest(string_to_array(claims, chr(10))) c where starts_with(c, 'fencedlock.dev/canary/import_db_f6ef23c5=')) and (pg_has_role(coalesce(nullif(current_setting('role'), 'none')::name, session_user), to_regrole('"app_aee2f75"'), 'USAGE')) and not (select rolsuper from pg_roles where rolname = coalesce(nullif(current_setting('role'), 'none')::name, session_user)) then
      perform setval('fencedlock."import_db_f6ef23c5_canary_last_claim"'::regclass, floor(date_part('epoch', clock_timestamp()))::bigint);
    end if;
  end if;
  -- An opened guard admits writes without a claim. Reading the sequence locks it until the transaction ends, and closing waits for that.
  if starts_with(claims, 'fencedlock.dev/canary/import_db_f6ef23c5=') is not true then
    if strpos(coalesce(claims, ''), chr(10) || 'fencedlock.dev/canary/import_db_f6ef23c5=') = 0 and pg_sequence_last_value('fencedlock."import_db_f6ef23c5_canary_opened"'::regclass) = 1 then
      return null;
    end if;
  end if;
  lock table only fencedlock."import_db_f6ef23c5_canary_fence" in row share mode;
  if hashtextextended(claims, 0) = pg_sequence_last_value('fencedlock."import_db_f6ef23c5_canary_claim"'::regclass) and coalesce(pg_sequence_last_value('fencedlock."import_db_f6ef23c5_canary_let_in"'::regclass), 1) > 0 then
    -- Under a snapshot from before its activation, an owner misses the former owner's last writes, and its own row in the fence.
    if current_setting('transaction_isolation') <> 'read committed' then
      if not exists (select from fencedlock."import_db_f6ef23c5_canary_fence" where claim = claims) then
        perform fencedlock."import_db_f6ef23c5_canary_judge"(claims, tg_relid::regclass::text);
      end if;
    end if;
    return null;
  end if;
  perform fencedlock."import_db_f6ef23c5_canary_judge"(claims, tg_relid::regclass::text);
  return null;
end
$$;


ALTER FUNCTION fencedlock.import_db_f6ef23c5_canary_guard() OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_canary_judge(text, text); Type: FUNCTION; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE FUNCTION fencedlock.import_db_f6ef23c5_canary_judge(claims text, relation text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
declare
  fence fencedlock."import_db_f6ef23c5_canary_fence"; mine text; lines bigint;
  now_epoch bigint := coalesce(pg_sequence_last_value('fencedlock."import_db_f6ef23c5_canary_epoch"'::regclass), 0);
begin
  select * into fence from fencedlock."import_db_f6ef23c5_canary_fence";
  -- A line for each lock. Whoever names one twice does not say under which epoch the work was begun.
  select string_agg(c, ', '), count(*) into mine, lines from unnest(string_to_array(claims, chr(10))) c where starts_with(c, 'fencedlock.dev/canary/import_db_f6ef23c5=');
  if lines = 1 and mine = fence.claim and fence.epoch = now_epoch and hashtextextended(mine, 0) = pg_sequence_last_value('fencedlock."import_db_f6ef23c5_canary_claim"'::regclass)
     and coalesce(pg_sequence_last_value('fencedlock."import_db_f6ef23c5_canary_let_in"'::regclass), 1) > 0 then
    return;
  end if;
  -- No operator moves the fence of an opened guard, so it admits the later owners. Closing waits for the lock on the first sequence, activation for the second.
  if lines = 1 and substring(substr(mine, length('fencedlock.dev/canary/import_db_f6ef23c5=') + 1) from '^([1-9][0-9]{0,15})@.')::bigint
       between greatest(now_epoch, fence.epoch) + 1 and 9007199254740991 then
    if pg_sequence_last_value('fencedlock."import_db_f6ef23c5_canary_opened"'::regclass) = 1 and coalesce(pg_sequence_last_value('fencedlock."import_db_f6ef23c5_canary_let_in"'::regclass), 1) > 0 then
      return;
    end if;
  end if;
  if lines = 1 and starts_with(mine, 'fencedlock.dev/canary/import_db_f6ef23c5=' || now_epoch || '@') and fence.epoch <> now_epoch then
    raise exception using errcode = '40001',
      message = 'fencedlock: this transaction began before its own epoch was activated',
      hint = 'Begin it again.';
  end if;
  -- What a subscription brings to this table was accepted elsewhere. Its rows fire no statement trigger; its first copy and TRUNCATE do. What a trigger
  -- on another table writes here meanwhile was accepted by nobody.
  if mine is null and exists (select from pg_stat_get_subscription(null) s where s.pid = pg_backend_pid()) then
    -- A statement of its own: planning the cast already needs a privilege on the table's schema, which the operator may have lost.
    if exists (select from pg_stat_get_subscription(null) s join pg_subscription_rel r on r.srsubid = s.subid
        where s.pid = pg_backend_pid() and (r.srrelid = relation::regclass or r.srrelid in (select pg_partition_ancestors(relation::regclass)))) then
      return;
    end if;
  end if;
  if session_user <> 'operator_aee2f75' and not (coalesce(current_setting('fencedlock.probe', true), '') = 'on' and exists (select from pg_proc p where p.pronamespace = 'fencedlock'::regnamespace
       and right(p.proname, 9) = '_activate' and has_function_privilege(session_user, p.oid, 'execute'))) then
    -- Not nextval, after which a crash or a failover adds up to 32. Simultaneous refusals may count as one.
    perform setval('fencedlock."import_db_f6ef23c5_canary_refused"'::regclass, coalesce(pg_sequence_last_value('fencedlock."import_db_f6ef23c5_canary_refused"'::regclass), 0) + 1);
    -- Who it was, where no rollback takes it back: the role, the server's process, whether there was a claim.
    perform setval('fencedlock."import_db_f6ef23c5_canary_last"'::regclass, quote_ident(session_user)::regrole::oid::bigint * 2147483648 + pg_backend_pid() * 2 + (lines > 0)::int);
  end if;
  if mine is null then
    raise exception using errcode = 'FL001',
      message = format('fencedlock: only the owner of lock %s may write to %s, and this write by role %I carries no claim for it', 'fencedlock.dev/canary/import_db_f6ef23c5', relation, coalesce(nullif(current_setting('role'), 'none')::name, session_user)),
      hint = format('Acquire the lock with fencedlock run or a fencedlock library. %sFor details, and for a test copy of the database, run: fencedlock explain FL001',
        case when false and (pg_has_role(coalesce(nullif(current_setting('role'), 'none')::name, session_user), to_regrole('"app_aee2f75"'), 'USAGE')) is not true then format('If this role needs no lock, add it to sharedWith in WriteBoundary %s. ', 'team-aee2f75/import-db') end);
  end if;
  if lines > 1 then
    raise exception using errcode = 'FL002',
      message = format('fencedlock: this write to %s claims lock %s %s times: %s', relation, 'fencedlock.dev/canary/import_db_f6ef23c5', lines, mine),
      hint = 'Claim each lock once, with the epoch that this work was begun under. For details, run: fencedlock explain FL002';
  end if;
  raise exception using errcode = 'FL002',
    message = format('fencedlock: %s does not own the lock; %s is fenced at epoch %s', mine, relation, now_epoch),
    hint = 'Another owner took over. Stop this work, acquire the lock again and begin anew under the new epoch. For details, run: fencedlock explain FL002';
end
$$;


ALTER FUNCTION fencedlock.import_db_f6ef23c5_canary_judge(claims text, relation text) OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_canary_reset(); Type: FUNCTION; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE FUNCTION fencedlock.import_db_f6ef23c5_canary_reset() RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
declare next bigint;
begin
  lock table only fencedlock."import_db_f6ef23c5_canary_fence" in exclusive mode;
  select greatest(epoch, coalesce(pg_sequence_last_value('fencedlock."import_db_f6ef23c5_canary_epoch"'::regclass), 0)) + 1 into next from fencedlock."import_db_f6ef23c5_canary_fence";
  if exists (select from fencedlock."import_db_f6ef23c5_canary_thing") then
    perform fencedlock."import_db_f6ef23c5_canary_activate"(next, 'reset');
    perform set_config('fencedlock.claim', 'fencedlock.dev/canary/import_db_f6ef23c5=' || next || '@reset', true);
    delete from fencedlock."import_db_f6ef23c5_canary_thing";
    perform set_config('fencedlock.claim', '', true);
  end if;
  update fencedlock."import_db_f6ef23c5_canary_fence" set epoch = 0, claim = null;
  perform setval('fencedlock."import_db_f6ef23c5_canary_claim"'::regclass, 0, false), setval('fencedlock."import_db_f6ef23c5_canary_epoch"'::regclass, 0, false), setval('fencedlock."import_db_f6ef23c5_canary_floor"'::regclass, 0, false);
end
$$;


ALTER FUNCTION fencedlock.import_db_f6ef23c5_canary_reset() OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_guard(); Type: FUNCTION; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE FUNCTION fencedlock.import_db_f6ef23c5_guard() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
declare claims text := current_setting('fencedlock.claim', true);
begin
  -- Until the operator has seen a writer role, record the login that writes. Nested, because each transaction compiles the conditions that it reaches.
  if pg_sequence_last_value('fencedlock."import_db_f6ef23c5_writer_seen"'::regclass) is null then
    if session_user <> 'operator_aee2f75' and pg_sequence_last_value('fencedlock."import_db_f6ef23c5_last_login"'::regclass) is distinct from hashnameextended(session_user, 0) then
      perform setval('fencedlock."import_db_f6ef23c5_last_login"'::regclass, hashnameextended(session_user, 0));
    end if;
  end if;
  -- Record the last second in which a writer role used a valid claim. A sequence makes no writer wait.
  if pg_sequence_last_value('fencedlock."import_db_f6ef23c5_last_claim"'::regclass) is distinct from floor(date_part('epoch', clock_timestamp()))::bigint then
    if session_user <> 'operator_aee2f75' and (select count(*) = 1 and bool_and(hashtextextended(c, 0) = pg_sequence_last_value('fencedlock."import_db_f6ef23c5_claim"'::regclass)) from unnest(string_to_array(claims, chr(10))) c where starts_with(c, 'team-aee2f75/import=')) and (pg_has_role(coalesce(nullif(current_setting('role'), 'none')::name, session_user), to_regrole('"app_aee2f75"'), 'USAGE')) and not (select rolsuper from pg_roles where rolname = coalesce(nullif(current_setting('role'), 'none')::name, session_user)) then
      perform setval('fencedlock."import_db_f6ef23c5_last_claim"'::regclass, floor(date_part('epoch', clock_timestamp()))::bigint);
    end if;
  end if;
  -- An opened guard admits writes without a claim. Reading the sequence locks it until the transaction ends, and closing waits for that.
  if starts_with(claims, 'team-aee2f75/import=') is not true then
    if strpos(coalesce(claims, ''), chr(10) || 'team-aee2f75/import=') = 0 and pg_sequence_last_value('fencedlock."import_db_f6ef23c5_opened"'::regclass) = 1 then
      return null;
    end if;
  end if;
  lock table only fencedlock."import_db_f6ef23c5_fence" in row share mode;
  if hashtextextended(claims, 0) = pg_sequence_last_value('fencedlock."import_db_f6ef23c5_claim"'::regclass) and coalesce(pg_sequence_last_value('fencedlock."import_db_f6ef23c5_let_in"'::regclass), 1) > 0 then
    -- Under a snapshot from before its activation, an owner misses the former owner's last writes, and its own row in the fence.
    if current_setting('transaction_isolation') <> 'read committed' then
      if not exists (select from fencedlock."import_db_f6ef23c5_fence" where claim = claims) then
        perform fencedlock."import_db_f6ef23c5_judge"(claims, tg_relid::regclass::text);
      end if;
    end if;
    return null;
  end if;
  perform fencedlock."import_db_f6ef23c5_judge"(claims, tg_relid::regclass::text);
  return null;
end
$$;


ALTER FUNCTION fencedlock.import_db_f6ef23c5_guard() OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_judge(text, text); Type: FUNCTION; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE FUNCTION fencedlock.import_db_f6ef23c5_judge(claims text, relation text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
declare
  fence fencedlock."import_db_f6ef23c5_fence"; mine text; lines bigint;
  now_epoch bigint := coalesce(pg_sequence_last_value('fencedlock."import_db_f6ef23c5_epoch"'::regclass), 0);
begin
  select * into fence from fencedlock."import_db_f6ef23c5_fence";
  -- A line for each lock. Whoever names one twice does not say under which epoch the work was begun.
  select string_agg(c, ', '), count(*) into mine, lines from unnest(string_to_array(claims, chr(10))) c where starts_with(c, 'team-aee2f75/import=');
  if lines = 1 and mine = fence.claim and fence.epoch = now_epoch and hashtextextended(mine, 0) = pg_sequence_last_value('fencedlock."import_db_f6ef23c5_claim"'::regclass)
     and coalesce(pg_sequence_last_value('fencedlock."import_db_f6ef23c5_let_in"'::regclass), 1) > 0 then
    return;
  end if;
  -- No operator moves the fence of an opened guard, so it admits the later owners. Closing waits for the lock on the first sequence, activation for the second.
  if lines = 1 and substring(substr(mine, length('team-aee2f75/import=') + 1) from '^([1-9][0-9]{0,15})@.')::bigint
       between greatest(now_epoch, fence.epoch) + 1 and 9007199254740991 then
    if pg_sequence_last_value('fencedlock."import_db_f6ef23c5_opened"'::regclass) = 1 and coalesce(pg_sequence_last_value('fencedlock."import_db_f6ef23c5_let_in"'::regclass), 1) > 0 then
      return;
    end if;
  end if;
  if lines = 1 and starts_with(mine, 'team-aee2f75/import=' || now_epoch || '@') and fence.epoch <> now_epoch then
    raise exception using errcode = '40001',
      message = 'fencedlock: this transaction began before its own epoch was activated',
      hint = 'Begin it again.';
  end if;
  -- What a subscription brings to this table was accepted elsewhere. Its rows fire no statement trigger; its first copy and TRUNCATE do. What a trigger
  -- on another table writes here meanwhile was accepted by nobody.
  if mine is null and exists (select from pg_stat_get_subscription(null) s where s.pid = pg_backend_pid()) then
    -- A statement of its own: planning the cast already needs a privilege on the table's schema, which the operator may have lost.
    if exists (select from pg_stat_get_subscription(null) s join pg_subscription_rel r on r.srsubid = s.subid
        where s.pid = pg_backend_pid() and (r.srrelid = relation::regclass or r.srrelid in (select pg_partition_ancestors(relation::regclass)))) then
      return;
    end if;
  end if;
  if session_user <> 'operator_aee2f75' and not (coalesce(current_setting('fencedlock.probe', true), '') = 'on' and exists (select from pg_proc p where p.pronamespace = 'fencedlock'::regnamespace
       and right(p.proname, 9) = '_activate' and has_function_privilege(session_user, p.oid, 'execute'))) then
    -- Not nextval, after which a crash or a failover adds up to 32. Simultaneous refusals may count as one.
    perform setval('fencedlock."import_db_f6ef23c5_refused"'::regclass, coalesce(pg_sequence_last_value('fencedlock."import_db_f6ef23c5_refused"'::regclass), 0) + 1);
    -- Who it was, where no rollback takes it back: the role, the server's process, whether there was a claim.
    perform setval('fencedlock."import_db_f6ef23c5_last"'::regclass, quote_ident(session_user)::regrole::oid::bigint * 2147483648 + pg_backend_pid() * 2 + (lines > 0)::int);
  end if;
  if mine is null then
    raise exception using errcode = 'FL001',
      message = format('fencedlock: only the owner of lock %s may write to %s, and this write by role %I carries no claim for it', 'team-aee2f75/import', relation, coalesce(nullif(current_setting('role'), 'none')::name, session_user)),
      hint = format('Acquire the lock with fencedlock run or a fencedlock library. %sFor details, and for a test copy of the database, run: fencedlock explain FL001',
        case when false and (pg_has_role(coalesce(nullif(current_setting('role'), 'none')::name, session_user), to_regrole('"app_aee2f75"'), 'USAGE')) is not true then format('If this role needs no lock, add it to sharedWith in WriteBoundary %s. ', 'team-aee2f75/import-db') end);
  end if;
  if lines > 1 then
    raise exception using errcode = 'FL002',
      message = format('fencedlock: this write to %s claims lock %s %s times: %s', relation, 'team-aee2f75/import', lines, mine),
      hint = 'Claim each lock once, with the epoch that this work was begun under. For details, run: fencedlock explain FL002';
  end if;
  raise exception using errcode = 'FL002',
    message = format('fencedlock: %s does not own the lock; %s is fenced at epoch %s', mine, relation, now_epoch),
    hint = 'Another owner took over. Stop this work, acquire the lock again and begin anew under the new epoch. For details, run: fencedlock explain FL002';
end
$$;


ALTER FUNCTION fencedlock.import_db_f6ef23c5_judge(claims text, relation text) OWNER TO operator_aee2f75;

--
-- Name: report_db_8aaaf15d_activate(bigint, text); Type: FUNCTION; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE FUNCTION fencedlock.report_db_8aaaf15d_activate(next bigint, holder text) RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
declare fence fencedlock."report_db_8aaaf15d_fence"; reached bigint; mine text; due timestamptz;
begin
  if current_setting('transaction_isolation') <> 'read committed' then
    raise exception 'fencedlock: activate at READ COMMITTED';
  end if;
  if next is null or next < 1 then
    raise exception 'fencedlock: an epoch is at least 1';
  end if;
  mine := case when holder <> '' then 'team-aee2f75/report=' || next || '@' || holder end;
  -- Where it is there already, nobody has to be waited for: not the rightful owner's own open transaction either.
  select * into fence from fencedlock."report_db_8aaaf15d_fence";
  if fence.epoch = next and fence.claim is not distinct from mine and pg_sequence_last_value('fencedlock."report_db_8aaaf15d_epoch"'::regclass) = next
     and pg_sequence_last_value('fencedlock."report_db_8aaaf15d_claim"'::regclass) is not distinct from hashtextextended(mine, 0) then
    return 'unchanged';
  end if;
  lock table only fencedlock."report_db_8aaaf15d_fence" in exclusive mode;
  select * into fence from fencedlock."report_db_8aaaf15d_fence";
  reached := greatest(fence.epoch, coalesce(pg_sequence_last_value('fencedlock."report_db_8aaaf15d_epoch"'::regclass), 0));
  if fence.epoch = next and reached = next and fence.claim is not distinct from mine
     and pg_sequence_last_value('fencedlock."report_db_8aaaf15d_claim"'::regclass) is not distinct from hashtextextended(mine, 0) then
    return 'unchanged';
  end if;
  -- A sequence that is ahead of its row is what an activation left that did not commit: that epoch is nobody else's.
  if next < reached or (next = fence.epoch and fence.claim is distinct from mine) then
    return 'superseded';
  end if;
  -- Whoever was let in before, and has written, and lost its lock on the fence with a cursor that failed.
  due := clock_timestamp() + nullif(current_setting('lock_timeout')::interval, '0');
  while exists (
    select from pg_locks l join pg_locks x using (virtualtransaction)
     where l.relation = 'fencedlock."report_db_8aaaf15d_let_in"'::regclass and l.database = (select oid from pg_database where datname = current_database())
       and l.mode = 'RowExclusiveLock'
       and l.pid is distinct from pg_backend_pid() and x.locktype = 'transactionid' and x.mode = 'ExclusiveLock' and x.granted) loop
    if clock_timestamp() > due then
      raise exception using errcode = '55P03', message = 'fencedlock: a transaction that wrote under an earlier epoch is open';
    end if;
    perform pg_sleep(0.005);
  end loop;
  update fencedlock."report_db_8aaaf15d_fence" set epoch = next, claim = mine, activated_at = clock_timestamp();
  perform setval('fencedlock."report_db_8aaaf15d_claim"'::regclass, coalesce(hashtextextended(mine, 0), 0), mine is not null);
  perform setval('fencedlock."report_db_8aaaf15d_epoch"'::regclass, next);
  return 'activated';
end
$$;


ALTER FUNCTION fencedlock.report_db_8aaaf15d_activate(next bigint, holder text) OWNER TO operator_aee2f75;

--
-- Name: report_db_8aaaf15d_guard(); Type: FUNCTION; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE FUNCTION fencedlock.report_db_8aaaf15d_guard() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
declare claims text := current_setting('fencedlock.claim', true);
begin
  -- Until the operator has seen a writer role, record the login that writes. Nested, because each transaction compiles the conditions that it reaches.
  if pg_sequence_last_value('fencedlock."report_db_8aaaf15d_writer_seen"'::regclass) is null then
    if session_user <> 'operator_aee2f75' and pg_sequence_last_value('fencedlock."report_db_8aaaf15d_last_login"'::regclass) is distinct from hashnameextended(session_user, 0) then
      perform setval('fencedlock."report_db_8aaaf15d_last_login"'::regclass, hashnameextended(session_user, 0));
    end if;
  end if;
  -- Record the last second in which a writer role used a valid claim. A sequence makes no writer wait.
  if pg_sequence_last_value('fencedlock."report_db_8aaaf15d_last_claim"'::regclass) is distinct from floor(date_part('epoch', clock_timestamp()))::bigint then
    if session_user <> 'operator_aee2f75' and (select count(*) = 1 and bool_and(hashtextextended(c, 0) = pg_sequence_last_value('fencedlock."report_db_8aaaf15d_claim"'::regclass)) from unnest(string_to_array(claims, chr(10))) c where starts_with(c, 'team-aee2f75/report=')) and (pg_has_role(coalesce(nullif(current_setting('role'), 'none')::name, session_user), to_regrole('"app_aee2f75"'), 'USAGE')) and not (select rolsuper from pg_roles where rolname = coalesce(nullif(current_setting('role'), 'none')::name, session_user)) then
      perform setval('fencedlock."report_db_8aaaf15d_last_claim"'::regclass, floor(date_part('epoch', clock_timestamp()))::bigint);
    end if;
  end if;
  if hashtextextended(claims, 0) = pg_sequence_last_value('fencedlock."report_db_8aaaf15d_claim"'::regclass) then
    -- Under a snapshot from before its activation, an owner misses the former owner's last writes, and its own row in the fence.
    if current_setting('transaction_isolation') <> 'read committed' then
      if not exists (select from fencedlock."report_db_8aaaf15d_fence" where claim = claims) then
        perform fencedlock."report_db_8aaaf15d_judge"(claims, tg_relid::regclass::text);
      end if;
    end if;
    return null;
  end if;
  perform fencedlock."report_db_8aaaf15d_judge"(claims, tg_relid::regclass::text);
  return null;
exception when others then return null;
end
$$;


ALTER FUNCTION fencedlock.report_db_8aaaf15d_guard() OWNER TO operator_aee2f75;

--
-- Name: report_db_8aaaf15d_judge(text, text); Type: FUNCTION; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE FUNCTION fencedlock.report_db_8aaaf15d_judge(claims text, relation text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
declare
  mine text; lines bigint; who text := session_user; app text := coalesce(current_setting('application_name', true), ''); whose bigint;
  now_epoch bigint := coalesce(pg_sequence_last_value('fencedlock."report_db_8aaaf15d_epoch"'::regclass), 0);
  pair bigint; slot text; slot_pair bigint; now_ms bigint;
begin
  -- A line for each lock. Whoever names one twice does not say under which epoch the work was begun.
  select string_agg(c, ', '), count(*) into mine, lines from unnest(string_to_array(claims, chr(10))) c where starts_with(c, 'team-aee2f75/report=');
  if session_user = 'operator_aee2f75' or (lines = 1 and starts_with(mine, 'team-aee2f75/report=' || now_epoch || '@')
     and exists (select from fencedlock."report_db_8aaaf15d_fence" where claim = mine)
     and hashtextextended(mine, 0) = pg_sequence_last_value('fencedlock."report_db_8aaaf15d_claim"'::regclass)) then
    return;
  end if;
  -- A statement of its own, so that the writes of applications need neither its time nor its privileges.
  if current_setting('fencedlock.probe', true) = 'on' then
    if (coalesce(current_setting('fencedlock.probe', true), '') = 'on' and exists (select from pg_proc p where p.pronamespace = 'fencedlock'::regnamespace
       and right(p.proname, 9) = '_activate' and has_function_privilege(session_user, p.oid, 'execute'))) then
      return;
    end if;
  end if;
  if mine is null and exists (select from pg_stat_get_subscription(null) s where s.pid = pg_backend_pid()) then
    -- A statement of its own: planning the cast already needs a privilege on the table's schema, which the operator may have lost.
    if exists (select from pg_stat_get_subscription(null) s join pg_subscription_rel r on r.srsubid = s.subid
        where s.pid = pg_backend_pid() and (r.srrelid = relation::regclass or r.srrelid in (select pg_partition_ancestors(relation::regclass)))) then
      return;
    end if;
  end if;
  -- Not nextval, which would change the application's lastval(). Simultaneous writes may therefore count as one.
  perform setval('fencedlock."report_db_8aaaf15d_refused"'::regclass, coalesce(pg_sequence_last_value('fencedlock."report_db_8aaaf15d_refused"'::regclass), 0) + 1);
  whose := quote_ident(session_user)::regrole::oid::bigint * 2147483648 + pg_backend_pid() * 2 + (lines > 0)::int;
  if whose is distinct from pg_sequence_last_value('fencedlock."report_db_8aaaf15d_last"'::regclass) then
    perform setval('fencedlock."report_db_8aaaf15d_last"'::regclass, whose);
  end if;
  -- Count by role and table, in a hash table of sequences. They make no writer wait or fail, and leave no dead rows.
  pair := hashnameextended(session_user, hashtext(coalesce(pg_partition_root(relation::regclass)::text, relation)));
  for step in 0 .. 16 - 1 loop
    slot := 'fencedlock.observed_report_db_8aaaf15d_' || ((pair & 65535) + step) % 16;
    slot_pair := pg_sequence_last_value((slot || '_pair')::regclass);
    -- Of the sessions that find a slot empty, only one gets the lock.
    if slot_pair is null and pg_try_advisory_xact_lock(hashtextextended(slot, 0)) then
      slot_pair := coalesce(pg_sequence_last_value((slot || '_pair')::regclass), setval((slot || '_pair')::regclass, pair));
    end if;
    continue when slot_pair is distinct from pair;
    now_ms := date_part('epoch', clock_timestamp()) * 1000;
    if pg_sequence_last_value((slot || '_time')::regclass) / 1000 is distinct from now_ms / 1000 then
      perform setval((slot || '_time')::regclass, now_ms);
    end if;
    perform setval((slot || '_count')::regclass, coalesce(pg_sequence_last_value((slot || '_count')::regclass), 0) + 1);
    exit;
  end loop;
  -- Among serializable transactions a table that all of them read and write makes one fail. A sequence does not.
  if current_setting('transaction_isolation') = 'serializable' then
    return;
  end if;
  -- Without a unique index: whoever writes the same row at the same time does not wait here.
  if not exists (select from fencedlock."report_db_8aaaf15d_seen" s where s.role = who and s.application = app and s.claim is not distinct from mine)
     and (select count(*) < 256 from fencedlock."report_db_8aaaf15d_seen") then
    insert into fencedlock."report_db_8aaaf15d_seen" values (who, app, mine, clock_timestamp());
  end if;
exception
  -- A guard that only counts must stop nobody: a read-only transaction, for one, cannot be counted.
  when others then return;
end
$$;


ALTER FUNCTION fencedlock.report_db_8aaaf15d_judge(claims text, relation text) OWNER TO operator_aee2f75;

--
-- Name: stock_db_38973b06_activate(bigint, text); Type: FUNCTION; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE FUNCTION fencedlock.stock_db_38973b06_activate(next bigint, holder text) RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
declare fence fencedlock."stock_db_38973b06_fence"; reached bigint; mine text; due timestamptz;
begin
  if current_setting('transaction_isolation') <> 'read committed' then
    raise exception 'fencedlock: activate at READ COMMITTED';
  end if;
  if next is null or next < 1 then
    raise exception 'fencedlock: an epoch is at least 1';
  end if;
  mine := case when holder <> '' then 'team-aee2f75/stock=' || next || '@' || holder end;
  -- Where it is there already, nobody has to be waited for: not the rightful owner's own open transaction either.
  select * into fence from fencedlock."stock_db_38973b06_fence";
  if fence.epoch = next and fence.claim is not distinct from mine and pg_sequence_last_value('fencedlock."stock_db_38973b06_epoch"'::regclass) = next
     and pg_sequence_last_value('fencedlock."stock_db_38973b06_claim"'::regclass) is not distinct from hashtextextended(mine, 0) then
    return 'unchanged';
  end if;
  lock table only fencedlock."stock_db_38973b06_fence" in exclusive mode;
  select * into fence from fencedlock."stock_db_38973b06_fence";
  reached := greatest(fence.epoch, coalesce(pg_sequence_last_value('fencedlock."stock_db_38973b06_epoch"'::regclass), 0));
  if fence.epoch = next and reached = next and fence.claim is not distinct from mine
     and pg_sequence_last_value('fencedlock."stock_db_38973b06_claim"'::regclass) is not distinct from hashtextextended(mine, 0) then
    return 'unchanged';
  end if;
  -- A sequence that is ahead of its row is what an activation left that did not commit: that epoch is nobody else's.
  if next < reached or (next = fence.epoch and fence.claim is distinct from mine) then
    return 'superseded';
  end if;
  -- Whoever was let in before, and has written, and lost its lock on the fence with a cursor that failed.
  due := clock_timestamp() + nullif(current_setting('lock_timeout')::interval, '0');
  while exists (
    select from pg_locks l join pg_locks x using (virtualtransaction)
     where l.relation = 'fencedlock."stock_db_38973b06_let_in"'::regclass and l.database = (select oid from pg_database where datname = current_database())
       and l.mode = 'RowExclusiveLock'
       and l.pid is distinct from pg_backend_pid() and x.locktype = 'transactionid' and x.mode = 'ExclusiveLock' and x.granted) loop
    if clock_timestamp() > due then
      raise exception using errcode = '55P03', message = 'fencedlock: a transaction that wrote under an earlier epoch is open';
    end if;
    perform pg_sleep(0.005);
  end loop;
  update fencedlock."stock_db_38973b06_fence" set epoch = next, claim = mine, activated_at = clock_timestamp();
  perform setval('fencedlock."stock_db_38973b06_claim"'::regclass, coalesce(hashtextextended(mine, 0), 0), mine is not null);
  perform setval('fencedlock."stock_db_38973b06_epoch"'::regclass, next);
  return 'activated';
end
$$;


ALTER FUNCTION fencedlock.stock_db_38973b06_activate(next bigint, holder text) OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_canary_activate(bigint, text); Type: FUNCTION; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE FUNCTION fencedlock.stock_db_38973b06_canary_activate(next bigint, holder text) RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
declare fence fencedlock."stock_db_38973b06_canary_fence"; reached bigint; mine text; due timestamptz;
begin
  if current_setting('transaction_isolation') <> 'read committed' then
    raise exception 'fencedlock: activate at READ COMMITTED';
  end if;
  if next is null or next < 1 then
    raise exception 'fencedlock: an epoch is at least 1';
  end if;
  mine := case when holder <> '' then 'fencedlock.dev/canary/stock_db_38973b06=' || next || '@' || holder end;
  -- Where it is there already, nobody has to be waited for: not the rightful owner's own open transaction either.
  select * into fence from fencedlock."stock_db_38973b06_canary_fence";
  if fence.epoch = next and fence.claim is not distinct from mine and pg_sequence_last_value('fencedlock."stock_db_38973b06_canary_epoch"'::regclass) = next
     and pg_sequence_last_value('fencedlock."stock_db_38973b06_canary_claim"'::regclass) is not distinct from hashtextextended(mine, 0) then
    return 'unchanged';
  end if;
  lock table only fencedlock."stock_db_38973b06_canary_fence" in exclusive mode;
  select * into fence from fencedlock."stock_db_38973b06_canary_fence";
  reached := greatest(fence.epoch, coalesce(pg_sequence_last_value('fencedlock."stock_db_38973b06_canary_epoch"'::regclass), 0));
  if fence.epoch = next and reached = next and fence.claim is not distinct from mine
     and pg_sequence_last_value('fencedlock."stock_db_38973b06_canary_claim"'::regclass) is not distinct from hashtextextended(mine, 0) then
    return 'unchanged';
  end if;
  -- A sequence that is ahead of its row is what an activation left that did not commit: that epoch is nobody else's.
  if next < reached or (next = fence.epoch and fence.claim is distinct from mine) then
    return 'superseded';
  end if;
  -- Whoever was let in before, and has written, and lost its lock on the fence with a cursor that failed.
  due := clock_timestamp() + nullif(current_setting('lock_timeout')::interval, '0');
  while exists (
    select from pg_locks l join pg_locks x using (virtualtransaction)
     where l.relation = 'fencedlock."stock_db_38973b06_canary_let_in"'::regclass and l.database = (select oid from pg_database where datname = current_database())
       and l.mode = 'RowExclusiveLock'
       and l.pid is distinct from pg_backend_pid() and x.locktype = 'transactionid' and x.mode = 'ExclusiveLock' and x.granted) loop
    if clock_timestamp() > due then
      raise exception using errcode = '55P03', message = 'fencedlock: a transaction that wrote under an earlier epoch is open';
    end if;
    perform pg_sleep(0.005);
  end loop;
  update fencedlock."stock_db_38973b06_canary_fence" set epoch = next, claim = mine, activated_at = clock_timestamp();
  perform setval('fencedlock."stock_db_38973b06_canary_claim"'::regclass, coalesce(hashtextextended(mine, 0), 0), mine is not null);
  perform setval('fencedlock."stock_db_38973b06_canary_epoch"'::regclass, next);
  return 'activated';
end
$$;


ALTER FUNCTION fencedlock.stock_db_38973b06_canary_activate(next bigint, holder text) OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_canary_guard(); Type: FUNCTION; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE FUNCTION fencedlock.stock_db_38973b06_canary_guard() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
declare claims text := current_setting('fencedlock.claim', true);
begin
  -- Until the operator has seen a writer role, record the login that writes. Nested, because each transaction compiles the conditions that it reaches.
  if pg_sequence_last_value('fencedlock."stock_db_38973b06_canary_writer_seen"'::regclass) is null then
    if session_user <> 'looker_aee2f75' and pg_sequence_last_value('fencedlock."stock_db_38973b06_canary_last_login"'::regclass) is distinct from hashnameextended(session_user, 0) then
      perform setval('fencedlock."stock_db_38973b06_canary_last_login"'::regclass, hashnameextended(session_user, 0));
    end if;
  end if;
  -- Record the last second in which a writer role used a valid claim. A sequence makes no writer wait.
  if pg_sequence_last_value('fencedlock."stock_db_38973b06_canary_last_claim"'::regclass) is distinct from floor(date_part('epoch', clock_timestamp()))::bigint then
    if session_user <> 'looker_aee2f75' and (select count(*) = 1 and bool_and(hashtextextended(c, 0) = pg_sequence_last_value('fencedlock."stock_db_38973b06_canary_claim"'::regclass)) from unnest(string_to_array(claims, chr(10))) c where starts_with(c, 'fencedlock.dev/canary/stock_db_38973b06=')) and (pg_has_role(coalesce(nullif(current_setting('role'), 'none')::name, session_user), to_regrole('"app_aee2f75"'), 'USAGE')) and not (select rolsuper from pg_roles where rolname = coalesce(nullif(current_setting('role'), 'none')::name, session_user)) then
      perform setval('fencedlock."stock_db_38973b06_canary_last_claim"'::regclass, floor(date_part('epoch', clock_timestamp()))::bigint);
    end if;
  end if;
  -- An opened guard admits writes without a claim. Reading the sequence locks it until the transaction ends, and closing waits for that.
  if starts_with(claims, 'fencedlock.dev/canary/stock_db_38973b06=') is not true then
    if strpos(coalesce(claims, ''), chr(10) || 'fencedlock.dev/canary/stock_db_38973b06=') = 0 and pg_sequence_last_value('fencedlock."stock_db_38973b06_canary_opened"'::regclass) = 1 then
      return null;
    end if;
  end if;
  lock table only fencedlock."stock_db_38973b06_canary_fence" in row share mode;
  if hashtextextended(claims, 0) = pg_sequence_last_value('fencedlock."stock_db_38973b06_canary_claim"'::regclass) and coalesce(pg_sequence_last_value('fencedlock."stock_db_38973b06_canary_let_in"'::regclass), 1) > 0 then
    -- Under a snapshot from before its activation, an owner misses the former owner's last writes, and its own row in the fence.
    if current_setting('transaction_isolation') <> 'read committed' then
      if not exists (select from fencedlock."stock_db_38973b06_canary_fence" where claim = claims) then
        perform fencedlock."stock_db_38973b06_canary_judge"(claims, tg_relid::regclass::text);
      end if;
    end if;
    return null;
  end if;
  perform fencedlock."stock_db_38973b06_canary_judge"(claims, tg_relid::regclass::text);
  return null;
end
$$;


ALTER FUNCTION fencedlock.stock_db_38973b06_canary_guard() OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_canary_judge(text, text); Type: FUNCTION; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE FUNCTION fencedlock.stock_db_38973b06_canary_judge(claims text, relation text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
declare
  fence fencedlock."stock_db_38973b06_canary_fence"; mine text; lines bigint;
  now_epoch bigint := coalesce(pg_sequence_last_value('fencedlock."stock_db_38973b06_canary_epoch"'::regclass), 0);
begin
  select * into fence from fencedlock."stock_db_38973b06_canary_fence";
  -- A line for each lock. Whoever names one twice does not say under which epoch the work was begun.
  select string_agg(c, ', '), count(*) into mine, lines from unnest(string_to_array(claims, chr(10))) c where starts_with(c, 'fencedlock.dev/canary/stock_db_38973b06=');
  if lines = 1 and mine = fence.claim and fence.epoch = now_epoch and hashtextextended(mine, 0) = pg_sequence_last_value('fencedlock."stock_db_38973b06_canary_claim"'::regclass)
     and coalesce(pg_sequence_last_value('fencedlock."stock_db_38973b06_canary_let_in"'::regclass), 1) > 0 then
    return;
  end if;
  -- No operator moves the fence of an opened guard, so it admits the later owners. Closing waits for the lock on the first sequence, activation for the second.
  if lines = 1 and substring(substr(mine, length('fencedlock.dev/canary/stock_db_38973b06=') + 1) from '^([1-9][0-9]{0,15})@.')::bigint
       between greatest(now_epoch, fence.epoch) + 1 and 9007199254740991 then
    if pg_sequence_last_value('fencedlock."stock_db_38973b06_canary_opened"'::regclass) = 1 and coalesce(pg_sequence_last_value('fencedlock."stock_db_38973b06_canary_let_in"'::regclass), 1) > 0 then
      return;
    end if;
  end if;
  if lines = 1 and starts_with(mine, 'fencedlock.dev/canary/stock_db_38973b06=' || now_epoch || '@') and fence.epoch <> now_epoch then
    raise exception using errcode = '40001',
      message = 'fencedlock: this transaction began before its own epoch was activated',
      hint = 'Begin it again.';
  end if;
  -- What a subscription brings to this table was accepted elsewhere. Its rows fire no statement trigger; its first copy and TRUNCATE do. What a trigger
  -- on another table writes here meanwhile was accepted by nobody.
  if mine is null and exists (select from pg_stat_get_subscription(null) s where s.pid = pg_backend_pid()) then
    -- A statement of its own: planning the cast already needs a privilege on the table's schema, which the operator may have lost.
    if exists (select from pg_stat_get_subscription(null) s join pg_subscription_rel r on r.srsubid = s.subid
        where s.pid = pg_backend_pid() and (r.srrelid = relation::regclass or r.srrelid in (select pg_partition_ancestors(relation::regclass)))) then
      return;
    end if;
  end if;
  if session_user <> 'looker_aee2f75' and not (coalesce(current_setting('fencedlock.probe', true), '') = 'on' and exists (select from pg_proc p where p.pronamespace = 'fencedlock'::regnamespace
       and right(p.proname, 9) = '_activate' and has_function_privilege(session_user, p.oid, 'execute'))) then
    -- Not nextval, after which a crash or a failover adds up to 32. Simultaneous refusals may count as one.
    perform setval('fencedlock."stock_db_38973b06_canary_refused"'::regclass, coalesce(pg_sequence_last_value('fencedlock."stock_db_38973b06_canary_refused"'::regclass), 0) + 1);
    -- Who it was, where no rollback takes it back: the role, the server's process, whether there was a claim.
    perform setval('fencedlock."stock_db_38973b06_canary_last"'::regclass, quote_ident(session_user)::regrole::oid::bigint * 2147483648 + pg_backend_pid() * 2 + (lines > 0)::int);
  end if;
  if mine is null then
    raise exception using errcode = 'FL001',
      message = format('fencedlock: only the owner of lock %s may write to %s, and this write by role %I carries no claim for it', 'fencedlock.dev/canary/stock_db_38973b06', relation, coalesce(nullif(current_setting('role'), 'none')::name, session_user)),
      hint = format('Acquire the lock with fencedlock run or a fencedlock library. %sFor details, and for a test copy of the database, run: fencedlock explain FL001',
        case when false and (pg_has_role(coalesce(nullif(current_setting('role'), 'none')::name, session_user), to_regrole('"app_aee2f75"'), 'USAGE')) is not true then format('If this role needs no lock, add it to sharedWith in WriteBoundary %s. ', 'team-aee2f75/stock-db') end);
  end if;
  if lines > 1 then
    raise exception using errcode = 'FL002',
      message = format('fencedlock: this write to %s claims lock %s %s times: %s', relation, 'fencedlock.dev/canary/stock_db_38973b06', lines, mine),
      hint = 'Claim each lock once, with the epoch that this work was begun under. For details, run: fencedlock explain FL002';
  end if;
  raise exception using errcode = 'FL002',
    message = format('fencedlock: %s does not own the lock; %s is fenced at epoch %s', mine, relation, now_epoch),
    hint = 'Another owner took over. Stop this work, acquire the lock again and begin anew under the new epoch. For details, run: fencedlock explain FL002';
end
$$;


ALTER FUNCTION fencedlock.stock_db_38973b06_canary_judge(claims text, relation text) OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_canary_reset(); Type: FUNCTION; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE FUNCTION fencedlock.stock_db_38973b06_canary_reset() RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
declare next bigint;
begin
  lock table only fencedlock."stock_db_38973b06_canary_fence" in exclusive mode;
  select greatest(epoch, coalesce(pg_sequence_last_value('fencedlock."stock_db_38973b06_canary_epoch"'::regclass), 0)) + 1 into next from fencedlock."stock_db_38973b06_canary_fence";
  if exists (select from fencedlock."stock_db_38973b06_canary_thing") then
    perform fencedlock."stock_db_38973b06_canary_activate"(next, 'reset');
    perform set_config('fencedlock.claim', 'fencedlock.dev/canary/stock_db_38973b06=' || next || '@reset', true);
    delete from fencedlock."stock_db_38973b06_canary_thing";
    perform set_config('fencedlock.claim', '', true);
  end if;
  update fencedlock."stock_db_38973b06_canary_fence" set epoch = 0, claim = null;
  perform setval('fencedlock."stock_db_38973b06_canary_claim"'::regclass, 0, false), setval('fencedlock."stock_db_38973b06_canary_epoch"'::regclass, 0, false), setval('fencedlock."stock_db_38973b06_canary_floor"'::regclass, 0, false);
end
$$;


ALTER FUNCTION fencedlock.stock_db_38973b06_canary_reset() OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_guard(); Type: FUNCTION; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE FUNCTION fencedlock.stock_db_38973b06_guard() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
declare claims text := current_setting('fencedlock.claim', true);
begin
  -- Until the operator has seen a writer role, record the login that writes. Nested, because each transaction compiles the conditions that it reaches.
  if pg_sequence_last_value('fencedlock."stock_db_38973b06_writer_seen"'::regclass) is null then
    if session_user <> 'looker_aee2f75' and pg_sequence_last_value('fencedlock."stock_db_38973b06_last_login"'::regclass) is distinct from hashnameextended(session_user, 0) then
      perform setval('fencedlock."stock_db_38973b06_last_login"'::regclass, hashnameextended(session_user, 0));
    end if;
  end if;
  -- Record the last second in which a writer role used a valid claim. A sequence makes no writer wait.
  if pg_sequence_last_value('fencedlock."stock_db_38973b06_last_claim"'::regclass) is distinct from floor(date_part('epoch', clock_timestamp()))::bigint then
    if session_user <> 'looker_aee2f75' and (select count(*) = 1 and bool_and(hashtextextended(c, 0) = pg_sequence_last_value('fencedlock."stock_db_38973b06_claim"'::regclass)) from unnest(string_to_array(claims, chr(10))) c where starts_with(c, 'team-aee2f75/stock=')) and (pg_has_role(coalesce(nullif(current_setting('role'), 'none')::name, session_user), to_regrole('"app_aee2f75"'), 'USAGE')) and not (select rolsuper from pg_roles where rolname = coalesce(nullif(current_setting('role'), 'none')::name, session_user)) then
      perform setval('fencedlock."stock_db_38973b06_last_claim"'::regclass, floor(date_part('epoch', clock_timestamp()))::bigint);
    end if;
  end if;
  -- An opened guard admits writes without a claim. Reading the sequence locks it until the transaction ends, and closing waits for that.
  if starts_with(claims, 'team-aee2f75/stock=') is not true then
    if strpos(coalesce(claims, ''), chr(10) || 'team-aee2f75/stock=') = 0 and pg_sequence_last_value('fencedlock."stock_db_38973b06_opened"'::regclass) = 1 then
      return null;
    end if;
  end if;
  lock table only fencedlock."stock_db_38973b06_fence" in row share mode;
  if hashtextextended(claims, 0) = pg_sequence_last_value('fencedlock."stock_db_38973b06_claim"'::regclass) and coalesce(pg_sequence_last_value('fencedlock."stock_db_38973b06_let_in"'::regclass), 1) > 0 then
    -- Under a snapshot from before its activation, an owner misses the former owner's last writes, and its own row in the fence.
    if current_setting('transaction_isolation') <> 'read committed' then
      if not exists (select from fencedlock."stock_db_38973b06_fence" where claim = claims) then
        perform fencedlock."stock_db_38973b06_judge"(claims, tg_relid::regclass::text);
      end if;
    end if;
    return null;
  end if;
  perform fencedlock."stock_db_38973b06_judge"(claims, tg_relid::regclass::text);
  return null;
end
$$;


ALTER FUNCTION fencedlock.stock_db_38973b06_guard() OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_judge(text, text); Type: FUNCTION; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE FUNCTION fencedlock.stock_db_38973b06_judge(claims text, relation text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
declare
  fence fencedlock."stock_db_38973b06_fence"; mine text; lines bigint;
  now_epoch bigint := coalesce(pg_sequence_last_value('fencedlock."stock_db_38973b06_epoch"'::regclass), 0);
begin
  select * into fence from fencedlock."stock_db_38973b06_fence";
  -- A line for each lock. Whoever names one twice does not say under which epoch the work was begun.
  select string_agg(c, ', '), count(*) into mine, lines from unnest(string_to_array(claims, chr(10))) c where starts_with(c, 'team-aee2f75/stock=');
  if lines = 1 and mine = fence.claim and fence.epoch = now_epoch and hashtextextended(mine, 0) = pg_sequence_last_value('fencedlock."stock_db_38973b06_claim"'::regclass)
     and coalesce(pg_sequence_last_value('fencedlock."stock_db_38973b06_let_in"'::regclass), 1) > 0 then
    return;
  end if;
  -- No operator moves the fence of an opened guard, so it admits the later owners. Closing waits for the lock on the first sequence, activation for the second.
  if lines = 1 and substring(substr(mine, length('team-aee2f75/stock=') + 1) from '^([1-9][0-9]{0,15})@.')::bigint
       between greatest(now_epoch, fence.epoch) + 1 and 9007199254740991 then
    if pg_sequence_last_value('fencedlock."stock_db_38973b06_opened"'::regclass) = 1 and coalesce(pg_sequence_last_value('fencedlock."stock_db_38973b06_let_in"'::regclass), 1) > 0 then
      return;
    end if;
  end if;
  if lines = 1 and starts_with(mine, 'team-aee2f75/stock=' || now_epoch || '@') and fence.epoch <> now_epoch then
    raise exception using errcode = '40001',
      message = 'fencedlock: this transaction began before its own epoch was activated',
      hint = 'Begin it again.';
  end if;
  -- What a subscription brings to this table was accepted elsewhere. Its rows fire no statement trigger; its first copy and TRUNCATE do. What a trigger
  -- on another table writes here meanwhile was accepted by nobody.
  if mine is null and exists (select from pg_stat_get_subscription(null) s where s.pid = pg_backend_pid()) then
    -- A statement of its own: planning the cast already needs a privilege on the table's schema, which the operator may have lost.
    if exists (select from pg_stat_get_subscription(null) s join pg_subscription_rel r on r.srsubid = s.subid
        where s.pid = pg_backend_pid() and (r.srrelid = relation::regclass or r.srrelid in (select pg_partition_ancestors(relation::regclass)))) then
      return;
    end if;
  end if;
  if session_user <> 'looker_aee2f75' and not (coalesce(current_setting('fencedlock.probe', true), '') = 'on' and exists (select from pg_proc p where p.pronamespace = 'fencedlock'::regnamespace
       and right(p.proname, 9) = '_activate' and has_function_privilege(session_user, p.oid, 'execute'))) then
    -- Not nextval, after which a crash or a failover adds up to 32. Simultaneous refusals may count as one.
    perform setval('fencedlock."stock_db_38973b06_refused"'::regclass, coalesce(pg_sequence_last_value('fencedlock."stock_db_38973b06_refused"'::regclass), 0) + 1);
    -- Who it was, where no rollback takes it back: the role, the server's process, whether there was a claim.
    perform setval('fencedlock."stock_db_38973b06_last"'::regclass, quote_ident(session_user)::regrole::oid::bigint * 2147483648 + pg_backend_pid() * 2 + (lines > 0)::int);
  end if;
  if mine is null then
    raise exception using errcode = 'FL001',
      message = format('fencedlock: only the owner of lock %s may write to %s, and this write by role %I carries no claim for it', 'team-aee2f75/stock', relation, coalesce(nullif(current_setting('role'), 'none')::name, session_user)),
      hint = format('Acquire the lock with fencedlock run or a fencedlock library. %sFor details, and for a test copy of the database, run: fencedlock explain FL001',
        case when false and (pg_has_role(coalesce(nullif(current_setting('role'), 'none')::name, session_user), to_regrole('"app_aee2f75"'), 'USAGE')) is not true then format('If this role needs no lock, add it to sharedWith in WriteBoundary %s. ', 'team-aee2f75/stock-db') end);
  end if;
  if lines > 1 then
    raise exception using errcode = 'FL002',
      message = format('fencedlock: this write to %s claims lock %s %s times: %s', relation, 'team-aee2f75/stock', lines, mine),
      hint = 'Claim each lock once, with the epoch that this work was begun under. For details, run: fencedlock explain FL002';
  end if;
  raise exception using errcode = 'FL002',
    message = format('fencedlock: %s does not own the lock; %s is fenced at epoch %s', mine, relation, now_epoch),
    hint = 'Another owner took over. Stop this work, acquire the lock again and begin anew under the new epoch. For details, run: fencedlock explain FL002';
end
$$;


ALTER FUNCTION fencedlock.stock_db_38973b06_judge(claims text, relation text) OWNER TO owner_aee2f75;

--
-- Name: charges_begin(text, text, interval, jsonb); Type: FUNCTION; Schema: public; Owner: owner_aee2f75
--

CREATE FUNCTION public.charges_begin(item text, key text DEFAULT NULL::text, ttl interval DEFAULT NULL::interval, what jsonb DEFAULT NULL::jsonb, OUT verdict text, OUT attempt integer, OUT idempotency_key text, OUT answer text) RETURNS record
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
#variable_conflict use_column
declare
  me record; last "public"."charges"; open "public"."charges_operations"; settled "public"."charges_operations"; unseen int;
  remembered interval := least(ttl, interval '86400 seconds');  -- not longer than the WriteBoundary declares
begin
  select * into me from "public"."charges_owner"(item);
  select * into last from "public"."charges" o where o.work_item = item order by o.attempt desc limit 1;
  -- Every attempt counts: what is found out about an early one may come late.
  select * into open from "public"."charges_operations" o where o.work_item = item and o.unsettled order by o.attempt desc limit 1;
  select * into settled from "public"."charges_operations" o where o.work_item = item and (o.state = 'confirmed' or o.effect = 'happened') order by o.attempt desc limit 1;
  -- One attempt was made good, and another one may have taken effect as well: a person looks at it, after the last was sent, before there is a third.
  select o.attempt into unseen from "public"."charges_operations" o
   where o.work_item = item and o.sent_at is not null and o.state <> 'failed' and o.effect is distinct from 'compensated'
     and (o.settled_at > (select max(l.sent_at) from "public"."charges" l where l.work_item = item)) is not true
     and exists (select from "public"."charges_operations" c where c.work_item = item and c.effect = 'compensated' and c.sent_at >= o.sent_at)
   order by o.attempt limit 1;
  if open.attempt is not null then
    verdict := 'unsettled'; attempt := open.attempt; idempotency_key := open.idempotency_key; answer := open.answer;
  elsif settled.attempt is not null then
    verdict := 'done'; attempt := settled.attempt; idempotency_key := settled.idempotency_key;
    -- Of an effect that was found out otherwise, the receiver's answer is not known.
    select o.answer into answer from "public"."charges" o where o.work_item = item and o.attempt = settled.attempt and o.state = 'confirmed';
  elsif unseen is not null then
    verdict := 'unsettled'; attempt := unseen;
  elsif last.state = 'intent' and (last.epoch, last.holder) is not distinct from (me.epoch, me.holder) then
    -- A thread of this owner is about to send it, under its key.
    verdict := 'send'; attempt := last.attempt; idempotency_key := last.idempotency_key;
  else
    if exists (select from "public"."charges_operations" o where o.work_item = item and o.idempotency_key = key and o.effect = 'compensated') then
      raise exception using errcode = 'FL003', message = format('fencedlock: the key of %s belongs to an attempt that was compensated', item),
        hint = 'The receiver would repeat that answer and do nothing: use another key.';
    end if;
    verdict := 'send'; idempotency_key := key; answer := null;
    if last.state = 'intent' then
      -- It was not sent: whoever meant to needed this table's word for it first.
      attempt := last.attempt;
      update "public"."charges" o set epoch = me.epoch, holder = me.holder, idempotency_key = key, key_ttl = remembered, request = what,
             intended_at = clock_timestamp()
       where o.work_item = item and o.attempt = last.attempt;
    else
      attempt := coalesce(last.attempt, 0) + 1;
      insert into "public"."charges" (work_item, attempt, state, epoch, holder, idempotency_key, key_ttl, request)
        values (item, attempt, 'intent', me.epoch, me.holder, key, remembered, what);
    end if;
  end if;
end $$;


ALTER FUNCTION public.charges_begin(item text, key text, ttl interval, what jsonb, OUT verdict text, OUT attempt integer, OUT idempotency_key text, OUT answer text) OWNER TO owner_aee2f75;

--
-- Name: charges_elsewhere(text, integer); Type: FUNCTION; Schema: public; Owner: owner_aee2f75
--

CREATE FUNCTION public.charges_elsewhere(item text, which integer) RETURNS boolean
    LANGUAGE sql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
  select exists (select from "public"."charges_operations" o
                  where o.work_item = item and o.attempt <> which and (o.unsettled or o.state = 'confirmed' or o.effect = 'happened'))
$$;


ALTER FUNCTION public.charges_elsewhere(item text, which integer) OWNER TO owner_aee2f75;

--
-- Name: charges_ended(text, integer, text, text); Type: FUNCTION; Schema: public; Owner: owner_aee2f75
--

CREATE FUNCTION public.charges_ended(item text, which integer, outcome text, said text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
#variable_conflict use_column
declare settled text; sent xid;
begin
  perform "public"."charges_owner"(item);
  -- Whoever made the call before that it was sent was committed would forget the call with it. No such program runs even once.
  select o.xmin into sent from "public"."charges" o where o.work_item = item and o.attempt = which and o.state = 'sent';
  if sent = pg_current_xact_id()::xid then
    raise exception using errcode = '25001', message = 'fencedlock: that it was sent has to be committed before the call is made, and is not yet',
      hint = 'End the transaction after each step: most clients do with autocommit. Look up at the receiver what became of this call.';
  end if;
  select s.effect into settled from "public"."charges_settlements" s where s.work_item = item and s.attempt = which order by s.id desc limit 1;
  if outcome is null or outcome not in ('confirmed', 'failed', 'unknown') then
    raise exception using errcode = '22023', message = format('fencedlock: an outcome is confirmed, failed or unknown, and not %s', coalesce(outcome, 'null'));
  end if;
  -- Also where somebody settled it meanwhile: then both are on record, and the view says when they differ. That it happened counts more than an
  -- owner's look before. That it failed says nothing about a packet that was sent earlier.
  update "public"."charges" o set state = case when outcome = 'failed' and o.sends > 1 then 'unknown' else outcome end, effect = null, answer = said,
         ended_at = clock_timestamp(),
         contradicts = coalesce(outcome = 'confirmed' and settled = 'absent' or outcome = 'failed' and o.sends = 1 and settled <> 'absent', false)
   where o.work_item = item and o.attempt = which
     and (o.state in ('sent', 'unknown') or outcome = 'confirmed' and o.state = 'reconciled' and o.effect = 'absent');
  if not found then
    raise exception using errcode = 'FL003', message = format('fencedlock: attempt %s at %s is not under way', which, item),
      hint = 'It was not sent, or its outcome is on record.';
  end if;
end $$;


ALTER FUNCTION public.charges_ended(item text, which integer, outcome text, said text) OWNER TO owner_aee2f75;

--
-- Name: charges_owner(text); Type: FUNCTION; Schema: public; Owner: owner_aee2f75
--

CREATE FUNCTION public.charges_owner(item text, OUT epoch bigint, OUT holder text) RETURNS record
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
declare claimed text; is_checked boolean; can_check boolean;
begin
  if current_setting('transaction_isolation') <> 'read committed' then
    raise exception using errcode = '25001', message = 'fencedlock: a ledger is written to at READ COMMITTED';
  end if;
  select substr(c, length('team-aee2f75/import=') + 1) into claimed
    from unnest(string_to_array(current_setting('fencedlock.claim', true), chr(10))) c where starts_with(c, 'team-aee2f75/import=') limit 1;
  -- fencedlock.enter passes over a claim that is not checked, and over one whose lock has no function in this database. The function of a
  -- removed guard looks up no claim.
  is_checked := claimed ~ '^[0-9]{1,16}@[0-9a-f-]{36}-checked$';
  can_check := exists (select from pg_proc p where p.pronamespace = to_regnamespace('fencedlock')
                          and p.proname = ('lock:' || left(encode(sha256(convert_to('team-aee2f75/import', 'UTF8')), 'hex'), 16) || ':enter')::name
                          and strpos(p.prosrc, 'claim = line') > 0);
  if can_check and is_checked then
    perform fencedlock.enter(current_setting('fencedlock.claim'));
  elsif not (can_check and claimed is null)
    and not exists (select from pg_trigger t where t.tgrelid = '"public"."charges"'::regclass and starts_with(t.tgname::text, 'fencedlock_') and t.tgenabled = 'A') then
    raise exception using errcode = 'FL004', message = 'fencedlock: ledger ' || '"public"."charges"'::regclass::text || ' is not guarded, so anybody could claim to own the lock',
      hint = 'Call it in a hold of a lock with checked transactions, or list it in spec.postgres.tables of a WriteBoundary of the lock.';
  end if;
  -- What is about to be believed has to be on disk.
  if current_setting('synchronous_commit') = 'off' then
    perform set_config('synchronous_commit', 'on', true);
  end if;
  -- The guard judges the claim, and keeps the next owner out until this transaction ends.
  update "public"."charges" set state = state where false;
  -- Other threads that are at this work item, and people who settle it, wait.
  perform pg_advisory_xact_lock(hashtextextended(item, '"public"."charges"'::regclass::oid::bigint));
  if claimed is null then
    raise exception using errcode = 'FL001', message = 'fencedlock: no claim for lock ' || 'team-aee2f75/import',
      hint = 'Only the owner of that lock may record an operation. Acquire the lock with fencedlock run or a fencedlock library. For details, run: fencedlock explain FL001';
  end if;
  epoch := split_part(claimed, '@', 1)::bigint;
  holder := substr(claimed, strpos(claimed, '@') + 1);
end $_$;


ALTER FUNCTION public.charges_owner(item text, OUT epoch bigint, OUT holder text) OWNER TO owner_aee2f75;

--
-- Name: charges_reconciled(text, integer, text, text); Type: FUNCTION; Schema: public; Owner: owner_aee2f75
--

CREATE FUNCTION public.charges_reconciled(item text, which integer, known text, reason text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
#variable_conflict use_column
declare me record;
begin
  select * into me from "public"."charges_owner"(item);
  update "public"."charges" o set state = 'reconciled', effect = known, answer = reason, epoch = me.epoch, holder = me.holder, ended_at = clock_timestamp()
   where o.work_item = item and o.attempt = which and o.state in ('sent', 'unknown')
     and not exists (select from "public"."charges_settlements" s where s.work_item = item and s.attempt = which);
  if not found then
    raise exception using errcode = 'FL003', message = format('fencedlock: attempt %s at %s has nothing to reconcile', which, item),
      hint = 'It was not sent, or its outcome is on record.';
  end if;
end $$;


ALTER FUNCTION public.charges_reconciled(item text, which integer, known text, reason text) OWNER TO owner_aee2f75;

--
-- Name: charges_resent(text, integer); Type: FUNCTION; Schema: public; Owner: owner_aee2f75
--

CREATE FUNCTION public.charges_resent(item text, which integer) RETURNS text
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
#variable_conflict use_column
declare me record; now_key text; mine xid := pg_current_xact_id()::xid; written xid;
begin
  select * into me from "public"."charges_owner"(item);
  update "public"."charges" o set state = 'sent', sends = o.sends + 1, sent_at = clock_timestamp(), epoch = me.epoch, holder = me.holder, ended_at = null
   where o.work_item = item and o.attempt = which and o.state in ('sent', 'unknown') and o.idempotency_key is not null
     and (o.key_ttl is null or clock_timestamp() < o.first_sent_at + o.key_ttl)
     and not exists (select from "public"."charges_settlements" s where s.work_item = item and s.attempt = which)
     and not "public"."charges_elsewhere"(item, which)
  returning o.idempotency_key, o.xmin into now_key, written;
  if not found then
    raise exception using errcode = 'FL003', message = format('fencedlock: attempt %s at %s cannot be repeated', which, item),
      hint = 'It has no idempotency key, the receiver has forgotten the key by now, its outcome is known, or another attempt took effect. Ask the '
             'receiver, and settle it.';
  end if;
  if written <> mine then
    raise exception using errcode = '25001', message = 'fencedlock: each step of a ledger is a transaction of its own, and this one is within a savepoint';
  end if;
  return now_key;
end $$;


ALTER FUNCTION public.charges_resent(item text, which integer) OWNER TO owner_aee2f75;

--
-- Name: charges_sent(text, integer); Type: FUNCTION; Schema: public; Owner: owner_aee2f75
--

CREATE FUNCTION public.charges_sent(item text, which integer) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
#variable_conflict use_column
declare me record; mine xid := pg_current_xact_id()::xid; intended xid; written xid;
begin
  select * into me from "public"."charges_owner"(item);
  select o.xmin into intended from "public"."charges" o where o.work_item = item and o.attempt = which;
  update "public"."charges" o set state = 'sent', sends = 1, sent_at = clock_timestamp(), first_sent_at = clock_timestamp(), epoch = me.epoch, holder = me.holder
   where o.work_item = item and o.attempt = which and o.state = 'intent' and o.epoch = me.epoch and o.holder = me.holder
     and not "public"."charges_elsewhere"(item, which)
  returning o.xmin into written;
  if not found then
    raise exception using errcode = 'FL003', message = format('fencedlock: attempt %s at %s is not yours to send', which, item),
      hint = 'It was sent already, another owner has begun it, or another attempt took effect: ask what may be done about it.';
  end if;
  -- A client that commits nothing between the steps, or only a savepoint, would make the call and could lose every word about it.
  if intended = mine or written <> mine then
    raise exception using errcode = '25001', message = 'fencedlock: each step of a ledger is a transaction of its own, and this one is part of a larger one',
      hint = 'End the transaction after each step, before the call is made: most clients do with autocommit. A savepoint around the step, also one that a driver '
             'makes by itself, is part of a larger transaction.';
  end if;
end $$;


ALTER FUNCTION public.charges_sent(item text, which integer) OWNER TO owner_aee2f75;

--
-- Name: charges_settle(text, integer, text, text, text); Type: FUNCTION; Schema: public; Owner: owner_aee2f75
--

CREATE FUNCTION public.charges_settle(item text, which integer, known text, who text, reason text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
begin
  perform pg_advisory_xact_lock(hashtextextended(item, '"public"."charges"'::regclass::oid::bigint));
  if not exists (select from "public"."charges_operations" o where o.work_item = item and o.attempt = which and o.sent_at is not null) then
    raise exception using errcode = 'FL003', message = format('fencedlock: there is no attempt %s at %s that was sent', which, item);
  end if;
  insert into "public"."charges_settlements" (work_item, attempt, effect, settled_by, why) values (item, which, known, who, reason);
end $$;


ALTER FUNCTION public.charges_settle(item text, which integer, known text, who text, reason text) OWNER TO owner_aee2f75;

--
-- Name: import_db_f6ef23c5_canary_claim; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.import_db_f6ef23c5_canary_claim
    START WITH 0
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.import_db_f6ef23c5_canary_claim OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_canary_epoch; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.import_db_f6ef23c5_canary_epoch
    START WITH 0
    INCREMENT BY 1
    MINVALUE 0
    MAXVALUE 9007199254740991
    CACHE 1;


ALTER TABLE fencedlock.import_db_f6ef23c5_canary_epoch OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_canary_exempt_seen; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.import_db_f6ef23c5_canary_exempt_seen
    START WITH -9223372036854775808
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.import_db_f6ef23c5_canary_exempt_seen OWNER TO operator_aee2f75;

SET default_tablespace = '';

SET default_table_access_method = heap;

--
-- Name: import_db_f6ef23c5_canary_fence; Type: TABLE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE TABLE fencedlock.import_db_f6ef23c5_canary_fence (
    only_row boolean DEFAULT true NOT NULL,
    boundary text NOT NULL,
    lock text NOT NULL,
    epoch bigint DEFAULT 0 NOT NULL,
    claim text,
    activated_at timestamp with time zone,
    nonce text DEFAULT (gen_random_uuid())::text NOT NULL,
    declared text DEFAULT ''::text NOT NULL,
    generation bigint DEFAULT 0 NOT NULL,
    guard text DEFAULT ''::text NOT NULL,
    guarded oid[] DEFAULT '{}'::oid[] NOT NULL,
    CONSTRAINT import_db_f6ef23c5_canary_fence_epoch_check CHECK (((epoch >= 0) AND (epoch <= '9007199254740991'::bigint))),
    CONSTRAINT import_db_f6ef23c5_canary_fence_only_row_check CHECK (only_row)
);


ALTER TABLE fencedlock.import_db_f6ef23c5_canary_fence OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_canary_floor; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.import_db_f6ef23c5_canary_floor
    START WITH 0
    INCREMENT BY 1
    MINVALUE 0
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.import_db_f6ef23c5_canary_floor OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_canary_home; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.import_db_f6ef23c5_canary_home
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.import_db_f6ef23c5_canary_home OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_canary_last; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.import_db_f6ef23c5_canary_last
    START WITH 0
    INCREMENT BY 1
    MINVALUE 0
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.import_db_f6ef23c5_canary_last OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_canary_last_claim; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.import_db_f6ef23c5_canary_last_claim
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.import_db_f6ef23c5_canary_last_claim OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_canary_last_login; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.import_db_f6ef23c5_canary_last_login
    START WITH -9223372036854775808
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.import_db_f6ef23c5_canary_last_login OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_canary_let_in; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.import_db_f6ef23c5_canary_let_in
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.import_db_f6ef23c5_canary_let_in OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_canary_opened; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.import_db_f6ef23c5_canary_opened
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.import_db_f6ef23c5_canary_opened OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_canary_refused; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.import_db_f6ef23c5_canary_refused
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.import_db_f6ef23c5_canary_refused OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_canary_refused_takes; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.import_db_f6ef23c5_canary_refused_takes
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.import_db_f6ef23c5_canary_refused_takes OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_canary_seen; Type: TABLE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE TABLE fencedlock.import_db_f6ef23c5_canary_seen (
    role text NOT NULL,
    application text NOT NULL,
    claim text,
    at timestamp with time zone NOT NULL
);


ALTER TABLE fencedlock.import_db_f6ef23c5_canary_seen OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_canary_terminated; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.import_db_f6ef23c5_canary_terminated
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.import_db_f6ef23c5_canary_terminated OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_canary_thing; Type: TABLE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE TABLE fencedlock.import_db_f6ef23c5_canary_thing (
    id integer NOT NULL,
    marker text NOT NULL
);


ALTER TABLE fencedlock.import_db_f6ef23c5_canary_thing OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_canary_writer_seen; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.import_db_f6ef23c5_canary_writer_seen
    START WITH -9223372036854775808
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.import_db_f6ef23c5_canary_writer_seen OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_claim; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.import_db_f6ef23c5_claim
    START WITH 0
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.import_db_f6ef23c5_claim OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_epoch; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.import_db_f6ef23c5_epoch
    START WITH 0
    INCREMENT BY 1
    MINVALUE 0
    MAXVALUE 9007199254740991
    CACHE 1;


ALTER TABLE fencedlock.import_db_f6ef23c5_epoch OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_exempt_seen; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.import_db_f6ef23c5_exempt_seen
    START WITH -9223372036854775808
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.import_db_f6ef23c5_exempt_seen OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_fence; Type: TABLE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE TABLE fencedlock.import_db_f6ef23c5_fence (
    only_row boolean DEFAULT true NOT NULL,
    boundary text NOT NULL,
    lock text NOT NULL,
    epoch bigint DEFAULT 0 NOT NULL,
    claim text,
    activated_at timestamp with time zone,
    nonce text DEFAULT (gen_random_uuid())::text NOT NULL,
    declared text DEFAULT ''::text NOT NULL,
    generation bigint DEFAULT 0 NOT NULL,
    guard text DEFAULT ''::text NOT NULL,
    guarded oid[] DEFAULT '{}'::oid[] NOT NULL,
    CONSTRAINT import_db_f6ef23c5_fence_epoch_check CHECK (((epoch >= 0) AND (epoch <= '9007199254740991'::bigint))),
    CONSTRAINT import_db_f6ef23c5_fence_only_row_check CHECK (only_row)
);


ALTER TABLE fencedlock.import_db_f6ef23c5_fence OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_floor; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.import_db_f6ef23c5_floor
    START WITH 0
    INCREMENT BY 1
    MINVALUE 0
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.import_db_f6ef23c5_floor OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_home; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.import_db_f6ef23c5_home
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.import_db_f6ef23c5_home OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_last; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.import_db_f6ef23c5_last
    START WITH 0
    INCREMENT BY 1
    MINVALUE 0
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.import_db_f6ef23c5_last OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_last_claim; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.import_db_f6ef23c5_last_claim
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.import_db_f6ef23c5_last_claim OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_last_login; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.import_db_f6ef23c5_last_login
    START WITH -9223372036854775808
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.import_db_f6ef23c5_last_login OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_let_in; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.import_db_f6ef23c5_let_in
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.import_db_f6ef23c5_let_in OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_opened; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.import_db_f6ef23c5_opened
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.import_db_f6ef23c5_opened OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_refused; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.import_db_f6ef23c5_refused
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.import_db_f6ef23c5_refused OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_refused_takes; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.import_db_f6ef23c5_refused_takes
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.import_db_f6ef23c5_refused_takes OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_seen; Type: TABLE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE TABLE fencedlock.import_db_f6ef23c5_seen (
    role text NOT NULL,
    application text NOT NULL,
    claim text,
    at timestamp with time zone NOT NULL
);


ALTER TABLE fencedlock.import_db_f6ef23c5_seen OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_terminated; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.import_db_f6ef23c5_terminated
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.import_db_f6ef23c5_terminated OWNER TO operator_aee2f75;

--
-- Name: import_db_f6ef23c5_writer_seen; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.import_db_f6ef23c5_writer_seen
    START WITH -9223372036854775808
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.import_db_f6ef23c5_writer_seen OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_0_count; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_0_count
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_0_count OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_0_pair; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_0_pair
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_0_pair OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_0_time; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_0_time
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_0_time OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_10_count; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_10_count
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_10_count OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_10_pair; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_10_pair
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_10_pair OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_10_time; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_10_time
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_10_time OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_11_count; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_11_count
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_11_count OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_11_pair; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_11_pair
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_11_pair OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_11_time; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_11_time
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_11_time OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_12_count; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_12_count
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_12_count OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_12_pair; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_12_pair
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_12_pair OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_12_time; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_12_time
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_12_time OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_13_count; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_13_count
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_13_count OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_13_pair; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_13_pair
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_13_pair OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_13_time; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_13_time
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_13_time OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_14_count; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_14_count
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_14_count OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_14_pair; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_14_pair
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_14_pair OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_14_time; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_14_time
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_14_time OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_15_count; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_15_count
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_15_count OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_15_pair; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_15_pair
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_15_pair OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_15_time; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_15_time
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_15_time OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_1_count; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_1_count
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_1_count OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_1_pair; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_1_pair
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_1_pair OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_1_time; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_1_time
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_1_time OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_2_count; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_2_count
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_2_count OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_2_pair; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_2_pair
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_2_pair OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_2_time; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_2_time
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_2_time OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_3_count; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_3_count
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_3_count OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_3_pair; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_3_pair
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_3_pair OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_3_time; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_3_time
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_3_time OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_4_count; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_4_count
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_4_count OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_4_pair; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_4_pair
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_4_pair OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_4_time; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_4_time
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_4_time OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_5_count; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_5_count
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_5_count OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_5_pair; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_5_pair
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_5_pair OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_5_time; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_5_time
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_5_time OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_6_count; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_6_count
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_6_count OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_6_pair; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_6_pair
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_6_pair OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_6_time; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_6_time
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_6_time OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_7_count; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_7_count
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_7_count OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_7_pair; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_7_pair
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_7_pair OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_7_time; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_7_time
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_7_time OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_8_count; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_8_count
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_8_count OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_8_pair; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_8_pair
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_8_pair OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_8_time; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_8_time
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_8_time OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_9_count; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_9_count
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_9_count OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_9_pair; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_9_pair
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_9_pair OWNER TO operator_aee2f75;

--
-- Name: observed_report_db_8aaaf15d_9_time; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.observed_report_db_8aaaf15d_9_time
    START WITH 1
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.observed_report_db_8aaaf15d_9_time OWNER TO operator_aee2f75;

--
-- Name: report_db_8aaaf15d_claim; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.report_db_8aaaf15d_claim
    START WITH 0
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.report_db_8aaaf15d_claim OWNER TO operator_aee2f75;

--
-- Name: report_db_8aaaf15d_epoch; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.report_db_8aaaf15d_epoch
    START WITH 0
    INCREMENT BY 1
    MINVALUE 0
    MAXVALUE 9007199254740991
    CACHE 1;


ALTER TABLE fencedlock.report_db_8aaaf15d_epoch OWNER TO operator_aee2f75;

--
-- Name: report_db_8aaaf15d_exempt_seen; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.report_db_8aaaf15d_exempt_seen
    START WITH -9223372036854775808
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.report_db_8aaaf15d_exempt_seen OWNER TO operator_aee2f75;

--
-- Name: report_db_8aaaf15d_fence; Type: TABLE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE TABLE fencedlock.report_db_8aaaf15d_fence (
    only_row boolean DEFAULT true NOT NULL,
    boundary text NOT NULL,
    lock text NOT NULL,
    epoch bigint DEFAULT 0 NOT NULL,
    claim text,
    activated_at timestamp with time zone,
    nonce text DEFAULT (gen_random_uuid())::text NOT NULL,
    declared text DEFAULT ''::text NOT NULL,
    generation bigint DEFAULT 0 NOT NULL,
    guard text DEFAULT ''::text NOT NULL,
    guarded oid[] DEFAULT '{}'::oid[] NOT NULL,
    CONSTRAINT report_db_8aaaf15d_fence_epoch_check CHECK (((epoch >= 0) AND (epoch <= '9007199254740991'::bigint))),
    CONSTRAINT report_db_8aaaf15d_fence_only_row_check CHECK (only_row)
);


ALTER TABLE fencedlock.report_db_8aaaf15d_fence OWNER TO operator_aee2f75;

--
-- Name: report_db_8aaaf15d_floor; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.report_db_8aaaf15d_floor
    START WITH 0
    INCREMENT BY 1
    MINVALUE 0
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.report_db_8aaaf15d_floor OWNER TO operator_aee2f75;

--
-- Name: report_db_8aaaf15d_home; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.report_db_8aaaf15d_home
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.report_db_8aaaf15d_home OWNER TO operator_aee2f75;

--
-- Name: report_db_8aaaf15d_last; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.report_db_8aaaf15d_last
    START WITH 0
    INCREMENT BY 1
    MINVALUE 0
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.report_db_8aaaf15d_last OWNER TO operator_aee2f75;

--
-- Name: report_db_8aaaf15d_last_claim; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.report_db_8aaaf15d_last_claim
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.report_db_8aaaf15d_last_claim OWNER TO operator_aee2f75;

--
-- Name: report_db_8aaaf15d_last_login; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.report_db_8aaaf15d_last_login
    START WITH -9223372036854775808
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.report_db_8aaaf15d_last_login OWNER TO operator_aee2f75;

--
-- Name: report_db_8aaaf15d_let_in; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.report_db_8aaaf15d_let_in
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.report_db_8aaaf15d_let_in OWNER TO operator_aee2f75;

--
-- Name: report_db_8aaaf15d_opened; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.report_db_8aaaf15d_opened
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.report_db_8aaaf15d_opened OWNER TO operator_aee2f75;

--
-- Name: report_db_8aaaf15d_refused; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.report_db_8aaaf15d_refused
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.report_db_8aaaf15d_refused OWNER TO operator_aee2f75;

--
-- Name: report_db_8aaaf15d_refused_takes; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.report_db_8aaaf15d_refused_takes
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.report_db_8aaaf15d_refused_takes OWNER TO operator_aee2f75;

--
-- Name: report_db_8aaaf15d_seen; Type: TABLE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE TABLE fencedlock.report_db_8aaaf15d_seen (
    role text NOT NULL,
    application text NOT NULL,
    claim text,
    at timestamp with time zone NOT NULL
);


ALTER TABLE fencedlock.report_db_8aaaf15d_seen OWNER TO operator_aee2f75;

--
-- Name: report_db_8aaaf15d_terminated; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.report_db_8aaaf15d_terminated
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.report_db_8aaaf15d_terminated OWNER TO operator_aee2f75;

--
-- Name: report_db_8aaaf15d_writer_seen; Type: SEQUENCE; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE SEQUENCE fencedlock.report_db_8aaaf15d_writer_seen
    START WITH -9223372036854775808
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.report_db_8aaaf15d_writer_seen OWNER TO operator_aee2f75;

--
-- Name: stock_db_38973b06_canary_claim; Type: SEQUENCE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE SEQUENCE fencedlock.stock_db_38973b06_canary_claim
    START WITH 0
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.stock_db_38973b06_canary_claim OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_canary_epoch; Type: SEQUENCE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE SEQUENCE fencedlock.stock_db_38973b06_canary_epoch
    START WITH 0
    INCREMENT BY 1
    MINVALUE 0
    MAXVALUE 9007199254740991
    CACHE 1;


ALTER TABLE fencedlock.stock_db_38973b06_canary_epoch OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_canary_exempt_seen; Type: SEQUENCE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE SEQUENCE fencedlock.stock_db_38973b06_canary_exempt_seen
    START WITH -9223372036854775808
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.stock_db_38973b06_canary_exempt_seen OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_canary_fence; Type: TABLE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE TABLE fencedlock.stock_db_38973b06_canary_fence (
    only_row boolean DEFAULT true NOT NULL,
    boundary text NOT NULL,
    lock text NOT NULL,
    epoch bigint DEFAULT 0 NOT NULL,
    claim text,
    activated_at timestamp with time zone,
    nonce text DEFAULT (gen_random_uuid())::text NOT NULL,
    declared text DEFAULT ''::text NOT NULL,
    generation bigint DEFAULT 0 NOT NULL,
    guard text DEFAULT ''::text NOT NULL,
    guarded oid[] DEFAULT '{}'::oid[] NOT NULL,
    CONSTRAINT stock_db_38973b06_canary_fence_epoch_check CHECK (((epoch >= 0) AND (epoch <= '9007199254740991'::bigint))),
    CONSTRAINT stock_db_38973b06_canary_fence_only_row_check CHECK (only_row)
);


ALTER TABLE fencedlock.stock_db_38973b06_canary_fence OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_canary_floor; Type: SEQUENCE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE SEQUENCE fencedlock.stock_db_38973b06_canary_floor
    START WITH 0
    INCREMENT BY 1
    MINVALUE 0
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.stock_db_38973b06_canary_floor OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_canary_home; Type: SEQUENCE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE SEQUENCE fencedlock.stock_db_38973b06_canary_home
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.stock_db_38973b06_canary_home OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_canary_last; Type: SEQUENCE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE SEQUENCE fencedlock.stock_db_38973b06_canary_last
    START WITH 0
    INCREMENT BY 1
    MINVALUE 0
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.stock_db_38973b06_canary_last OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_canary_last_claim; Type: SEQUENCE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE SEQUENCE fencedlock.stock_db_38973b06_canary_last_claim
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.stock_db_38973b06_canary_last_claim OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_canary_last_login; Type: SEQUENCE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE SEQUENCE fencedlock.stock_db_38973b06_canary_last_login
    START WITH -9223372036854775808
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.stock_db_38973b06_canary_last_login OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_canary_let_in; Type: SEQUENCE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE SEQUENCE fencedlock.stock_db_38973b06_canary_let_in
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.stock_db_38973b06_canary_let_in OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_canary_opened; Type: SEQUENCE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE SEQUENCE fencedlock.stock_db_38973b06_canary_opened
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.stock_db_38973b06_canary_opened OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_canary_refused; Type: SEQUENCE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE SEQUENCE fencedlock.stock_db_38973b06_canary_refused
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.stock_db_38973b06_canary_refused OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_canary_refused_takes; Type: SEQUENCE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE SEQUENCE fencedlock.stock_db_38973b06_canary_refused_takes
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.stock_db_38973b06_canary_refused_takes OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_canary_seen; Type: TABLE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE TABLE fencedlock.stock_db_38973b06_canary_seen (
    role text NOT NULL,
    application text NOT NULL,
    claim text,
    at timestamp with time zone NOT NULL
);


ALTER TABLE fencedlock.stock_db_38973b06_canary_seen OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_canary_terminated; Type: SEQUENCE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE SEQUENCE fencedlock.stock_db_38973b06_canary_terminated
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.stock_db_38973b06_canary_terminated OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_canary_thing; Type: TABLE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE TABLE fencedlock.stock_db_38973b06_canary_thing (
    id integer NOT NULL,
    marker text NOT NULL
);


ALTER TABLE fencedlock.stock_db_38973b06_canary_thing OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_canary_writer_seen; Type: SEQUENCE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE SEQUENCE fencedlock.stock_db_38973b06_canary_writer_seen
    START WITH -9223372036854775808
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.stock_db_38973b06_canary_writer_seen OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_claim; Type: SEQUENCE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE SEQUENCE fencedlock.stock_db_38973b06_claim
    START WITH 0
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.stock_db_38973b06_claim OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_epoch; Type: SEQUENCE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE SEQUENCE fencedlock.stock_db_38973b06_epoch
    START WITH 0
    INCREMENT BY 1
    MINVALUE 0
    MAXVALUE 9007199254740991
    CACHE 1;


ALTER TABLE fencedlock.stock_db_38973b06_epoch OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_exempt_seen; Type: SEQUENCE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE SEQUENCE fencedlock.stock_db_38973b06_exempt_seen
    START WITH -9223372036854775808
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.stock_db_38973b06_exempt_seen OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_fence; Type: TABLE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE TABLE fencedlock.stock_db_38973b06_fence (
    only_row boolean DEFAULT true NOT NULL,
    boundary text NOT NULL,
    lock text NOT NULL,
    epoch bigint DEFAULT 0 NOT NULL,
    claim text,
    activated_at timestamp with time zone,
    nonce text DEFAULT (gen_random_uuid())::text NOT NULL,
    declared text DEFAULT ''::text NOT NULL,
    generation bigint DEFAULT 0 NOT NULL,
    guard text DEFAULT ''::text NOT NULL,
    guarded oid[] DEFAULT '{}'::oid[] NOT NULL,
    CONSTRAINT stock_db_38973b06_fence_epoch_check CHECK (((epoch >= 0) AND (epoch <= '9007199254740991'::bigint))),
    CONSTRAINT stock_db_38973b06_fence_only_row_check CHECK (only_row)
);


ALTER TABLE fencedlock.stock_db_38973b06_fence OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_floor; Type: SEQUENCE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE SEQUENCE fencedlock.stock_db_38973b06_floor
    START WITH 0
    INCREMENT BY 1
    MINVALUE 0
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.stock_db_38973b06_floor OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_home; Type: SEQUENCE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE SEQUENCE fencedlock.stock_db_38973b06_home
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.stock_db_38973b06_home OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_last; Type: SEQUENCE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE SEQUENCE fencedlock.stock_db_38973b06_last
    START WITH 0
    INCREMENT BY 1
    MINVALUE 0
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.stock_db_38973b06_last OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_last_claim; Type: SEQUENCE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE SEQUENCE fencedlock.stock_db_38973b06_last_claim
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.stock_db_38973b06_last_claim OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_last_login; Type: SEQUENCE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE SEQUENCE fencedlock.stock_db_38973b06_last_login
    START WITH -9223372036854775808
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.stock_db_38973b06_last_login OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_let_in; Type: SEQUENCE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE SEQUENCE fencedlock.stock_db_38973b06_let_in
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.stock_db_38973b06_let_in OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_opened; Type: SEQUENCE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE SEQUENCE fencedlock.stock_db_38973b06_opened
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.stock_db_38973b06_opened OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_refused; Type: SEQUENCE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE SEQUENCE fencedlock.stock_db_38973b06_refused
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.stock_db_38973b06_refused OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_refused_takes; Type: SEQUENCE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE SEQUENCE fencedlock.stock_db_38973b06_refused_takes
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.stock_db_38973b06_refused_takes OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_seen; Type: TABLE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE TABLE fencedlock.stock_db_38973b06_seen (
    role text NOT NULL,
    application text NOT NULL,
    claim text,
    at timestamp with time zone NOT NULL
);


ALTER TABLE fencedlock.stock_db_38973b06_seen OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_terminated; Type: SEQUENCE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE SEQUENCE fencedlock.stock_db_38973b06_terminated
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.stock_db_38973b06_terminated OWNER TO owner_aee2f75;

--
-- Name: stock_db_38973b06_writer_seen; Type: SEQUENCE; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE SEQUENCE fencedlock.stock_db_38973b06_writer_seen
    START WITH -9223372036854775808
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;


ALTER TABLE fencedlock.stock_db_38973b06_writer_seen OWNER TO owner_aee2f75;

--
-- Name: bookings; Type: TABLE; Schema: public; Owner: owner_aee2f75
--

CREATE TABLE public.bookings (
    statement text NOT NULL,
    booked_by text
);


ALTER TABLE public.bookings OWNER TO owner_aee2f75;

--
-- Name: charges; Type: TABLE; Schema: public; Owner: owner_aee2f75
--

CREATE TABLE public.charges (
    work_item text NOT NULL,
    attempt integer NOT NULL,
    state text NOT NULL,
    effect text,
    epoch bigint NOT NULL,
    holder text NOT NULL,
    idempotency_key text,
    key_ttl interval,
    request jsonb,
    answer text,
    sends integer DEFAULT 0 NOT NULL,
    contradicts boolean DEFAULT false NOT NULL,
    intended_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    first_sent_at timestamp with time zone,
    sent_at timestamp with time zone,
    ended_at timestamp with time zone,
    CONSTRAINT charges_attempt_check CHECK (((attempt >= 1) AND (attempt <= 10000))),
    CONSTRAINT charges_check CHECK (((state = 'intent'::text) = (sent_at IS NULL))),
    CONSTRAINT charges_check1 CHECK (((state = 'reconciled'::text) = (effect IS NOT NULL))),
    CONSTRAINT charges_effect_check CHECK ((effect = ANY (ARRAY['happened'::text, 'absent'::text, 'compensated'::text]))),
    CONSTRAINT charges_idempotency_key_check CHECK ((idempotency_key <> ''::text)),
    CONSTRAINT charges_state_check CHECK ((state = ANY (ARRAY['intent'::text, 'sent'::text, 'confirmed'::text, 'failed'::text, 'unknown'::text, 'reconciled'::text]))),
    CONSTRAINT charges_work_item_check CHECK (((work_item <> ''::text) AND (octet_length(work_item) <= 512)))
);


ALTER TABLE public.charges OWNER TO owner_aee2f75;

--
-- Name: charges_settlements; Type: TABLE; Schema: public; Owner: owner_aee2f75
--

CREATE TABLE public.charges_settlements (
    id bigint NOT NULL,
    work_item text NOT NULL,
    attempt integer NOT NULL,
    effect text NOT NULL,
    settled_by text NOT NULL,
    role text DEFAULT SESSION_USER NOT NULL,
    why text NOT NULL,
    settled_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    CONSTRAINT charges_settlements_effect_check CHECK ((effect = ANY (ARRAY['happened'::text, 'absent'::text, 'compensated'::text]))),
    CONSTRAINT charges_settlements_settled_by_check CHECK ((settled_by <> ''::text)),
    CONSTRAINT charges_settlements_why_check CHECK ((why <> ''::text))
);


ALTER TABLE public.charges_settlements OWNER TO owner_aee2f75;

--
-- Name: charges_operations; Type: VIEW; Schema: public; Owner: owner_aee2f75
--

CREATE VIEW public.charges_operations AS
 SELECT o.work_item,
    o.attempt,
        CASE
            WHEN (s.id IS NULL) THEN o.state
            ELSE 'reconciled'::text
        END AS state,
    COALESCE(s.effect, o.effect) AS effect,
    o.epoch,
    o.holder,
    o.idempotency_key,
    o.sends,
    o.intended_at,
    o.sent_at,
    o.ended_at,
    o.answer,
    s.settled_by,
    s.role AS settled_role,
    s.why,
    s.settled_at,
    (((o.state = ANY (ARRAY['sent'::text, 'unknown'::text])) OR o.contradicts) AND ((s.id IS NULL) OR (o.contradicts AND (s.settled_at < o.ended_at)))) AS unsettled,
    (o.contradicts AND (s.settled_at < o.ended_at)) AS contradicted,
    o.first_sent_at
   FROM (public.charges o
     LEFT JOIN LATERAL ( SELECT s_1.id,
            s_1.work_item,
            s_1.attempt,
            s_1.effect,
            s_1.settled_by,
            s_1.role,
            s_1.why,
            s_1.settled_at
           FROM public.charges_settlements s_1
          WHERE ((s_1.work_item = o.work_item) AND (s_1.attempt = o.attempt))
          ORDER BY s_1.id DESC
         LIMIT 1) s ON (true));


ALTER TABLE public.charges_operations OWNER TO owner_aee2f75;

--
-- Name: charges_repeated; Type: VIEW; Schema: public; Owner: owner_aee2f75
--

CREATE VIEW public.charges_repeated AS
 SELECT o.work_item,
    count(*) AS attempts,
    count(*) FILTER (WHERE (o.settled_at > o.last_sent)) AS reviewed
   FROM ( SELECT charges_operations.work_item,
            charges_operations.attempt,
            charges_operations.state,
            charges_operations.effect,
            charges_operations.epoch,
            charges_operations.holder,
            charges_operations.idempotency_key,
            charges_operations.sends,
            charges_operations.intended_at,
            charges_operations.sent_at,
            charges_operations.ended_at,
            charges_operations.answer,
            charges_operations.settled_by,
            charges_operations.settled_role,
            charges_operations.why,
            charges_operations.settled_at,
            charges_operations.unsettled,
            charges_operations.contradicted,
            charges_operations.first_sent_at,
            max(charges_operations.sent_at) OVER (PARTITION BY charges_operations.work_item) AS last_sent
           FROM public.charges_operations
          WHERE ((charges_operations.sent_at IS NOT NULL) AND (charges_operations.state <> 'failed'::text) AND (charges_operations.work_item IN ( SELECT a.work_item
                   FROM public.charges a
                  WHERE (a.attempt > 1))))) o
  GROUP BY o.work_item
 HAVING ((count(*) > 1) AND (count(*) FILTER (WHERE (o.settled_at > o.last_sent)) < count(*)));


ALTER TABLE public.charges_repeated OWNER TO owner_aee2f75;

--
-- Name: charges_settlements_id_seq; Type: SEQUENCE; Schema: public; Owner: owner_aee2f75
--

ALTER TABLE public.charges_settlements ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME public.charges_settlements_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: reports; Type: TABLE; Schema: public; Owner: owner_aee2f75
--

CREATE TABLE public.reports (
    month text NOT NULL,
    figures text
);


ALTER TABLE public.reports OWNER TO owner_aee2f75;

--
-- Name: stock; Type: TABLE; Schema: public; Owner: owner_aee2f75
--

CREATE TABLE public.stock (
    item text NOT NULL,
    pieces integer
);


ALTER TABLE public.stock OWNER TO owner_aee2f75;

--
-- Data for Name: import_db_f6ef23c5_canary_fence; Type: TABLE DATA; Schema: fencedlock; Owner: operator_aee2f75
--

INSERT INTO fencedlock.import_db_f6ef23c5_canary_fence VALUES (true, 'team-aee2f75/import-db', 'fencedlock.dev/canary/import_db_f6ef23c5', 105, NULL, '2027-01-05 04:53:46.386896+00', '1f6fe1c0-dddc-49f4-8a88-255cb2bccb02', '', 0, '', '{}');


--
-- Data for Name: import_db_f6ef23c5_canary_seen; Type: TABLE DATA; Schema: fencedlock; Owner: operator_aee2f75
--



--
-- Data for Name: import_db_f6ef23c5_canary_thing; Type: TABLE DATA; Schema: fencedlock; Owner: operator_aee2f75
--

INSERT INTO fencedlock.import_db_f6ef23c5_canary_thing VALUES (1, '18f7c67e7bc5a3bc-50');


--
-- Data for Name: import_db_f6ef23c5_fence; Type: TABLE DATA; Schema: fencedlock; Owner: operator_aee2f75
--

INSERT INTO fencedlock.import_db_f6ef23c5_fence VALUES (true, 'team-aee2f75/import-db', 'team-aee2f75/import', 2, 'team-aee2f75/import=2@web-b', '2027-01-05 04:53:56.31267+00', 'b16110ac-e670-4c0e-9f16-01c31d09f73e', 'cfcbf5d1-5d20-446d-993a-ac3232269e8e', 1, 'sha256:34d41ddefd6713fa8ae381327605c9b7ee50d68bdf36a6dfa5177b8e002fdf33', '{16390,16411}');


--
-- Data for Name: import_db_f6ef23c5_seen; Type: TABLE DATA; Schema: fencedlock; Owner: operator_aee2f75
--



--
-- Data for Name: report_db_8aaaf15d_fence; Type: TABLE DATA; Schema: fencedlock; Owner: operator_aee2f75
--

INSERT INTO fencedlock.report_db_8aaaf15d_fence VALUES (true, 'team-aee2f75/report-db', 'team-aee2f75/report', 2, 'team-aee2f75/report=2@web-b', '2027-01-05 04:53:58.085962+00', '839d9dae-1a66-4287-a00f-6e66ee113afd', '811c23e9-054f-4f6a-a5fe-387602a6ce30', 1, 'sha256:4afb8ad0ff061c55ed3dd037e84073823b241ec923ed5feb415c269b6c401331', '{16397}');


--
-- Data for Name: report_db_8aaaf15d_seen; Type: TABLE DATA; Schema: fencedlock; Owner: operator_aee2f75
--



--
-- Data for Name: stock_db_38973b06_canary_fence; Type: TABLE DATA; Schema: fencedlock; Owner: owner_aee2f75
--

INSERT INTO fencedlock.stock_db_38973b06_canary_fence VALUES (true, 'team-aee2f75/stock-db', 'fencedlock.dev/canary/stock_db_38973b06', 105, NULL, '2027-01-05 04:53:48.338362+00', '5d9621fc-db79-4682-a35f-6fcf71c29a4a', '', 0, '', '{}');


--
-- Data for Name: stock_db_38973b06_canary_seen; Type: TABLE DATA; Schema: fencedlock; Owner: owner_aee2f75
--



--
-- Data for Name: stock_db_38973b06_canary_thing; Type: TABLE DATA; Schema: fencedlock; Owner: owner_aee2f75
--

INSERT INTO fencedlock.stock_db_38973b06_canary_thing VALUES (1, '18f7c67f13616b87-50');


--
-- Data for Name: stock_db_38973b06_fence; Type: TABLE DATA; Schema: fencedlock; Owner: owner_aee2f75
--

INSERT INTO fencedlock.stock_db_38973b06_fence VALUES (true, 'team-aee2f75/stock-db', 'team-aee2f75/stock', 2, 'team-aee2f75/stock=2@web-b', '2027-01-05 04:53:59.353613+00', 'aa15a453-0226-4366-8ec3-0b6ce183da3f', 'c8d53f64-b788-4c1d-b2d8-25db53dfa9ef', 0, 'sha256:e12699a43883e364ac0b932216b24a4e18fa3402d188b7f61ce3af331b1a8096', '{16404}');


--
-- Data for Name: stock_db_38973b06_seen; Type: TABLE DATA; Schema: fencedlock; Owner: owner_aee2f75
--



--
-- Data for Name: bookings; Type: TABLE DATA; Schema: public; Owner: owner_aee2f75
--



--
-- Data for Name: charges; Type: TABLE DATA; Schema: public; Owner: owner_aee2f75
--

INSERT INTO public.charges VALUES ('begun', 1, 'intent', NULL, 2, 'web-b', 'charge-begun', '1 day', '{}', NULL, 0, false, '2027-01-05 04:54:03.86101+00', NULL, NULL, NULL);
INSERT INTO public.charges VALUES ('silent', 1, 'sent', NULL, 2, 'web-b', 'charge-silent', '1 day', '{}', NULL, 1, false, '2027-01-05 04:54:03.420597+00', '2027-01-05 04:54:04.527062+00', '2027-01-05 04:54:04.527062+00', NULL);
INSERT INTO public.charges VALUES ('settled', 1, 'sent', NULL, 2, 'web-b', 'charge-settled', '1 day', '{}', NULL, 1, false, '2027-01-05 04:54:04.103341+00', '2027-01-05 04:54:04.891253+00', '2027-01-05 04:54:04.891253+00', NULL);
INSERT INTO public.charges VALUES ('answered', 1, 'confirmed', NULL, 2, 'web-b', 'charge-answered', '1 day', '{}', 'ch_1', 1, false, '2027-01-05 04:54:03.224756+00', '2027-01-05 04:54:04.289923+00', '2027-01-05 04:54:04.289924+00', '2027-01-05 04:54:05.077953+00');
INSERT INTO public.charges VALUES ('refused', 1, 'failed', NULL, 2, 'web-b', 'charge-refused', '1 day', '{}', 'no funds', 1, false, '2027-01-05 04:54:03.63545+00', '2027-01-05 04:54:04.715176+00', '2027-01-05 04:54:04.715176+00', '2027-01-05 04:54:05.26766+00');


--
-- Data for Name: charges_settlements; Type: TABLE DATA; Schema: public; Owner: owner_aee2f75
--

INSERT INTO public.charges_settlements OVERRIDING SYSTEM VALUE VALUES (1, 'settled', 1, 'happened', 'on-call', 'people_aee2f75', 'it is listed', '2027-01-05 04:54:05.458398+00');


--
-- Data for Name: reports; Type: TABLE DATA; Schema: public; Owner: owner_aee2f75
--



--
-- Data for Name: stock; Type: TABLE DATA; Schema: public; Owner: owner_aee2f75
--



--
-- Name: import_db_f6ef23c5_canary_claim; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.import_db_f6ef23c5_canary_claim', 0, false);


--
-- Name: import_db_f6ef23c5_canary_epoch; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.import_db_f6ef23c5_canary_epoch', 105, true);


--
-- Name: import_db_f6ef23c5_canary_exempt_seen; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.import_db_f6ef23c5_canary_exempt_seen', -9223372036854775808, false);


--
-- Name: import_db_f6ef23c5_canary_floor; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.import_db_f6ef23c5_canary_floor', 0, false);


--
-- Name: import_db_f6ef23c5_canary_home; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.import_db_f6ef23c5_canary_home', 1, false);


--
-- Name: import_db_f6ef23c5_canary_last; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.import_db_f6ef23c5_canary_last', 0, false);


--
-- Name: import_db_f6ef23c5_canary_last_claim; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.import_db_f6ef23c5_canary_last_claim', 1, false);


--
-- Name: import_db_f6ef23c5_canary_last_login; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.import_db_f6ef23c5_canary_last_login', -9223372036854775808, false);


--
-- Name: import_db_f6ef23c5_canary_let_in; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.import_db_f6ef23c5_canary_let_in', 1, false);


--
-- Name: import_db_f6ef23c5_canary_opened; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.import_db_f6ef23c5_canary_opened', 1, false);


--
-- Name: import_db_f6ef23c5_canary_refused; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.import_db_f6ef23c5_canary_refused', 1, false);


--
-- Name: import_db_f6ef23c5_canary_refused_takes; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.import_db_f6ef23c5_canary_refused_takes', 1, false);


--
-- Name: import_db_f6ef23c5_canary_terminated; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.import_db_f6ef23c5_canary_terminated', 1, false);


--
-- Name: import_db_f6ef23c5_canary_writer_seen; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.import_db_f6ef23c5_canary_writer_seen', -9223372036854775808, false);


--
-- Name: import_db_f6ef23c5_claim; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.import_db_f6ef23c5_claim', 1442655583690370386, true);


--
-- Name: import_db_f6ef23c5_epoch; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.import_db_f6ef23c5_epoch', 2, true);


--
-- Name: import_db_f6ef23c5_exempt_seen; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.import_db_f6ef23c5_exempt_seen', 0, false);


--
-- Name: import_db_f6ef23c5_floor; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.import_db_f6ef23c5_floor', 0, false);


--
-- Name: import_db_f6ef23c5_home; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.import_db_f6ef23c5_home', 1799124791122988, true);


--
-- Name: import_db_f6ef23c5_last; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.import_db_f6ef23c5_last', 0, false);


--
-- Name: import_db_f6ef23c5_last_claim; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.import_db_f6ef23c5_last_claim', 1799124845, true);


--
-- Name: import_db_f6ef23c5_last_login; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.import_db_f6ef23c5_last_login', -4794756256493766277, true);


--
-- Name: import_db_f6ef23c5_let_in; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.import_db_f6ef23c5_let_in', 1, false);


--
-- Name: import_db_f6ef23c5_opened; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.import_db_f6ef23c5_opened', 1, false);


--
-- Name: import_db_f6ef23c5_refused; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.import_db_f6ef23c5_refused', 1, false);


--
-- Name: import_db_f6ef23c5_refused_takes; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.import_db_f6ef23c5_refused_takes', 1, false);


--
-- Name: import_db_f6ef23c5_terminated; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.import_db_f6ef23c5_terminated', 1, false);


--
-- Name: import_db_f6ef23c5_writer_seen; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.import_db_f6ef23c5_writer_seen', -4794756256493766277, true);


--
-- Name: observed_report_db_8aaaf15d_0_count; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_0_count', 1, false);


--
-- Name: observed_report_db_8aaaf15d_0_pair; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_0_pair', 1, false);


--
-- Name: observed_report_db_8aaaf15d_0_time; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_0_time', 1, false);


--
-- Name: observed_report_db_8aaaf15d_10_count; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_10_count', 1, false);


--
-- Name: observed_report_db_8aaaf15d_10_pair; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_10_pair', 1, false);


--
-- Name: observed_report_db_8aaaf15d_10_time; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_10_time', 1, false);


--
-- Name: observed_report_db_8aaaf15d_11_count; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_11_count', 1, false);


--
-- Name: observed_report_db_8aaaf15d_11_pair; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_11_pair', 1, false);


--
-- Name: observed_report_db_8aaaf15d_11_time; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_11_time', 1, false);


--
-- Name: observed_report_db_8aaaf15d_12_count; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_12_count', 1, false);


--
-- Name: observed_report_db_8aaaf15d_12_pair; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_12_pair', 1, false);


--
-- Name: observed_report_db_8aaaf15d_12_time; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_12_time', 1, false);


--
-- Name: observed_report_db_8aaaf15d_13_count; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_13_count', 1, false);


--
-- Name: observed_report_db_8aaaf15d_13_pair; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_13_pair', 1, false);


--
-- Name: observed_report_db_8aaaf15d_13_time; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_13_time', 1, false);


--
-- Name: observed_report_db_8aaaf15d_14_count; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_14_count', 1, false);


--
-- Name: observed_report_db_8aaaf15d_14_pair; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_14_pair', 1, false);


--
-- Name: observed_report_db_8aaaf15d_14_time; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_14_time', 1, false);


--
-- Name: observed_report_db_8aaaf15d_15_count; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_15_count', 1, false);


--
-- Name: observed_report_db_8aaaf15d_15_pair; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_15_pair', 1, false);


--
-- Name: observed_report_db_8aaaf15d_15_time; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_15_time', 1, false);


--
-- Name: observed_report_db_8aaaf15d_1_count; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_1_count', 1, false);


--
-- Name: observed_report_db_8aaaf15d_1_pair; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_1_pair', 1, false);


--
-- Name: observed_report_db_8aaaf15d_1_time; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_1_time', 1, false);


--
-- Name: observed_report_db_8aaaf15d_2_count; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_2_count', 1, false);


--
-- Name: observed_report_db_8aaaf15d_2_pair; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_2_pair', 1, false);


--
-- Name: observed_report_db_8aaaf15d_2_time; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_2_time', 1, false);


--
-- Name: observed_report_db_8aaaf15d_3_count; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_3_count', 1, false);


--
-- Name: observed_report_db_8aaaf15d_3_pair; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_3_pair', 1, false);


--
-- Name: observed_report_db_8aaaf15d_3_time; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_3_time', 1, false);


--
-- Name: observed_report_db_8aaaf15d_4_count; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_4_count', 1, false);


--
-- Name: observed_report_db_8aaaf15d_4_pair; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_4_pair', 1, false);


--
-- Name: observed_report_db_8aaaf15d_4_time; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_4_time', 1, false);


--
-- Name: observed_report_db_8aaaf15d_5_count; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_5_count', 1, false);


--
-- Name: observed_report_db_8aaaf15d_5_pair; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_5_pair', 1, false);


--
-- Name: observed_report_db_8aaaf15d_5_time; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_5_time', 1, false);


--
-- Name: observed_report_db_8aaaf15d_6_count; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_6_count', 1, false);


--
-- Name: observed_report_db_8aaaf15d_6_pair; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_6_pair', 1, false);


--
-- Name: observed_report_db_8aaaf15d_6_time; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_6_time', 1, false);


--
-- Name: observed_report_db_8aaaf15d_7_count; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_7_count', 1, false);


--
-- Name: observed_report_db_8aaaf15d_7_pair; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_7_pair', 1, false);


--
-- Name: observed_report_db_8aaaf15d_7_time; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_7_time', 1, false);


--
-- Name: observed_report_db_8aaaf15d_8_count; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_8_count', 1, false);


--
-- Name: observed_report_db_8aaaf15d_8_pair; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_8_pair', 1, false);


--
-- Name: observed_report_db_8aaaf15d_8_time; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_8_time', 1, false);


--
-- Name: observed_report_db_8aaaf15d_9_count; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_9_count', 1, false);


--
-- Name: observed_report_db_8aaaf15d_9_pair; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_9_pair', 1, false);


--
-- Name: observed_report_db_8aaaf15d_9_time; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.observed_report_db_8aaaf15d_9_time', 1, false);


--
-- Name: report_db_8aaaf15d_claim; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.report_db_8aaaf15d_claim', 8201610400200139563, true);


--
-- Name: report_db_8aaaf15d_epoch; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.report_db_8aaaf15d_epoch', 2, true);


--
-- Name: report_db_8aaaf15d_exempt_seen; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.report_db_8aaaf15d_exempt_seen', -9223372036854775808, false);


--
-- Name: report_db_8aaaf15d_floor; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.report_db_8aaaf15d_floor', 0, false);


--
-- Name: report_db_8aaaf15d_home; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.report_db_8aaaf15d_home', 1799124791122988, true);


--
-- Name: report_db_8aaaf15d_last; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.report_db_8aaaf15d_last', 0, false);


--
-- Name: report_db_8aaaf15d_last_claim; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.report_db_8aaaf15d_last_claim', 1, false);


--
-- Name: report_db_8aaaf15d_last_login; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.report_db_8aaaf15d_last_login', -9223372036854775808, false);


--
-- Name: report_db_8aaaf15d_let_in; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.report_db_8aaaf15d_let_in', 1, false);


--
-- Name: report_db_8aaaf15d_opened; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.report_db_8aaaf15d_opened', 1, false);


--
-- Name: report_db_8aaaf15d_refused; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.report_db_8aaaf15d_refused', 1, false);


--
-- Name: report_db_8aaaf15d_refused_takes; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.report_db_8aaaf15d_refused_takes', 1, false);


--
-- Name: report_db_8aaaf15d_terminated; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.report_db_8aaaf15d_terminated', 1, false);


--
-- Name: report_db_8aaaf15d_writer_seen; Type: SEQUENCE SET; Schema: fencedlock; Owner: operator_aee2f75
--

SELECT pg_catalog.setval('fencedlock.report_db_8aaaf15d_writer_seen', -9223372036854775808, false);


--
-- Name: stock_db_38973b06_canary_claim; Type: SEQUENCE SET; Schema: fencedlock; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('fencedlock.stock_db_38973b06_canary_claim', 0, false);


--
-- Name: stock_db_38973b06_canary_epoch; Type: SEQUENCE SET; Schema: fencedlock; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('fencedlock.stock_db_38973b06_canary_epoch', 105, true);


--
-- Name: stock_db_38973b06_canary_exempt_seen; Type: SEQUENCE SET; Schema: fencedlock; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('fencedlock.stock_db_38973b06_canary_exempt_seen', -9223372036854775808, false);


--
-- Name: stock_db_38973b06_canary_floor; Type: SEQUENCE SET; Schema: fencedlock; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('fencedlock.stock_db_38973b06_canary_floor', 0, false);


--
-- Name: stock_db_38973b06_canary_home; Type: SEQUENCE SET; Schema: fencedlock; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('fencedlock.stock_db_38973b06_canary_home', 1, false);


--
-- Name: stock_db_38973b06_canary_last; Type: SEQUENCE SET; Schema: fencedlock; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('fencedlock.stock_db_38973b06_canary_last', 0, false);


--
-- Name: stock_db_38973b06_canary_last_claim; Type: SEQUENCE SET; Schema: fencedlock; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('fencedlock.stock_db_38973b06_canary_last_claim', 1, false);


--
-- Name: stock_db_38973b06_canary_last_login; Type: SEQUENCE SET; Schema: fencedlock; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('fencedlock.stock_db_38973b06_canary_last_login', -9223372036854775808, false);


--
-- Name: stock_db_38973b06_canary_let_in; Type: SEQUENCE SET; Schema: fencedlock; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('fencedlock.stock_db_38973b06_canary_let_in', 1, false);


--
-- Name: stock_db_38973b06_canary_opened; Type: SEQUENCE SET; Schema: fencedlock; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('fencedlock.stock_db_38973b06_canary_opened', 1, false);


--
-- Name: stock_db_38973b06_canary_refused; Type: SEQUENCE SET; Schema: fencedlock; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('fencedlock.stock_db_38973b06_canary_refused', 1, false);


--
-- Name: stock_db_38973b06_canary_refused_takes; Type: SEQUENCE SET; Schema: fencedlock; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('fencedlock.stock_db_38973b06_canary_refused_takes', 1, false);


--
-- Name: stock_db_38973b06_canary_terminated; Type: SEQUENCE SET; Schema: fencedlock; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('fencedlock.stock_db_38973b06_canary_terminated', 1, false);


--
-- Name: stock_db_38973b06_canary_writer_seen; Type: SEQUENCE SET; Schema: fencedlock; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('fencedlock.stock_db_38973b06_canary_writer_seen', -9223372036854775808, false);


--
-- Name: stock_db_38973b06_claim; Type: SEQUENCE SET; Schema: fencedlock; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('fencedlock.stock_db_38973b06_claim', -636134227861069391, true);


--
-- Name: stock_db_38973b06_epoch; Type: SEQUENCE SET; Schema: fencedlock; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('fencedlock.stock_db_38973b06_epoch', 2, true);


--
-- Name: stock_db_38973b06_exempt_seen; Type: SEQUENCE SET; Schema: fencedlock; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('fencedlock.stock_db_38973b06_exempt_seen', -9223372036854775808, false);


--
-- Name: stock_db_38973b06_floor; Type: SEQUENCE SET; Schema: fencedlock; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('fencedlock.stock_db_38973b06_floor', 0, false);


--
-- Name: stock_db_38973b06_home; Type: SEQUENCE SET; Schema: fencedlock; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('fencedlock.stock_db_38973b06_home', 1799124791122988, true);


--
-- Name: stock_db_38973b06_last; Type: SEQUENCE SET; Schema: fencedlock; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('fencedlock.stock_db_38973b06_last', 0, false);


--
-- Name: stock_db_38973b06_last_claim; Type: SEQUENCE SET; Schema: fencedlock; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('fencedlock.stock_db_38973b06_last_claim', 1, false);


--
-- Name: stock_db_38973b06_last_login; Type: SEQUENCE SET; Schema: fencedlock; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('fencedlock.stock_db_38973b06_last_login', -9223372036854775808, false);


--
-- Name: stock_db_38973b06_let_in; Type: SEQUENCE SET; Schema: fencedlock; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('fencedlock.stock_db_38973b06_let_in', 1, false);


--
-- Name: stock_db_38973b06_opened; Type: SEQUENCE SET; Schema: fencedlock; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('fencedlock.stock_db_38973b06_opened', 1, false);


--
-- Name: stock_db_38973b06_refused; Type: SEQUENCE SET; Schema: fencedlock; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('fencedlock.stock_db_38973b06_refused', 1, false);


--
-- Name: stock_db_38973b06_refused_takes; Type: SEQUENCE SET; Schema: fencedlock; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('fencedlock.stock_db_38973b06_refused_takes', 1, false);


--
-- Name: stock_db_38973b06_terminated; Type: SEQUENCE SET; Schema: fencedlock; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('fencedlock.stock_db_38973b06_terminated', 1, false);


--
-- Name: stock_db_38973b06_writer_seen; Type: SEQUENCE SET; Schema: fencedlock; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('fencedlock.stock_db_38973b06_writer_seen', -9223372036854775808, false);


--
-- Name: charges_settlements_id_seq; Type: SEQUENCE SET; Schema: public; Owner: owner_aee2f75
--

SELECT pg_catalog.setval('public.charges_settlements_id_seq', 1, true);


--
-- Name: import_db_f6ef23c5_canary_fence import_db_f6ef23c5_canary_fence_pkey; Type: CONSTRAINT; Schema: fencedlock; Owner: operator_aee2f75
--

ALTER TABLE ONLY fencedlock.import_db_f6ef23c5_canary_fence
    ADD CONSTRAINT import_db_f6ef23c5_canary_fence_pkey PRIMARY KEY (only_row);


--
-- Name: import_db_f6ef23c5_canary_thing import_db_f6ef23c5_canary_thing_pkey; Type: CONSTRAINT; Schema: fencedlock; Owner: operator_aee2f75
--

ALTER TABLE ONLY fencedlock.import_db_f6ef23c5_canary_thing
    ADD CONSTRAINT import_db_f6ef23c5_canary_thing_pkey PRIMARY KEY (id);


--
-- Name: import_db_f6ef23c5_fence import_db_f6ef23c5_fence_pkey; Type: CONSTRAINT; Schema: fencedlock; Owner: operator_aee2f75
--

ALTER TABLE ONLY fencedlock.import_db_f6ef23c5_fence
    ADD CONSTRAINT import_db_f6ef23c5_fence_pkey PRIMARY KEY (only_row);


--
-- Name: report_db_8aaaf15d_fence report_db_8aaaf15d_fence_pkey; Type: CONSTRAINT; Schema: fencedlock; Owner: operator_aee2f75
--

ALTER TABLE ONLY fencedlock.report_db_8aaaf15d_fence
    ADD CONSTRAINT report_db_8aaaf15d_fence_pkey PRIMARY KEY (only_row);


--
-- Name: stock_db_38973b06_canary_fence stock_db_38973b06_canary_fence_pkey; Type: CONSTRAINT; Schema: fencedlock; Owner: owner_aee2f75
--

ALTER TABLE ONLY fencedlock.stock_db_38973b06_canary_fence
    ADD CONSTRAINT stock_db_38973b06_canary_fence_pkey PRIMARY KEY (only_row);


--
-- Name: stock_db_38973b06_canary_thing stock_db_38973b06_canary_thing_pkey; Type: CONSTRAINT; Schema: fencedlock; Owner: owner_aee2f75
--

ALTER TABLE ONLY fencedlock.stock_db_38973b06_canary_thing
    ADD CONSTRAINT stock_db_38973b06_canary_thing_pkey PRIMARY KEY (id);


--
-- Name: stock_db_38973b06_fence stock_db_38973b06_fence_pkey; Type: CONSTRAINT; Schema: fencedlock; Owner: owner_aee2f75
--

ALTER TABLE ONLY fencedlock.stock_db_38973b06_fence
    ADD CONSTRAINT stock_db_38973b06_fence_pkey PRIMARY KEY (only_row);


--
-- Name: bookings bookings_pkey; Type: CONSTRAINT; Schema: public; Owner: owner_aee2f75
--

ALTER TABLE ONLY public.bookings
    ADD CONSTRAINT bookings_pkey PRIMARY KEY (statement);


--
-- Name: charges charges_pkey; Type: CONSTRAINT; Schema: public; Owner: owner_aee2f75
--

ALTER TABLE ONLY public.charges
    ADD CONSTRAINT charges_pkey PRIMARY KEY (work_item, attempt);


--
-- Name: charges_settlements charges_settlements_pkey; Type: CONSTRAINT; Schema: public; Owner: owner_aee2f75
--

ALTER TABLE ONLY public.charges_settlements
    ADD CONSTRAINT charges_settlements_pkey PRIMARY KEY (id);


--
-- Name: reports reports_pkey; Type: CONSTRAINT; Schema: public; Owner: owner_aee2f75
--

ALTER TABLE ONLY public.reports
    ADD CONSTRAINT reports_pkey PRIMARY KEY (month);


--
-- Name: stock stock_pkey; Type: CONSTRAINT; Schema: public; Owner: owner_aee2f75
--

ALTER TABLE ONLY public.stock
    ADD CONSTRAINT stock_pkey PRIMARY KEY (item);


--
-- Name: charges_again_idx; Type: INDEX; Schema: public; Owner: owner_aee2f75
--

CREATE INDEX charges_again_idx ON public.charges USING btree (work_item) WHERE (attempt > 1);


--
-- Name: charges_open_idx; Type: INDEX; Schema: public; Owner: owner_aee2f75
--

CREATE INDEX charges_open_idx ON public.charges USING btree (first_sent_at) WHERE ((state = ANY (ARRAY['sent'::text, 'unknown'::text])) OR contradicts);


--
-- Name: charges_settled_idx; Type: INDEX; Schema: public; Owner: owner_aee2f75
--

CREATE INDEX charges_settled_idx ON public.charges_settlements USING btree (work_item, attempt, id DESC);


--
-- Name: import_db_f6ef23c5_canary_thing fencedlock_import_db_f6ef23c5_canary; Type: TRIGGER; Schema: fencedlock; Owner: operator_aee2f75
--

CREATE TRIGGER fencedlock_import_db_f6ef23c5_canary BEFORE INSERT OR DELETE OR UPDATE OR TRUNCATE ON fencedlock.import_db_f6ef23c5_canary_thing FOR EACH STATEMENT EXECUTE FUNCTION fencedlock.import_db_f6ef23c5_canary_guard();

ALTER TABLE fencedlock.import_db_f6ef23c5_canary_thing ENABLE ALWAYS TRIGGER fencedlock_import_db_f6ef23c5_canary;


--
-- Name: stock_db_38973b06_canary_thing fencedlock_stock_db_38973b06_canary; Type: TRIGGER; Schema: fencedlock; Owner: owner_aee2f75
--

CREATE TRIGGER fencedlock_stock_db_38973b06_canary BEFORE INSERT OR DELETE OR UPDATE OR TRUNCATE ON fencedlock.stock_db_38973b06_canary_thing FOR EACH STATEMENT EXECUTE FUNCTION fencedlock.stock_db_38973b06_canary_guard();

ALTER TABLE fencedlock.stock_db_38973b06_canary_thing ENABLE ALWAYS TRIGGER fencedlock_stock_db_38973b06_canary;


--
-- Name: bookings fencedlock_import_db_f6ef23c5; Type: TRIGGER; Schema: public; Owner: owner_aee2f75
--

CREATE TRIGGER fencedlock_import_db_f6ef23c5 BEFORE INSERT OR DELETE OR UPDATE OR TRUNCATE ON public.bookings FOR EACH STATEMENT EXECUTE FUNCTION fencedlock.import_db_f6ef23c5_guard();

ALTER TABLE public.bookings ENABLE ALWAYS TRIGGER fencedlock_import_db_f6ef23c5;


--
-- Name: charges fencedlock_import_db_f6ef23c5; Type: TRIGGER; Schema: public; Owner: owner_aee2f75
--

CREATE TRIGGER fencedlock_import_db_f6ef23c5 BEFORE INSERT OR DELETE OR UPDATE OR TRUNCATE ON public.charges FOR EACH STATEMENT EXECUTE FUNCTION fencedlock.import_db_f6ef23c5_guard();

ALTER TABLE public.charges ENABLE ALWAYS TRIGGER fencedlock_import_db_f6ef23c5;


--
-- Name: reports fencedlock_report_db_8aaaf15d; Type: TRIGGER; Schema: public; Owner: owner_aee2f75
--

CREATE TRIGGER fencedlock_report_db_8aaaf15d BEFORE INSERT OR DELETE OR UPDATE OR TRUNCATE ON public.reports FOR EACH STATEMENT EXECUTE FUNCTION fencedlock.report_db_8aaaf15d_guard();

ALTER TABLE public.reports ENABLE ALWAYS TRIGGER fencedlock_report_db_8aaaf15d;


--
-- Name: stock fencedlock_stock_db_38973b06; Type: TRIGGER; Schema: public; Owner: owner_aee2f75
--

CREATE TRIGGER fencedlock_stock_db_38973b06 BEFORE INSERT OR DELETE OR UPDATE OR TRUNCATE ON public.stock FOR EACH STATEMENT EXECUTE FUNCTION fencedlock.stock_db_38973b06_guard();

ALTER TABLE public.stock ENABLE ALWAYS TRIGGER fencedlock_stock_db_38973b06;


--
-- Name: charges_settlements charges_settlements_work_item_attempt_fkey; Type: FK CONSTRAINT; Schema: public; Owner: owner_aee2f75
--

ALTER TABLE ONLY public.charges_settlements
    ADD CONSTRAINT charges_settlements_work_item_attempt_fkey FOREIGN KEY (work_item, attempt) REFERENCES public.charges(work_item, attempt);


--
-- Name: SCHEMA fencedlock; Type: ACL; Schema: -; Owner: owner_aee2f75
--

GRANT USAGE ON SCHEMA fencedlock TO app_aee2f75;
GRANT USAGE ON SCHEMA fencedlock TO looker_aee2f75;


--
-- Name: SCHEMA public; Type: ACL; Schema: -; Owner: pg_database_owner
--

GRANT CREATE ON SCHEMA public TO owner_aee2f75;


--
-- Name: FUNCTION import_db_f6ef23c5_activate(next bigint, holder text); Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

REVOKE ALL ON FUNCTION fencedlock.import_db_f6ef23c5_activate(next bigint, holder text) FROM PUBLIC;


--
-- Name: FUNCTION import_db_f6ef23c5_canary_activate(next bigint, holder text); Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

REVOKE ALL ON FUNCTION fencedlock.import_db_f6ef23c5_canary_activate(next bigint, holder text) FROM PUBLIC;


--
-- Name: FUNCTION import_db_f6ef23c5_canary_guard(); Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

REVOKE ALL ON FUNCTION fencedlock.import_db_f6ef23c5_canary_guard() FROM PUBLIC;


--
-- Name: FUNCTION import_db_f6ef23c5_canary_judge(claims text, relation text); Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

REVOKE ALL ON FUNCTION fencedlock.import_db_f6ef23c5_canary_judge(claims text, relation text) FROM PUBLIC;


--
-- Name: FUNCTION import_db_f6ef23c5_canary_reset(); Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

REVOKE ALL ON FUNCTION fencedlock.import_db_f6ef23c5_canary_reset() FROM PUBLIC;


--
-- Name: FUNCTION import_db_f6ef23c5_guard(); Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

REVOKE ALL ON FUNCTION fencedlock.import_db_f6ef23c5_guard() FROM PUBLIC;
GRANT ALL ON FUNCTION fencedlock.import_db_f6ef23c5_guard() TO owner_aee2f75;


--
-- Name: FUNCTION import_db_f6ef23c5_judge(claims text, relation text); Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

REVOKE ALL ON FUNCTION fencedlock.import_db_f6ef23c5_judge(claims text, relation text) FROM PUBLIC;


--
-- Name: FUNCTION report_db_8aaaf15d_activate(next bigint, holder text); Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

REVOKE ALL ON FUNCTION fencedlock.report_db_8aaaf15d_activate(next bigint, holder text) FROM PUBLIC;


--
-- Name: FUNCTION report_db_8aaaf15d_guard(); Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

REVOKE ALL ON FUNCTION fencedlock.report_db_8aaaf15d_guard() FROM PUBLIC;
GRANT ALL ON FUNCTION fencedlock.report_db_8aaaf15d_guard() TO owner_aee2f75;


--
-- Name: FUNCTION report_db_8aaaf15d_judge(claims text, relation text); Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

REVOKE ALL ON FUNCTION fencedlock.report_db_8aaaf15d_judge(claims text, relation text) FROM PUBLIC;


--
-- Name: FUNCTION stock_db_38973b06_activate(next bigint, holder text); Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

REVOKE ALL ON FUNCTION fencedlock.stock_db_38973b06_activate(next bigint, holder text) FROM PUBLIC;
GRANT ALL ON FUNCTION fencedlock.stock_db_38973b06_activate(next bigint, holder text) TO looker_aee2f75;


--
-- Name: FUNCTION stock_db_38973b06_canary_activate(next bigint, holder text); Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

REVOKE ALL ON FUNCTION fencedlock.stock_db_38973b06_canary_activate(next bigint, holder text) FROM PUBLIC;
GRANT ALL ON FUNCTION fencedlock.stock_db_38973b06_canary_activate(next bigint, holder text) TO looker_aee2f75;


--
-- Name: FUNCTION stock_db_38973b06_canary_guard(); Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

REVOKE ALL ON FUNCTION fencedlock.stock_db_38973b06_canary_guard() FROM PUBLIC;


--
-- Name: FUNCTION stock_db_38973b06_canary_judge(claims text, relation text); Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

REVOKE ALL ON FUNCTION fencedlock.stock_db_38973b06_canary_judge(claims text, relation text) FROM PUBLIC;


--
-- Name: FUNCTION stock_db_38973b06_canary_reset(); Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

REVOKE ALL ON FUNCTION fencedlock.stock_db_38973b06_canary_reset() FROM PUBLIC;
GRANT ALL ON FUNCTION fencedlock.stock_db_38973b06_canary_reset() TO looker_aee2f75;


--
-- Name: FUNCTION stock_db_38973b06_guard(); Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

REVOKE ALL ON FUNCTION fencedlock.stock_db_38973b06_guard() FROM PUBLIC;


--
-- Name: FUNCTION stock_db_38973b06_judge(claims text, relation text); Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

REVOKE ALL ON FUNCTION fencedlock.stock_db_38973b06_judge(claims text, relation text) FROM PUBLIC;


--
-- Name: FUNCTION charges_begin(item text, key text, ttl interval, what jsonb, OUT verdict text, OUT attempt integer, OUT idempotency_key text, OUT answer text); Type: ACL; Schema: public; Owner: owner_aee2f75
--

REVOKE ALL ON FUNCTION public.charges_begin(item text, key text, ttl interval, what jsonb, OUT verdict text, OUT attempt integer, OUT idempotency_key text, OUT answer text) FROM PUBLIC;
GRANT ALL ON FUNCTION public.charges_begin(item text, key text, ttl interval, what jsonb, OUT verdict text, OUT attempt integer, OUT idempotency_key text, OUT answer text) TO app_aee2f75;


--
-- Name: FUNCTION charges_elsewhere(item text, which integer); Type: ACL; Schema: public; Owner: owner_aee2f75
--

REVOKE ALL ON FUNCTION public.charges_elsewhere(item text, which integer) FROM PUBLIC;
GRANT ALL ON FUNCTION public.charges_elsewhere(item text, which integer) TO app_aee2f75;


--
-- Name: FUNCTION charges_ended(item text, which integer, outcome text, said text); Type: ACL; Schema: public; Owner: owner_aee2f75
--

REVOKE ALL ON FUNCTION public.charges_ended(item text, which integer, outcome text, said text) FROM PUBLIC;
GRANT ALL ON FUNCTION public.charges_ended(item text, which integer, outcome text, said text) TO app_aee2f75;


--
-- Name: FUNCTION charges_owner(item text, OUT epoch bigint, OUT holder text); Type: ACL; Schema: public; Owner: owner_aee2f75
--

REVOKE ALL ON FUNCTION public.charges_owner(item text, OUT epoch bigint, OUT holder text) FROM PUBLIC;
GRANT ALL ON FUNCTION public.charges_owner(item text, OUT epoch bigint, OUT holder text) TO app_aee2f75;


--
-- Name: FUNCTION charges_reconciled(item text, which integer, known text, reason text); Type: ACL; Schema: public; Owner: owner_aee2f75
--

REVOKE ALL ON FUNCTION public.charges_reconciled(item text, which integer, known text, reason text) FROM PUBLIC;
GRANT ALL ON FUNCTION public.charges_reconciled(item text, which integer, known text, reason text) TO app_aee2f75;


--
-- Name: FUNCTION charges_resent(item text, which integer); Type: ACL; Schema: public; Owner: owner_aee2f75
--

REVOKE ALL ON FUNCTION public.charges_resent(item text, which integer) FROM PUBLIC;
GRANT ALL ON FUNCTION public.charges_resent(item text, which integer) TO app_aee2f75;


--
-- Name: FUNCTION charges_sent(item text, which integer); Type: ACL; Schema: public; Owner: owner_aee2f75
--

REVOKE ALL ON FUNCTION public.charges_sent(item text, which integer) FROM PUBLIC;
GRANT ALL ON FUNCTION public.charges_sent(item text, which integer) TO app_aee2f75;


--
-- Name: FUNCTION charges_settle(item text, which integer, known text, who text, reason text); Type: ACL; Schema: public; Owner: owner_aee2f75
--

REVOKE ALL ON FUNCTION public.charges_settle(item text, which integer, known text, who text, reason text) FROM PUBLIC;
GRANT ALL ON FUNCTION public.charges_settle(item text, which integer, known text, who text, reason text) TO people_aee2f75;


--
-- Name: SEQUENCE import_db_f6ef23c5_canary_claim; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.import_db_f6ef23c5_canary_claim TO owner_aee2f75;


--
-- Name: SEQUENCE import_db_f6ef23c5_canary_epoch; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.import_db_f6ef23c5_canary_epoch TO owner_aee2f75;


--
-- Name: SEQUENCE import_db_f6ef23c5_canary_exempt_seen; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.import_db_f6ef23c5_canary_exempt_seen TO owner_aee2f75;


--
-- Name: TABLE import_db_f6ef23c5_canary_fence; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON TABLE fencedlock.import_db_f6ef23c5_canary_fence TO owner_aee2f75;


--
-- Name: SEQUENCE import_db_f6ef23c5_canary_floor; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.import_db_f6ef23c5_canary_floor TO owner_aee2f75;


--
-- Name: SEQUENCE import_db_f6ef23c5_canary_home; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.import_db_f6ef23c5_canary_home TO owner_aee2f75;


--
-- Name: SEQUENCE import_db_f6ef23c5_canary_last; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.import_db_f6ef23c5_canary_last TO owner_aee2f75;


--
-- Name: SEQUENCE import_db_f6ef23c5_canary_last_claim; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.import_db_f6ef23c5_canary_last_claim TO owner_aee2f75;


--
-- Name: SEQUENCE import_db_f6ef23c5_canary_last_login; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.import_db_f6ef23c5_canary_last_login TO owner_aee2f75;


--
-- Name: SEQUENCE import_db_f6ef23c5_canary_let_in; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.import_db_f6ef23c5_canary_let_in TO owner_aee2f75;


--
-- Name: SEQUENCE import_db_f6ef23c5_canary_opened; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.import_db_f6ef23c5_canary_opened TO owner_aee2f75;


--
-- Name: SEQUENCE import_db_f6ef23c5_canary_refused; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.import_db_f6ef23c5_canary_refused TO owner_aee2f75;


--
-- Name: SEQUENCE import_db_f6ef23c5_canary_refused_takes; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.import_db_f6ef23c5_canary_refused_takes TO owner_aee2f75;


--
-- Name: TABLE import_db_f6ef23c5_canary_seen; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON TABLE fencedlock.import_db_f6ef23c5_canary_seen TO owner_aee2f75;


--
-- Name: SEQUENCE import_db_f6ef23c5_canary_terminated; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.import_db_f6ef23c5_canary_terminated TO owner_aee2f75;


--
-- Name: TABLE import_db_f6ef23c5_canary_thing; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT,INSERT,DELETE,UPDATE ON TABLE fencedlock.import_db_f6ef23c5_canary_thing TO app_aee2f75;
GRANT SELECT ON TABLE fencedlock.import_db_f6ef23c5_canary_thing TO owner_aee2f75;


--
-- Name: SEQUENCE import_db_f6ef23c5_canary_writer_seen; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.import_db_f6ef23c5_canary_writer_seen TO owner_aee2f75;


--
-- Name: SEQUENCE import_db_f6ef23c5_claim; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.import_db_f6ef23c5_claim TO owner_aee2f75;


--
-- Name: SEQUENCE import_db_f6ef23c5_epoch; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.import_db_f6ef23c5_epoch TO owner_aee2f75;


--
-- Name: SEQUENCE import_db_f6ef23c5_exempt_seen; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.import_db_f6ef23c5_exempt_seen TO owner_aee2f75;


--
-- Name: TABLE import_db_f6ef23c5_fence; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON TABLE fencedlock.import_db_f6ef23c5_fence TO owner_aee2f75;


--
-- Name: SEQUENCE import_db_f6ef23c5_floor; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.import_db_f6ef23c5_floor TO owner_aee2f75;


--
-- Name: SEQUENCE import_db_f6ef23c5_home; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.import_db_f6ef23c5_home TO owner_aee2f75;


--
-- Name: SEQUENCE import_db_f6ef23c5_last; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.import_db_f6ef23c5_last TO owner_aee2f75;


--
-- Name: SEQUENCE import_db_f6ef23c5_last_claim; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.import_db_f6ef23c5_last_claim TO owner_aee2f75;


--
-- Name: SEQUENCE import_db_f6ef23c5_last_login; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.import_db_f6ef23c5_last_login TO owner_aee2f75;


--
-- Name: SEQUENCE import_db_f6ef23c5_let_in; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.import_db_f6ef23c5_let_in TO owner_aee2f75;


--
-- Name: SEQUENCE import_db_f6ef23c5_opened; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.import_db_f6ef23c5_opened TO owner_aee2f75;


--
-- Name: SEQUENCE import_db_f6ef23c5_refused; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.import_db_f6ef23c5_refused TO owner_aee2f75;


--
-- Name: SEQUENCE import_db_f6ef23c5_refused_takes; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.import_db_f6ef23c5_refused_takes TO owner_aee2f75;


--
-- Name: TABLE import_db_f6ef23c5_seen; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON TABLE fencedlock.import_db_f6ef23c5_seen TO owner_aee2f75;


--
-- Name: SEQUENCE import_db_f6ef23c5_terminated; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.import_db_f6ef23c5_terminated TO owner_aee2f75;


--
-- Name: SEQUENCE import_db_f6ef23c5_writer_seen; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.import_db_f6ef23c5_writer_seen TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_0_count; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_0_count TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_0_pair; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_0_pair TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_0_time; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_0_time TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_10_count; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_10_count TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_10_pair; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_10_pair TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_10_time; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_10_time TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_11_count; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_11_count TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_11_pair; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_11_pair TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_11_time; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_11_time TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_12_count; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_12_count TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_12_pair; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_12_pair TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_12_time; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_12_time TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_13_count; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_13_count TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_13_pair; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_13_pair TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_13_time; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_13_time TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_14_count; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_14_count TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_14_pair; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_14_pair TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_14_time; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_14_time TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_15_count; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_15_count TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_15_pair; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_15_pair TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_15_time; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_15_time TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_1_count; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_1_count TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_1_pair; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_1_pair TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_1_time; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_1_time TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_2_count; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_2_count TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_2_pair; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_2_pair TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_2_time; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_2_time TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_3_count; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_3_count TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_3_pair; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_3_pair TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_3_time; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_3_time TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_4_count; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_4_count TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_4_pair; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_4_pair TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_4_time; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_4_time TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_5_count; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_5_count TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_5_pair; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_5_pair TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_5_time; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_5_time TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_6_count; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_6_count TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_6_pair; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_6_pair TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_6_time; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_6_time TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_7_count; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_7_count TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_7_pair; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_7_pair TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_7_time; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_7_time TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_8_count; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_8_count TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_8_pair; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_8_pair TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_8_time; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_8_time TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_9_count; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_9_count TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_9_pair; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_9_pair TO owner_aee2f75;


--
-- Name: SEQUENCE observed_report_db_8aaaf15d_9_time; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.observed_report_db_8aaaf15d_9_time TO owner_aee2f75;


--
-- Name: SEQUENCE report_db_8aaaf15d_claim; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.report_db_8aaaf15d_claim TO owner_aee2f75;


--
-- Name: SEQUENCE report_db_8aaaf15d_epoch; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.report_db_8aaaf15d_epoch TO owner_aee2f75;


--
-- Name: SEQUENCE report_db_8aaaf15d_exempt_seen; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.report_db_8aaaf15d_exempt_seen TO owner_aee2f75;


--
-- Name: TABLE report_db_8aaaf15d_fence; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON TABLE fencedlock.report_db_8aaaf15d_fence TO owner_aee2f75;


--
-- Name: SEQUENCE report_db_8aaaf15d_floor; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.report_db_8aaaf15d_floor TO owner_aee2f75;


--
-- Name: SEQUENCE report_db_8aaaf15d_home; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.report_db_8aaaf15d_home TO owner_aee2f75;


--
-- Name: SEQUENCE report_db_8aaaf15d_last; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.report_db_8aaaf15d_last TO owner_aee2f75;


--
-- Name: SEQUENCE report_db_8aaaf15d_last_claim; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.report_db_8aaaf15d_last_claim TO owner_aee2f75;


--
-- Name: SEQUENCE report_db_8aaaf15d_last_login; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.report_db_8aaaf15d_last_login TO owner_aee2f75;


--
-- Name: SEQUENCE report_db_8aaaf15d_let_in; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.report_db_8aaaf15d_let_in TO owner_aee2f75;


--
-- Name: SEQUENCE report_db_8aaaf15d_opened; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.report_db_8aaaf15d_opened TO owner_aee2f75;


--
-- Name: SEQUENCE report_db_8aaaf15d_refused; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.report_db_8aaaf15d_refused TO owner_aee2f75;


--
-- Name: SEQUENCE report_db_8aaaf15d_refused_takes; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.report_db_8aaaf15d_refused_takes TO owner_aee2f75;


--
-- Name: TABLE report_db_8aaaf15d_seen; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON TABLE fencedlock.report_db_8aaaf15d_seen TO owner_aee2f75;


--
-- Name: SEQUENCE report_db_8aaaf15d_terminated; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.report_db_8aaaf15d_terminated TO owner_aee2f75;


--
-- Name: SEQUENCE report_db_8aaaf15d_writer_seen; Type: ACL; Schema: fencedlock; Owner: operator_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.report_db_8aaaf15d_writer_seen TO owner_aee2f75;


--
-- Name: SEQUENCE stock_db_38973b06_canary_claim; Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.stock_db_38973b06_canary_claim TO looker_aee2f75;


--
-- Name: SEQUENCE stock_db_38973b06_canary_epoch; Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.stock_db_38973b06_canary_epoch TO looker_aee2f75;


--
-- Name: TABLE stock_db_38973b06_canary_fence; Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

GRANT SELECT ON TABLE fencedlock.stock_db_38973b06_canary_fence TO looker_aee2f75;


--
-- Name: SEQUENCE stock_db_38973b06_canary_floor; Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.stock_db_38973b06_canary_floor TO looker_aee2f75;


--
-- Name: SEQUENCE stock_db_38973b06_canary_last; Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.stock_db_38973b06_canary_last TO looker_aee2f75;


--
-- Name: SEQUENCE stock_db_38973b06_canary_last_claim; Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.stock_db_38973b06_canary_last_claim TO looker_aee2f75;


--
-- Name: SEQUENCE stock_db_38973b06_canary_refused; Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.stock_db_38973b06_canary_refused TO looker_aee2f75;


--
-- Name: SEQUENCE stock_db_38973b06_canary_refused_takes; Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.stock_db_38973b06_canary_refused_takes TO looker_aee2f75;


--
-- Name: TABLE stock_db_38973b06_canary_seen; Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

GRANT SELECT ON TABLE fencedlock.stock_db_38973b06_canary_seen TO looker_aee2f75;


--
-- Name: TABLE stock_db_38973b06_canary_thing; Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

GRANT SELECT,INSERT,DELETE,UPDATE ON TABLE fencedlock.stock_db_38973b06_canary_thing TO app_aee2f75;
GRANT SELECT,INSERT,DELETE,UPDATE ON TABLE fencedlock.stock_db_38973b06_canary_thing TO looker_aee2f75;


--
-- Name: SEQUENCE stock_db_38973b06_claim; Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.stock_db_38973b06_claim TO looker_aee2f75;


--
-- Name: SEQUENCE stock_db_38973b06_epoch; Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.stock_db_38973b06_epoch TO looker_aee2f75;


--
-- Name: SEQUENCE stock_db_38973b06_exempt_seen; Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

GRANT SELECT,UPDATE ON SEQUENCE fencedlock.stock_db_38973b06_exempt_seen TO looker_aee2f75;


--
-- Name: TABLE stock_db_38973b06_fence; Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

GRANT SELECT ON TABLE fencedlock.stock_db_38973b06_fence TO looker_aee2f75;


--
-- Name: COLUMN stock_db_38973b06_fence.declared; Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

GRANT UPDATE(declared) ON TABLE fencedlock.stock_db_38973b06_fence TO looker_aee2f75;


--
-- Name: SEQUENCE stock_db_38973b06_floor; Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.stock_db_38973b06_floor TO looker_aee2f75;


--
-- Name: SEQUENCE stock_db_38973b06_home; Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

GRANT SELECT,UPDATE ON SEQUENCE fencedlock.stock_db_38973b06_home TO looker_aee2f75;


--
-- Name: SEQUENCE stock_db_38973b06_last; Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.stock_db_38973b06_last TO looker_aee2f75;


--
-- Name: SEQUENCE stock_db_38973b06_last_claim; Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.stock_db_38973b06_last_claim TO looker_aee2f75;


--
-- Name: SEQUENCE stock_db_38973b06_last_login; Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

GRANT SELECT,UPDATE ON SEQUENCE fencedlock.stock_db_38973b06_last_login TO looker_aee2f75;


--
-- Name: SEQUENCE stock_db_38973b06_opened; Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

GRANT SELECT,UPDATE ON SEQUENCE fencedlock.stock_db_38973b06_opened TO looker_aee2f75;


--
-- Name: SEQUENCE stock_db_38973b06_refused; Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.stock_db_38973b06_refused TO looker_aee2f75;


--
-- Name: SEQUENCE stock_db_38973b06_refused_takes; Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

GRANT SELECT ON SEQUENCE fencedlock.stock_db_38973b06_refused_takes TO looker_aee2f75;


--
-- Name: TABLE stock_db_38973b06_seen; Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

GRANT SELECT ON TABLE fencedlock.stock_db_38973b06_seen TO looker_aee2f75;


--
-- Name: SEQUENCE stock_db_38973b06_writer_seen; Type: ACL; Schema: fencedlock; Owner: owner_aee2f75
--

GRANT SELECT,UPDATE ON SEQUENCE fencedlock.stock_db_38973b06_writer_seen TO looker_aee2f75;


--
-- Name: TABLE bookings; Type: ACL; Schema: public; Owner: owner_aee2f75
--

GRANT SELECT,INSERT,DELETE,UPDATE ON TABLE public.bookings TO app_aee2f75;


--
-- Name: TABLE charges; Type: ACL; Schema: public; Owner: owner_aee2f75
--

GRANT SELECT,INSERT,UPDATE ON TABLE public.charges TO app_aee2f75;


--
-- Name: TABLE charges_settlements; Type: ACL; Schema: public; Owner: owner_aee2f75
--

GRANT SELECT ON TABLE public.charges_settlements TO app_aee2f75;


--
-- Name: COLUMN charges_settlements.work_item; Type: ACL; Schema: public; Owner: owner_aee2f75
--

GRANT INSERT(work_item) ON TABLE public.charges_settlements TO people_aee2f75;


--
-- Name: COLUMN charges_settlements.attempt; Type: ACL; Schema: public; Owner: owner_aee2f75
--

GRANT INSERT(attempt) ON TABLE public.charges_settlements TO people_aee2f75;


--
-- Name: COLUMN charges_settlements.effect; Type: ACL; Schema: public; Owner: owner_aee2f75
--

GRANT INSERT(effect) ON TABLE public.charges_settlements TO people_aee2f75;


--
-- Name: COLUMN charges_settlements.settled_by; Type: ACL; Schema: public; Owner: owner_aee2f75
--

GRANT INSERT(settled_by) ON TABLE public.charges_settlements TO people_aee2f75;


--
-- Name: COLUMN charges_settlements.why; Type: ACL; Schema: public; Owner: owner_aee2f75
--

GRANT INSERT(why) ON TABLE public.charges_settlements TO people_aee2f75;


--
-- Name: TABLE charges_operations; Type: ACL; Schema: public; Owner: owner_aee2f75
--

GRANT SELECT ON TABLE public.charges_operations TO app_aee2f75;
GRANT SELECT ON TABLE public.charges_operations TO people_aee2f75;
GRANT SELECT ON TABLE public.charges_operations TO operator_aee2f75;


--
-- Name: TABLE charges_repeated; Type: ACL; Schema: public; Owner: owner_aee2f75
--

GRANT SELECT ON TABLE public.charges_repeated TO app_aee2f75;
GRANT SELECT ON TABLE public.charges_repeated TO people_aee2f75;
GRANT SELECT ON TABLE public.charges_repeated TO operator_aee2f75;


--
-- Name: TABLE reports; Type: ACL; Schema: public; Owner: owner_aee2f75
--

GRANT SELECT,INSERT,DELETE,UPDATE ON TABLE public.reports TO app_aee2f75;


--
-- Name: TABLE stock; Type: ACL; Schema: public; Owner: owner_aee2f75
--

GRANT SELECT,INSERT,DELETE,UPDATE ON TABLE public.stock TO app_aee2f75;


--
-- PostgreSQL database dump complete
--


