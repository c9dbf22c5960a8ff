-- For WriteBoundary team/db, mode Enforce, by fencedlock 0.1.0.
-- Apply it as an administrator: mysql < FILE. It can be repeated.

-- The users must exist. Change the host of an account that is not '%'.
grant process, references /*M!100600 , connection admin */ /*!80029 , connection_admin, show_routine, xa_recover_admin */ on *.* to `fencedlock`@`%`;
grant select on mysql.* to `fencedlock`@`%`;
grant select on performance_schema.* to `fencedlock`@`%`;
grant all on fencedlock.* to `fencedlock`@`%`;
grant select, insert, update, delete, trigger on `app`.`t` to `fencedlock`@`%`;

-- The operator does the rest itself, unless a binary log keeps it from creating triggers.
-- Only the operator can guard the tables of "*".
-- A table's other users wait with CREATE TRIGGER, so it fails with error 1205 after a second. Try again.
set session lock_wait_timeout = 1;
set session sql_mode = 'NO_ENGINE_SUBSTITUTION';
create schema if not exists fencedlock;

create table if not exists fencedlock.guards (
  id           binary(16)      not null primary key,
  boundary     varbinary(320)  not null,
  lock_name    varbinary(330)  not null,
  nonce        binary(36)      not null,
  record       mediumblob      null,
  key_lock     varbinary(330)  null unique,
  key_writers  blob            null,
  take_timeout int unsigned    not null default 1,
  is_removed   boolean         not null default false,
  activations  bigint unsigned not null default 0
) engine = InnoDB;
create table if not exists fencedlock.fences (
  guard         binary(16)      not null primary key,
  epoch         bigint unsigned not null default 0,
  claim         varbinary(1024) null,
  swept_epoch   bigint unsigned not null default 0,
  ticket_floor  bigint unsigned not null default 0,
  pending_floor bigint unsigned not null default 0,
  applied_floor bigint unsigned not null default 0
) engine = InnoDB;
create table if not exists fencedlock.key_fences (
  id       bigint unsigned not null auto_increment primary key,
  guard    binary(16)      not null,
  key_hash binary(32)      null,
  epoch    bigint unsigned not null default 0,
  claim    varbinary(1024) null,
  taken_at datetime        not null,
  unique (guard, key_hash)
) engine = InnoDB;
create table if not exists fencedlock.key_extensions (
  id          bigint unsigned not null primary key,
  extended_at datetime        not null
) engine = InnoDB;
create table if not exists `fencedlock`.`counter_5c7c65704b6bb0ca` (
  id    tinyint         not null primary key,
  value bigint unsigned not null auto_increment,
  key (value)
) engine = InnoDB;
insert ignore into `fencedlock`.`counter_5c7c65704b6bb0ca` values (1, 1);
create table if not exists `fencedlock`.`refusals_5c7c65704b6bb0ca` (
  id         varbinary(40)   not null primary key,
  login      varbinary(400)  null,
  target     varbinary(600)  null,
  claim      varbinary(1024) null,
  refused_at decimal(20, 6)  null
) engine = InnoDB;
insert ignore into `fencedlock`.`refusals_5c7c65704b6bb0ca` (id) with recursive n (i) as (select 0 union all select i + 1 from n where i < 99) select lpad(a.i * 10 + b.i, 3, '0') from n a join n b on b.i < 10;
create table if not exists `fencedlock`.`claims_5c7c65704b6bb0ca` (
  id      varbinary(40) not null primary key,
  writers binary(16)    null
) engine = InnoDB;
insert ignore into `fencedlock`.`claims_5c7c65704b6bb0ca` (id) with recursive n (i) as (select 0 union all select i + 1 from n where i < 99) select lpad(a.i * 10 + b.i, 3, '0') from n a join n b on b.i < 10;
create table if not exists `fencedlock`.`canary_5c7c65704b6bb0ca` (id int not null primary key, marker varbinary(100) not null) engine = InnoDB;
create table if not exists `fencedlock`.`shared_5c7c65704b6bb0ca` (id int not null primary key, marker varbinary(100) not null) engine = InnoDB;
insert ignore into fencedlock.fences (guard) values ('5c7c65704b6bb0ca');
insert ignore into fencedlock.guards (id, boundary, lock_name, nonce) values ('5c7c65704b6bb0ca', 'team/db', 'team/a', uuid());

