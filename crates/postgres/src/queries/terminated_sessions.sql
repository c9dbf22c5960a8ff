-- Reads and clears the number of sessions that takes have terminated. There is no row if there are none.
select count, setval(counter, 1, false)
from (
  select counter, case when has_sequence_privilege(counter, 'select') and has_sequence_privilege(counter, 'update')
    then pg_sequence_last_value(counter) end as count
  from to_regclass($1::text) as counter offset 0) as reading
where count is not null
