-- The synchronous standbys, whether CloudNativePG manages them, and the slots of disconnected standbys.
select current_setting('synchronous_standby_names') as names,
  current_setting('cnpg.config_sha256', true) is not null as is_cloudnativepg,
  -- A slot has no status before its first use.
  array(
    select slot_name::text from pg_replication_slots
    where slot_type = 'physical' and not active and not temporary and wal_status is not null
    order by 1) as inactive_slots
