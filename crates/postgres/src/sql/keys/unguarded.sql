-- The guard was removed, and workers that take keys continue.
create or replace function @schema@.@ticket@() returns bigint language sql as 'select 0::bigint';
create or replace function @schema@.@take_key@(ticket bigint, of_key text) returns text language sql as $body$ select @prefix@ || '0@unguarded' $body$;
create or replace function @schema@.@extend_key@(of_claim text) returns void language sql as '';
create or replace function @schema@.@begin_hold@(of_key text, ticket bigint, is_waiting_lock boolean, may_block boolean, pairs text) returns text
  language sql as $body$ select 'taken removed optional ' || @schema@.@take_key@(0, of_key) $body$;
create or replace function @schema@.@end_hold@(claims text, has_succeeded boolean) returns text language sql as $body$ select 'removed unknown' $body$;
