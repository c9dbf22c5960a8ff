-- The connected replicas. Each sets its server_uuid as a variable before it reads the binary log.
-- A reader that performance_schema has no room for counts too.
select p.id
  from information_schema.processlist p
  left join performance_schema.threads t on t.processlist_id = p.id
  left join performance_schema.user_variables_by_thread v
    on v.thread_id = t.thread_id and v.variable_name in ('replica_uuid', 'slave_uuid')
  where p.command like 'Binlog Dump%' and (t.thread_id is null or v.thread_id is not null)
    -- A migration tool such as gh-ost sets that variable too, but names another client library than a server does.
    and not exists (
      select 1 from performance_schema.session_connect_attrs a
       where a.processlist_id = p.id and a.attr_name = '_client_name' and a.attr_value not like 'lib%')
  group by p.id
