-- A subscriber stops at the first change of a published table that it lacks.
do $do$
declare published record;
begin
  if current_setting('server_version_num')::int < @first_version@ then
    select * into published from (@of_all_tables@) p;
  else
    select * into published from (@of_all_tables_or_schema@) p;
  end if;
  if published.adds_tables and not (@is_accepted@) then
    raise object_not_in_prerequisite_state using message = replace(@refusal@, @publication@, published.publication),
      hint = @hint@;
  end if;
end $do$;
