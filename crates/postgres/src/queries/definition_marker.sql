-- A select list for the marker of a conditional update: the row versions behind conditional/queries/definitions.sql that
-- catalogue_marker.sql lacks. The definitions themselves cannot be read while a migration locks a table.
(select coalesce(sum(hashtextextended(xmin::text, 0)), 0)::text from (
  select xmin from pg_attribute where attrelid = any(@tables@)
  union all select xmin from pg_attrdef where adrelid = any(@tables@)
  union all select xmin from pg_constraint where conrelid = any(@tables@)
  union all select xmin from pg_index where indrelid = any(@tables@)
  union all select xmin from pg_policy where polrelid = any(@tables@)
  union all select p.xmin from pg_trigger t join pg_proc p on p.oid = t.tgfoid where t.tgrelid = any(@tables@)
) version) as state, 0::bigint as epoch, false as awaits_activation
