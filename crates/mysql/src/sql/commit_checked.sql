begin
  set @fencedlock_claim = null;
  commit and no chain no release;
end
