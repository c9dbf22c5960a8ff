-- One user owns and writes everything, so the guard admits a write that has lost its claim. Each row records the claim that it arrived with.
use shop;
create table items (id int auto_increment primary key, run varchar(32), note text, claim text, key (run));
create trigger record_claim before insert on items for each row set new.claim = coalesce(convert(@fencedlock_claim using utf8mb4), '');

create table counters (run varchar(32) primary key, n int);

create table unguarded (run varchar(32), amount int default 0, key (run));

delimiter $$
create procedure add_item(of_run text, note text) begin
  insert into items (run, note) values (of_run, note);
  select note;
end $$

create function add_note(of_run text, new_note text) returns text deterministic begin
  insert into items (run, note) values (of_run, new_note);
  return new_note;
end $$

create procedure add_item_between_results(of_run text) begin
  select 'first';
  insert into items (run, note) values (of_run, 'between');
  select 'second';
end $$

create procedure commit_and_wait(of_run text) begin
  start transaction;
  do get_lock(of_run, 60), release_lock(of_run);
  insert into items (run, note) values (of_run, 'after the commit');
end $$
