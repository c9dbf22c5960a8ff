begin
  @take_variables@
  @take@;
  select convert(mine using utf8mb4) as claim;
end
