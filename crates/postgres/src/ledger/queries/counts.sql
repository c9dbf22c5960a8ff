-- The summary of the ledger table $1, whose owner check is the function $3, of the lock $4. An unknown outcome is overdue after $2 seconds.
with open as (
  select work_item, first_sent_at, first_sent_at + make_interval(secs => $2) as due
  from @operations@ where unsettled
)
select count(*) filter (where due <= now()) as overdue,
  (array_agg(work_item order by first_sent_at) filter (where due <= now()))[1] as example,
  extract(epoch from min(due) filter (where due > now()) - now())::float8 as next_due,
  (select count(*) from @repeated@) as repeated,
  (select coalesce(array_agg(tgname::text order by tgname), '{}') from pg_trigger
    where tgrelid = to_regclass($1) and not tgisinternal and tgenabled = 'A'
      -- A guard without tables marks its database with a trigger. It fences a ledger that calls fencedlock.enter.
      or tgrelid in (select oid from pg_class where relnamespace = to_regnamespace('fencedlock')) and right(tgname::text, 4) = '_key'
        and exists (select from pg_proc where oid = to_regprocedure($3 || '(text)') and strpos(prosrc, 'fencedlock.enter(') > 0
                                          and strpos(prosrc, quote_literal($4::text)) > 0)) as triggers
from open
