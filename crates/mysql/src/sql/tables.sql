create table if not exists fencedlock.active_incarnations (
  guard       binary(16)      not null primary key,
  process     bigint unsigned not null,
  server_id   bigint unsigned not null,
  seal        float           not null,
  ticket_mask bigint unsigned not null default 0,
  first_epoch bigint unsigned not null default 0
) engine = InnoDB;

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

create table if not exists fencedlock.spare_epochs (
  nonce binary(36)       not null,
  seat  tinyint unsigned not null,
  epoch bigint unsigned  not null,
  primary key (nonce, seat)
) engine = InnoDB;

create table if not exists fencedlock.key_extensions (
  id          bigint unsigned not null primary key,
  extended_at datetime        not null
) engine = InnoDB;

create table if not exists fencedlock.ended_holds (
  id       bigint unsigned not null primary key,
  claim    varbinary(1024) null,
  is_clean boolean         not null default false
) engine = InnoDB;

create table if not exists fencedlock.openings (
  guard     binary(16) not null primary key,
  opened_at datetime   not null
) engine = InnoDB;

create table if not exists fencedlock.opening_hints (
  guard   binary(16) not null primary key,
  is_open boolean    not null default false
) engine = InnoDB;

create table if not exists fencedlock.former_claims (
  id       varbinary(40)  not null primary key,
  guard    binary(16)     not null,
  ended_at decimal(20, 6) not null
) engine = InnoDB;

create table if not exists fencedlock.check_modes (
  key_lock    varbinary(330) not null primary key,
  guard       binary(16)     not null unique,
  is_enforced boolean        null
) engine = InnoDB;

create table if not exists fencedlock.check_marks (id int not null primary key) engine = InnoDB;

create table if not exists fencedlock.checked_takes (
  guard binary(16)     not null primary key,
  login varbinary(400) not null,
  id    binary(36)     not null
) engine = InnoDB;

create table if not exists @refusals@ (
  id         varbinary(40)   not null primary key,
  login      varbinary(400)  null,
  target     varbinary(600)  null,
  claim      varbinary(1024) null,
  refused_at decimal(20, 6)  null
) engine = InnoDB;

create table if not exists @claims_seen@ (
  id      varbinary(40) not null primary key,
  writers binary(16)    null
) engine = InnoDB;

create table if not exists @canary@ (id int not null primary key, marker varbinary(100) not null) engine = InnoDB;

create table if not exists @shared_canary@ (id int not null primary key, marker varbinary(100) not null) engine = InnoDB
