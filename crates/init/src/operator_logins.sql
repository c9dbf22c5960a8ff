select r.oid, r.rolname::text from pg_roles r
where r.rolcanlogin and (r.rolname = 'fencedlock' or pg_has_role(r.oid, 'pg_signal_backend', 'MEMBER') and (
  starts_with(r.rolname, 'fencedlock_')
  or r.oid = (select nspowner from pg_namespace where nspname = 'fencedlock') and not r.rolsuper and not r.rolcreaterole
    and r.oid <> (select datdba from pg_database where datname = current_database())))
