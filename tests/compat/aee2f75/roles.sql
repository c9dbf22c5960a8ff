create role operator_aee2f75 login password 'operator_aee2f75';
create role looker_aee2f75 login password 'looker_aee2f75';
create role people_aee2f75 login password 'people_aee2f75';
create role app_aee2f75 login password 'app_aee2f75';
create role owner_aee2f75;
grant owner_aee2f75, app_aee2f75, pg_read_all_stats, pg_signal_backend to operator_aee2f75;
grant app_aee2f75, pg_read_all_stats, pg_signal_backend to looker_aee2f75;
