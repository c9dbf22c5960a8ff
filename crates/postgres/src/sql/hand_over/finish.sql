-- After a hand-over, the operator also gets the objects that this script has added, so that it can upgrade all of them.
do $do$
declare objects name[] := @objects@; one text;
begin
  if current_setting('fencedlock.hands_over', true) is distinct from 'on' then
    return;
  end if;

  for one in
    select statement from (
      select format('alter function %s', oid::regprocedure), false from pg_proc
       where pronamespace = 'fencedlock'::regnamespace and proname = any(objects) and pg_get_userbyid(proowner) <> @operator@
      union all
      select format('alter table %s', oid::regclass), relkind = 'S' from pg_class
       where relnamespace = 'fencedlock'::regnamespace and relname = any(objects) and pg_get_userbyid(relowner) <> @operator@
    ) object(statement, is_sequence) order by is_sequence
  loop
    execute format('%s owner to %I', one, @operator@);
  end loop;
end $do$;
