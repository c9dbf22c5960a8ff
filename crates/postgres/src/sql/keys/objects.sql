-- A fence per key, with epochs that the database issues. A key without a row admits no claim.
--
-- A claim has the usual form, and its epoch finds the row, so no key appears in a claim. A write holds the row FOR SHARE, and a take updates it:
-- the take waits for that key's open writes only, and an old snapshot fails. A write also holds a shared advisory lock on its claim, because row
-- locks have no fair queue and are not listed in pg_locks.
create table if not exists @schema@.@keys@ (
  key      text collate "C" primary key,  -- '' for a lock without keys
  epoch    bigint      not null unique,
  claim    text        not null,
  taken_at timestamptz not null
);
-- Separate from the fence, because an update of its row would block or fail the owner's own transactions.
create table if not exists @schema@.@extended@ (epoch bigint primary key, extended_at timestamptz not null);
-- The last hold of each key that has ended. A crash or a failover empties it, which costs a waiting lock one refusal.
create unlogged table if not exists @schema@.@ended@ (key text collate "C" primary key, epoch bigint not null, is_clean boolean not null);
