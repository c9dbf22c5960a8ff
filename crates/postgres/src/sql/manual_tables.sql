-- The owners of the tables can go on dumping the database.
@readers@

@after_removal@

-- Where this ends with names, transactions are open that write to the tables: end them, and apply this again.
@lock_tables@;

-- The triggers, also on every partition and child.
@attach@;
@marker@

@switch_fences@;

do $do$
declare absent text; tables oid[] := current_setting('fencedlock.tables');
begin
  for absent in @absent_tables@ loop
    raise warning 'fencedlock: there is no table %: apply this script again once it exists', absent;
    tables := tables || 0::oid;
  end loop;
  if pg_sequence_last_value(@opened_oid@) = 1 then
    raise warning 'fencedlock: this guard was opened, and admits writes without a claim until an operator examines its WriteBoundary';
  end if;
  update @schema@.@fence@ set lock = @lock@, generation = @generation@, guard = @hash@, guarded = tables;
end $do$;