delimiter $$
use `app`
$$
create trigger if not exists `fencedlock_5c7c65704b6bb0ca_2616fdc5066cd952_0` before INSERT on `t` for each row guard: begin
  begin
    declare rest mediumblob default concat(x'0a', cast(@fencedlock_claim as binary));
    declare offered, admitted mediumblob;
    while locate(concat(x'0a', 'team/a='), rest) > 0 do
      set rest = substring(rest, locate(concat(x'0a', 'team/a='), rest) + 1), offered = substring_index(rest, x'0a', 1), admitted = null;
      select f.claim into admitted from fencedlock.fences f where f.guard = '5c7c65704b6bb0ca' lock in share mode;
      if not (admitted <=> offered) then
        if @fencedlock_probe is null then
          insert ignore into `fencedlock`.`counter_5c7c65704b6bb0ca` (id) values (1);
        end if;
        signal sqlstate 'FL002' set mysql_errno = 30002, message_text = 'fencedlock: this write is not from the owner of lock team/a';
      end if;
    end while;
    if offered is null then
      if not (false) then
        if @fencedlock_probe is null then
          insert ignore into `fencedlock`.`counter_5c7c65704b6bb0ca` (id) values (1);
        end if;
        signal sqlstate 'FL001' set mysql_errno = 30001, message_text = 'fencedlock: this write has no claim for lock team/a';
      end if;
      leave guard;
    end if;
  end;
end
$$
drop trigger if exists fencedlock_5c7c65704b6bb0ca_ded1616f0cfd8760_0
$$
create trigger if not exists `fencedlock_5c7c65704b6bb0ca_0e642832b8665bb1_0` before UPDATE on `t` for each row guard: begin
  begin
    declare rest mediumblob default concat(x'0a', cast(@fencedlock_claim as binary));
    declare offered, admitted mediumblob;
    while locate(concat(x'0a', 'team/a='), rest) > 0 do
      set rest = substring(rest, locate(concat(x'0a', 'team/a='), rest) + 1), offered = substring_index(rest, x'0a', 1), admitted = null;
      select f.claim into admitted from fencedlock.fences f where f.guard = '5c7c65704b6bb0ca' lock in share mode;
      if not (admitted <=> offered) then
        if @fencedlock_probe is null then
          insert ignore into `fencedlock`.`counter_5c7c65704b6bb0ca` (id) values (1);
        end if;
        signal sqlstate 'FL002' set mysql_errno = 30002, message_text = 'fencedlock: this write is not from the owner of lock team/a';
      end if;
    end while;
    if offered is null then
      if not (false) then
        if @fencedlock_probe is null then
          insert ignore into `fencedlock`.`counter_5c7c65704b6bb0ca` (id) values (1);
        end if;
        signal sqlstate 'FL001' set mysql_errno = 30001, message_text = 'fencedlock: this write has no claim for lock team/a';
      end if;
      leave guard;
    end if;
  end;
end
$$
drop trigger if exists fencedlock_5c7c65704b6bb0ca_09ead74d6d08eff3_0
$$
create trigger if not exists `fencedlock_5c7c65704b6bb0ca_23adc1475f09f653_0` before DELETE on `t` for each row guard: begin
  begin
    declare rest mediumblob default concat(x'0a', cast(@fencedlock_claim as binary));
    declare offered, admitted mediumblob;
    while locate(concat(x'0a', 'team/a='), rest) > 0 do
      set rest = substring(rest, locate(concat(x'0a', 'team/a='), rest) + 1), offered = substring_index(rest, x'0a', 1), admitted = null;
      select f.claim into admitted from fencedlock.fences f where f.guard = '5c7c65704b6bb0ca' lock in share mode;
      if not (admitted <=> offered) then
        if @fencedlock_probe is null then
          insert ignore into `fencedlock`.`counter_5c7c65704b6bb0ca` (id) values (1);
        end if;
        signal sqlstate 'FL002' set mysql_errno = 30002, message_text = 'fencedlock: this write is not from the owner of lock team/a';
      end if;
    end while;
    if offered is null then
      if not (false) then
        if @fencedlock_probe is null then
          insert ignore into `fencedlock`.`counter_5c7c65704b6bb0ca` (id) values (1);
        end if;
        signal sqlstate 'FL001' set mysql_errno = 30001, message_text = 'fencedlock: this write has no claim for lock team/a';
      end if;
      leave guard;
    end if;
  end;
end
$$
drop trigger if exists fencedlock_5c7c65704b6bb0ca_53c3d0bc5d47775c_0
$$
use `fencedlock`
$$
create trigger if not exists `fencedlock_e120d1d2baae3a73_799d0513f012dec5_0` before INSERT on `canary_5c7c65704b6bb0ca` for each row guard: begin
  begin
    declare rest mediumblob default concat(x'0a', cast(@fencedlock_claim as binary));
    declare offered, admitted mediumblob;
    while locate(concat(x'0a', 'canary:5c7c65704b6bb0ca='), rest) > 0 do
      set rest = substring(rest, locate(concat(x'0a', 'canary:5c7c65704b6bb0ca='), rest) + 1), offered = substring_index(rest, x'0a', 1), admitted = null;
      select f.claim into admitted from fencedlock.fences f where f.guard = 'e120d1d2baae3a73' lock in share mode;
      if not (admitted <=> offered) then
        if @fencedlock_probe is null then
          insert ignore into `fencedlock`.`counter_5c7c65704b6bb0ca` (id) values (1);
        end if;
        signal sqlstate 'FL002' set mysql_errno = 30002, message_text = 'fencedlock: this write is not from the owner of lock canary:5c7c65704b6bb0ca';
      end if;
    end while;
    if offered is null then
      if not (false) then
        if @fencedlock_probe is null then
          insert ignore into `fencedlock`.`counter_5c7c65704b6bb0ca` (id) values (1);
        end if;
        signal sqlstate 'FL001' set mysql_errno = 30001, message_text = 'fencedlock: this write has no claim for lock canary:5c7c65704b6bb0ca';
      end if;
      leave guard;
    end if;
  end;
