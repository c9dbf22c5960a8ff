-- Managed services withhold some privileges. The procedure grants each of them, or else its substitute.
create schema if not exists fencedlock;
use fencedlock;
drop procedure if exists fencedlock.grant_privileges;
delimiter $$
create procedure fencedlock.grant_privileges() sql security invoker begin
  -- A replica that copies schema fencedlock applies this procedure's grants, even if it has skipped these accounts.
  -- MySQL reports error 4006 for an account that is a definer, even if it exists.
  begin
    declare continue handler for 1227, 4006 begin end;
    create user if not exists @operator@ account lock;
    create role if not exists fencedlock_guard;
  end;
  begin
    declare exit handler for 1045, 1227, 1698 begin
      grant select on *.* to @operator@; -- only if the server withholds SHOW_ROUTINE
      select 'You may not grant SHOW_ROUTINE, so the operator got SELECT on all schemas instead.' as note;
    end;
    grant process /*!80029 , show_routine */ on *.* to @operator@;
  end;
  begin
    declare exit handler for 1045, 1227, 1698 begin
      declare exit handler for sqlexception
        select 'You may not grant CONNECTION_ADMIN, so the operator cannot terminate a stalled owner.' as note;
      grant execute on procedure mysql.rds_kill to @operator@; -- only if the server withholds CONNECTION_ADMIN
    end;
    grant /*M!100600 connection admin */ /*!80029 connection_admin */ on *.* to @operator@;
  end;
  begin
    declare exit handler for 1045, 1133, 1227, 1410, 1698
      select 'You may not set up the role fencedlock_guard. That needs CREATE USER, and SET_ANY_DEFINER in MySQL, or in MariaDB the user who created the role. Until that is done, the triggers run as the user of the operator.' as note;
    -- The guard runs as this role, so that no write depends on the user of the operator.
    @role_grants@
    -- The operator creates the guard for the role. In MySQL, this privilege lets it name any account without SYSTEM_USER.
    if version() like '%MariaDB%' then
      grant fencedlock_guard to @operator@; -- only in MariaDB
    elseif version() like '8.0.%' or version() like '8.1.%' then
      grant process /*!80029 , set_user_id */ on *.* to @operator@; -- only in MySQL before 8.2
    else
      grant process /*!80029 , set_any_definer */ on *.* to @operator@; -- only in MySQL since 8.2
    end if;
  end;
end
$$
delimiter ;
call fencedlock.grant_privileges();
drop procedure fencedlock.grant_privileges;
