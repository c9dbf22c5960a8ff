name: SQL named lock
# MySQL's and MariaDB's GET_LOCK, and SQL Server's application locks.
page: https://dev.mysql.com/doc/refman/8.4/en/locking-functions.html
version: any
source:
- call: '(?i)\bselect\s+(?:\w+\()?get_lock\s*\('
  lock: MySQL
  sql: true
- call: '(?i)\bsp_getapplock\b'
  lock: SQL Server
  sql: true
examples:
- finds: ["1: MySQL import", "2: SQL Server {name}"]
  file: jobs.ts
  code: |
    await db.query("SELECT GET_LOCK('import', 10)");
    await db.query("EXEC sp_getapplock @Resource = @name");
