do $whole$
-- One statement, so that any client stops at the first error.
declare said text; more text; wanted text;
begin
-- Skipping an object that exists, or dropping one that does not, is no news.
perform set_config('client_min_messages', 'warning', true);
execute $script$

@script@

$script$;
exception when others then
  get stacked diagnostics said = message_text, more = pg_exception_detail, wanted = pg_exception_hint;
  raise exception using errcode = sqlstate, message = concat_ws(': ', said, nullif(more, '')), hint = coalesce(nullif(wanted, ''),
    'Nothing was changed. Apply this as the owner of the tables and of what is in schema fencedlock.');
end $whole$;
