create role operator_5c6c9cb login password 'operator_5c6c9cb';
create role looker_5c6c9cb login password 'looker_5c6c9cb';
create role people_5c6c9cb login password 'people_5c6c9cb';
create role app_5c6c9cb login password 'app_5c6c9cb';
create role owner_5c6c9cb;
grant owner_5c6c9cb, app_5c6c9cb, pg_read_all_stats, pg_signal_backend to operator_5c6c9cb;
grant app_5c6c9cb, pg_read_all_stats, pg_signal_backend to looker_5c6c9cb;
