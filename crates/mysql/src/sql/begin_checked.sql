begin
  declare exit handler for sqlexception begin
    rollback and no chain no release;
    set @fencedlock_claim = null;
    resignal;
  end;
  start transaction;
  call fencedlock.enter(claims);
end
