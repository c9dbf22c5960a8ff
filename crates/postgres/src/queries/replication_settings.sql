-- The synchronous standbys, and the name that this server had as a standby. Patroni and CloudNativePG give all members one
-- cluster_name, so only primary_conninfo tells them apart. Its other parts, such as a password, do not leave the server.
select current_setting('synchronous_standby_names') as names,
  case when conninfo is distinct from '' then coalesce(
    substring(conninfo from $$(?:^| )application_name='?([[:alnum:]_.-]+)'?(?: |$)$$),
    nullif(current_setting('cluster_name'), ''),
    'walreceiver')
  end as own,
  current_setting('cnpg.config_sha256', true) is not null as is_cloudnativepg
from (select case when pg_has_role('pg_read_all_settings', 'usage') then current_setting('primary_conninfo') end) as setting(conninfo)
