declare mine, ended_claim varbinary(1024);
  declare its_mode, need varbinary(8);
  declare needs_free_key boolean default false;
  declare awaited bigint unsigned;
