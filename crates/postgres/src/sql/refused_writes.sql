-- Runs each statement under its claim and undoes it. Returns one row for each: its SQLSTATE and message.
-- It ends at the first timeout, because each further statement would wait as long.
begin;
do $do$
declare
  claims text[] := array[@claims@]; statements text[] := array[@statements@];
  results text[]; is_accepted boolean;
begin
  -- A shared table may also have a guard that was installed by another role, and must not count these writes either.
  perform set_config('fencedlock.probe', 'on', true);
  for n in 1..cardinality(statements) loop
    is_accepted := false;
    begin
      if claims[n] is not null then
        perform set_config('fencedlock.claim', claims[n], true);
      end if;
      @set_role@
      execute statements[n];
      is_accepted := true;
      raise exception 'undo';
    -- An error that escaped would discard the earlier results.
    exception when others or assert_failure or query_canceled then
      results := results || case when is_accepted then @success@ else sqlstate || sqlerrm end;
      exit when sqlstate in (@lock_timeout@, '57014');
    end;
  end loop;
  perform set_config(@setting@, results::text, true);
end $do$;
select unnest(current_setting(@setting@)::text[]);
rollback
