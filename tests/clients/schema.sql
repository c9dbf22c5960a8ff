-- One role owns and writes everything, so the guard admits a write that has lost its claim. Each row records the claim that it arrived with.
create table items (id serial primary key, run text, note text, claim text default coalesce(current_setting('fencedlock.claim', true), ''));
create index on items (run);
create table item_versions (id serial primary key, version int);
create table item_tags (item int, tag text);
create table item_parts (id serial primary key, item int, detail_of int);

create table counters (run text primary key, n int);

create function add_note(of_run text, new_note text) returns text language sql as $$
  insert into items (run, note) values (of_run, new_note) returning note;
$$;

-- Its trigger writes to items during COMMIT.
create table deferred (run text);
create function copy_deferred() returns trigger language plpgsql as $$
begin
  insert into items (run, note) values (new.run, 'deferred');
  return null;
end $$;
create constraint trigger copy_deferred after insert on deferred initially deferred for each row execute function copy_deferred();

create table shedlock (name text primary key, lock_until timestamp not null, locked_at timestamp not null, locked_by text not null);

-- A lock row. Its token is ordered, and is used only by the ordered lock.
create table locks (key text primary key, owner text not null);
create sequence tokens;
-- SQL that runs once, directly after an acquisition. It stands for whatever happens while the new owner stalls.
create table after_acquire (key text, sql text);

create function acquire(of_key text, new_owner text) returns bigint language plpgsql as $$
declare token bigint; event text;
begin
  insert into locks values (of_key, new_owner) on conflict do nothing returning nextval('tokens') into token;
  delete from after_acquire where key = of_key returning sql into event;
  if event is not null then
    execute event;
  end if;
  return coalesce(token, 0);
end $$;

create function release(of_key text, old_owner text) returns bigint language sql as $$
  delete from locks where key = of_key and owner = old_owner;
  select 0;
$$;
