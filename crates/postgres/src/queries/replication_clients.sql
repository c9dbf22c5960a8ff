-- The connected replication clients.
select coalesce(s.application_name, '?') as name,
  s.sync_state,
  -- A logical subscriber connects to a database before it takes its slot; a standby connects to none.
  -- A client that replays no WAL reports that in each reply. A base backup is visible from its first
  -- connection, but replies only after ten seconds.
  a.datid is not null
    or coalesce(starts_with(p.slot_name::text, 'pg_basebackup_'), false)
    or coalesce(s.state = 'backup' or s.application_name = 'pg_basebackup', false)
    or (s.reply_time is not null and s.replay_lsn is null) as is_unpromotable,
  s.state is null or (s.state <> 'startup' and s.replay_lsn is not null) as replays
from pg_stat_replication s
  left join pg_stat_activity a on a.pid = s.pid
  left join pg_replication_slots p on p.active_pid = s.pid
order by 1
