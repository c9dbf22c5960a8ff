-- Worker libraries refuse to switch fencing off while a trigger names an enforcing guard's function. This one never fires.
do $do$
begin
  if not exists (select from pg_trigger where tgrelid = @seen_oid@ and tgname = @key_trigger_name@) then
    execute format('create trigger %I before truncate on %s when (false) execute function %s()', @key_trigger_name@, @seen_oid@, @guard_name@);
  end if;
end $do$
