-- Whether the shared functions of checked transactions are as installed, and have no overloads. NULL if neither exists.
select count(*) = 2 and bool_and((
    l.lanname = 'plpgsql' and not p.prosecdef and p.provolatile = 'v' and p.proconfig = array['search_path=pg_catalog, pg_temp']
    and has_function_privilege('public', p.oid, 'EXECUTE')
    and (p.proname::text, oidvectortypes(p.proargtypes), encode(sha256(convert_to(p.prosrc, 'UTF8')), 'hex'))
      in (('enter', 'text', @enter_hash@), ('take_checked', 'text, bigint, text', @take_checked_hash@))) is true)
from pg_proc p join pg_namespace n on n.oid = p.pronamespace join pg_language l on l.oid = p.prolang
where n.nspname = 'fencedlock' and p.proname in ('enter', 'take_checked')
having count(*) > 0
