create role operator_92b3672 login password 'operator_92b3672';
create role looker_92b3672 login password 'looker_92b3672';
create role people_92b3672 login password 'people_92b3672';
create role app_92b3672 login password 'app_92b3672';
create role owner_92b3672;
grant owner_92b3672, app_92b3672, pg_read_all_stats, pg_signal_backend to operator_92b3672;
grant app_92b3672, pg_read_all_stats, pg_signal_backend to looker_92b3672;
