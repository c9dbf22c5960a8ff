-- The transactions that hold a lock for which a session waits. MariaDB gives every read-only transaction the ID 0.
select distinct b.trx_mysql_thread_id, coalesce(p.user, ''), coalesce(p.host, ''), timestampdiff(second, b.trx_started, now()), b.trx_id, w.is_shared, w.lock_data
  from (@waits@) w
  join information_schema.innodb_trx r on r.trx_id = w.waiting
  join information_schema.innodb_trx b on b.trx_id = w.blocking and b.trx_id <> 0
  left join information_schema.processlist p on p.id = b.trx_mysql_thread_id
 where not (b.trx_requested_lock_id <=> w.blocking_lock) and @condition@
