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

create table if not exists @schema@.@fence@ (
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
create sequence if not exists @schema@.@epoch@ minvalue 0 maxvalue 9007199254740991 start 0 no cycle;
create sequence if not exists @schema@.@claim@ minvalue -9223372036854775808 start 0 no cycle;
create sequence if not exists @schema@.@let_in@;  -- never used: for the lock that reading it takes
create sequence if not exists @schema@.@refused@ no cycle;  -- survives the rollback of what was refused
create sequence if not exists @schema@.@last@ minvalue 0 start 0 no cycle;  -- whose write that was: role, server process, whether it claimed
create sequence if not exists @schema@.@floor@ minvalue 0 start 0 no cycle;  -- for locks outside Kubernetes: what their owners' numbers are added to
create sequence if not exists @schema@.@refused_takes@ no cycle;  -- takes that were refused since the last one that was not
-- Hashes of role names: the last login that wrote, and the entries of writerRoles and exemptRoles that the operator has seen in use.
create sequence if not exists @schema@.@last_login@ minvalue -9223372036854775808;
create sequence if not exists @schema@.@writer_seen@ minvalue -9223372036854775808;
create sequence if not exists @schema@.@exempt_seen@ minvalue -9223372036854775808;
create sequence if not exists @schema@.@last_claim@;  -- when a writer role last used a valid claim, in seconds since 1970
create sequence if not exists @schema@.@opened@;  -- no value: closed; 1: writes without a claim, or from above the fence, pass; 2: those that passed are awaited
create sequence if not exists @schema@.@terminated@;  -- the sessions that takes have terminated since the operator last reported them
create sequence if not exists @schema@.@home@;  -- identifies the database in which the operator last examined this guard
create sequence if not exists @schema@.@incarnation@ minvalue -9223372036854775808;  -- the last one in which the fence was moved; no claim passes in another
create sequence if not exists @schema@.@skipped_to@;  -- with keys: the epochs up to this one are from earlier incarnations
select setval(@incarnation_oid@, @here@) where pg_sequence_last_value(@incarnation_oid@) is null;
create table if not exists @schema@.@seen@ (role text not null, application text not null, claim text, at timestamptz not null);
do $do$
declare one regclass;
begin
  -- These two go with the fence, also when an earlier version or the restore of an earlier dump drops it. That needs the same owner.
  for one in
    select s.oid from pg_class s join pg_class f on f.oid = @fence_oid@ and f.relowner = s.relowner
     where s.oid in (@incarnation_oid@, @skipped_to_oid@) and pg_has_role(s.relowner, 'USAGE')
       and not exists (select from pg_depend where classid = 'pg_class'::regclass and objid = s.oid and deptype = 'a')
  loop
    execute format('alter sequence %s owned by %s.only_row', one, @fence_oid@);
  end loop;
  -- Even an INSERT that adds nothing would lock out activations until the installation commits.
  if not exists (select from @schema@.@fence@) then
    insert into @schema@.@fence@ (boundary, lock) values (@boundary@, @lock@) on conflict (only_row) do nothing;
  end if;
end $do$;
