-- A row if this database has a ledger of the lock. $1: the start of the lock's claims as a string literal, which the
-- ledger's function for its owner contains.
select from pg_proc where proargnames = '{item,epoch,holder}' and strpos(prosrc, $1) > 0 limit 1
