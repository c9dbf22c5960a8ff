-- The synchronous standbys, and whether CloudNativePG manages them.
select current_setting('synchronous_standby_names') as names,
  current_setting('cnpg.config_sha256', true) is not null as is_cloudnativepg