end
$$
drop trigger if exists fencedlock_e120d1d2baae3a73_2370bfb69a2b6f4e_0
$$
create trigger if not exists `fencedlock_e120d1d2baae3a73_47c3e4123dfabd80_0` before UPDATE on `canary_5c7c65704b6bb0ca` for each row guard: begin
  begin
    declare rest mediumblob default concat(x'0a', cast(@fencedlock_claim as binary));
    declare offered, admitted mediumblob;
    while locate(concat(x'0a', 'canary:5c7c65704b6bb0ca='), rest) > 0 do
      set rest = substring(rest, locate(concat(x'0a', 'canary:5c7c65704b6bb0ca='), rest) + 1), offered = substring_index(rest, x'0a', 1), admitted = null;
      select f.claim into admitted from fencedlock.fences f where f.guard = 'e120d1d2baae3a73' lock in share mode;
      if not (admitted <=> offered) then
        if @fencedlock_probe is null then
          insert ignore into `fencedlock`.`counter_5c7c65704b6bb0ca` (id) values (1);
        end if;
        signal sqlstate 'FL002' set mysql_errno = 30002, message_text = 'fencedlock: this write is not from the owner of lock canary:5c7c65704b6bb0ca';
      end if;
    end while;
    if offered is null then
      if not (false) then
        if @fencedlock_probe is null then
          insert ignore into `fencedlock`.`counter_5c7c65704b6bb0ca` (id) values (1);
        end if;
        signal sqlstate 'FL001' set mysql_errno = 30001, message_text = 'fencedlock: this write has no claim for lock canary:5c7c65704b6bb0ca';
      end if;
      leave guard;
    end if;
  end;
end
$$
drop trigger if exists fencedlock_e120d1d2baae3a73_2b36a5cd9bd02e56_0
$$
create trigger if not exists `fencedlock_e120d1d2baae3a73_dc1a3dd4ce86bb5e_0` before DELETE on `canary_5c7c65704b6bb0ca` for each row guard: begin
  begin
    declare rest mediumblob default concat(x'0a', cast(@fencedlock_claim as binary));
    declare offered, admitted mediumblob;
    while locate(concat(x'0a', 'canary:5c7c65704b6bb0ca='), rest) > 0 do
      set rest = substring(rest, locate(concat(x'0a', 'canary:5c7c65704b6bb0ca='), rest) + 1), offered = substring_index(rest, x'0a', 1), admitted = null;
      select f.claim into admitted from fencedlock.fences f where f.guard = 'e120d1d2baae3a73' lock in share mode;
      if not (admitted <=> offered) then
        if @fencedlock_probe is null then
          insert ignore into `fencedlock`.`counter_5c7c65704b6bb0ca` (id) values (1);
        end if;
        signal sqlstate 'FL002' set mysql_errno = 30002, message_text = 'fencedlock: this write is not from the owner of lock canary:5c7c65704b6bb0ca';
      end if;
    end while;
    if offered is null then
      if not (false) then
        if @fencedlock_probe is null then
          insert ignore into `fencedlock`.`counter_5c7c65704b6bb0ca` (id) values (1);
        end if;
        signal sqlstate 'FL001' set mysql_errno = 30001, message_text = 'fencedlock: this write has no claim for lock canary:5c7c65704b6bb0ca';
      end if;
      leave guard;
    end if;
  end;
end
$$
drop trigger if exists fencedlock_e120d1d2baae3a73_8a08c51779b1cf5e_0
$$
select concat('drop trigger `', replace(trigger_schema, '`', '``'), '`.', trigger_name, ';') as `-- Drop these outdated triggers, and apply the script again:` from information_schema.triggers where event_object_schema = 'app' and locate('fencedlock_5c7c65704b6bb0ca_', trigger_name) = 1 and (event_object_table = 't') <> (trigger_name in ('fencedlock_5c7c65704b6bb0ca_2616fdc5066cd952_0', 'fencedlock_5c7c65704b6bb0ca_0e642832b8665bb1_0', 'fencedlock_5c7c65704b6bb0ca_23adc1475f09f653_0'))
  or event_object_schema = 'fencedlock' and locate('fencedlock_e120d1d2baae3a73_', trigger_name) = 1 and (event_object_table = 'canary_5c7c65704b6bb0ca') <> (trigger_name in ('fencedlock_e120d1d2baae3a73_799d0513f012dec5_0', 'fencedlock_e120d1d2baae3a73_47c3e4123dfabd80_0', 'fencedlock_e120d1d2baae3a73_dc1a3dd4ce86bb5e_0'))
$$
delimiter ;
