-- The fence's row and sequences. Guards of earlier versions lack the objects looked up with to_regclass, and any may have been dropped.
select f.lock, f.epoch,
  -- The guard admits the row's claim only while the sequence has its hash, and in the incarnation of its activation.
  case when pg_sequence_last_value(to_regclass(@claim@)) is not null and not (@has_ended@) then f.claim end as claim,
  @sequence_epoch@ as sequence_epoch,
  @here@ as incarnation,
  @has_ended@ as is_from_other_incarnation,
  coalesce(pg_sequence_last_value(to_regclass(@refused@)), 0) as refused,
  f.nonce, f.declared, f.generation, f.guard, f.guarded,
  pg_sequence_last_value(to_regclass(@last@)) as last_refused,
  to_regprocedure(@take@ || '(bigint, bigint, text)') is not null as has_take,
  to_regprocedure('fencedlock.take(text, bigint, bigint, text)') is not null as has_shared_functions,
  coalesce(pg_sequence_last_value(to_regclass(@floor@)), 0) as floor,
  coalesce(pg_sequence_last_value(to_regclass(@refused_takes@)), 0) as refused_takes,
  to_regclass(@writer_seen@) is not null as records_roles,
  pg_sequence_last_value(to_regclass(@claim_seen@)) as claim_seen,
  to_regclass(@last_claim@) is not null as records_claim_time,
  date_part('epoch', clock_timestamp()) - pg_sequence_last_value(to_regclass(@last_claim@)) as seconds_since_claim,
  to_regclass(@opened@) is not null as can_open,
  pg_sequence_last_value(to_regclass(@opened@)) as opened,
  (select relpersistence <> 'p' from pg_class where oid = to_regclass(@keys@)) as are_keys_unlogged,
  not exists (select from pg_sequence where seqrelid = to_regclass(@epoch@) and (seqcache <> 1 or seqincrement <> 1 or seqcycle)) as do_epochs_rise,
  to_regprocedure('fencedlock.take_key(text, bigint, text)') is not null as has_shared_key_functions
from @fence@ f
