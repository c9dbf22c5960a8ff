do $do$
begin
  if (select prosecdef and strpos(prosrc, @keys_name@) = 0 from pg_proc where oid = to_regproc(@take_key_name@)) then
    raise duplicate_function using message = format('another write boundary already issues the epochs of lock %s in this database', @lock@),
      hint = 'List all tables in one boundary. If a migration installed the guard, name the boundary after its lock, as LOCK-db. '
        'If the other one was deleted, run fencedlock guard remove for it.';
  end if;
end $do$;
create or replace function @schema@.@ticket@() returns bigint
  language plpgsql security definer set search_path = pg_catalog, pg_temp as @ticket_body@;
create or replace function @schema@.@take_key@(ticket bigint, of_key text) returns text
  language plpgsql security definer set search_path = pg_catalog, pg_temp as @take_key_body@;
create or replace function @schema@.@extend_key@(of_claim text) returns void
  language plpgsql security definer set search_path = pg_catalog, pg_temp as @extend_key_body@;
create or replace function @schema@.@begin_hold@(of_key text, ticket bigint, is_waiting_lock boolean, may_block boolean, pairs text) returns text
  language plpgsql security definer set search_path = pg_catalog, pg_temp as @begin_hold_body@;
create or replace function @schema@.@end_hold@(claims text, has_succeeded boolean) returns text
  language plpgsql security definer set search_path = pg_catalog, pg_temp as @end_hold_body@;
create or replace function @schema@.@sweep@(retention interval, batch int) returns bigint
  language plpgsql security definer set search_path = pg_catalog, pg_temp as @sweep_body@;
revoke all on function @schema@.@ticket@, @schema@.@take_key@, @schema@.@extend_key@, @schema@.@begin_hold@, @schema@.@end_hold@, @schema@.@sweep@ from public;
-- Workers may be calling these functions, so they are replaced instead of dropped. That keeps the privileges of former writer roles.
do $do$
declare former regrole;
begin
  for former in select distinct a.grantee from pg_proc p, aclexplode(p.proacl) a
     where p.oid in (to_regproc(@take_key_name@), to_regproc(@begin_hold_name@)) and a.grantee <> p.proowner
  loop
    execute format('revoke all on function %s from %s cascade', @worker_functions_text@, former);
  end loop;
end $do$;
