-- The guard was removed. Its workers go on checking, so that a reinstalled guard refuses them and waits for their transactions.
create or replace function @schema@.@take_key@(ticket bigint, of_key text) returns text language sql as $body$ select @prefix@ || @no_owner@ $body$;
create or replace function @schema@.@enter@(line text, is_locked boolean) returns void
  language plpgsql security definer set search_path = pg_catalog, pg_temp as @enter_body@;
