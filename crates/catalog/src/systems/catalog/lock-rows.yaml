name: Lock row
# A row names its owner, and another worker takes it over after some time. A statement that only clears the owner takes no lock.
page: https://martin.kleppmann.com/2016/02/08/how-to-do-distributed-locking.html
version: any
source:
- call: '(?i)\bupdate\s+\\?["`\[]?(?<name>[\w.]+)'
  file: '(?i)lock|lease|claim|reserved'
  arguments: '(?is)\bset\b.*\b(?:locked_?(?:by|at|until|till)|unlock_?at|reserved_?(?:by|at|until)|lock_?(?:until|owner|holder|expir\w*|time\w*)|leased?_?(?:by|at|until|owner|holder|expir\w*)|claimed_?(?:by|at|until))\W*=\s*(?:[^n\s]|n[^u]).*\b(?:(?:locked_?(?:by|at|until|till)|unlock_?at|reserved_?(?:by|at|until)|lock_?(?:until|owner|holder|expir\w*|time\w*)|leased?_?(?:by|at|until|owner|holder|expir\w*)|claimed_?(?:by|at|until))|expires?_?at)\b[^<>&,]{0,40}(?:<|>|&[lg]t;)[^>]'
  sql: true
  lock: SQL
  risk: Expires
# A queue's claim. Another statement frees the rows of a worker that has stopped.
- call: '(?i)\bupdate\s+\\?["`\[]?(?<name>[\w.]+)'
  file: '(?i)skip\s+locked'
  arguments: '(?is)\bset\b.*\b(?:locked|leased|claimed|reserved)_?(?:by|at|until)\W*=\s*(?:[^n\s]|n[^u]).*\bskip\s+locked\b'
  sql: true
  lock: SQL
  risk: Expires
# A table that only holds locks.
- call: '(?i)\b(?:update|insert\s+(?:ignore\s+)?into)\s+\\?["`\[]?(?<name>(?:\w+[._])?(?:locks?|leases?|leader)\b)'
  arguments: '(?is)\bwhere\b.*(?:expir|until|heartbeat|renew)\w*\W*(?:<|&lt;)|\bon\s+duplicate\b.*(?:expir|until)'
  sql: true
  lock: SQL
  risk: Expires
# The same through an ORM or in MongoDB.
- call: '(?:\.|->)(?i:update(?:_?(?:all|one|many))?|updates|find_?one_?and_?update|find_?and_?modify|ExecuteUpdate)(?:Async)?\b'
  file: '(?i)(?:locked_?(?:by|at|until|till)|unlock_?at|reserved_?(?:by|at|until)|lock_?(?:until|owner|holder|expir\w*|time\w*)|leased?_?(?:by|at|until|owner|holder|expir\w*)|claimed_?(?:by|at|until))'
  arguments: '(?i)\b(?:locked_?(?:by|at|until|till)|unlock_?at|reserved_?(?:by|at|until)|lock_?(?:until|owner|holder|expir\w*|time\w*)|leased?_?(?:by|at|until|owner|holder|expir\w*)|claimed_?(?:by|at|until))\W*?(?:=>|[=:,])\s*(?:[^nu\s>]|now|new)'
  function: '(?i)\b(?:locked_?(?:by|at|until|till)|unlock_?at|reserved_?(?:by|at|until)|lock_?(?:until|owner|holder|expir\w*|time\w*)|leased?_?(?:by|at|until|owner|holder|expir\w*)|claimed_?(?:by|at|until))(?:__lte?\b|\W{0,12}(?:<[^>]|lte?\b|LessThan))'
  lock: row
  risk: Expires
# A row that is claimed in several statements looks like any other that records a lock, such as a user's.
- call: '(?i)\bupdate\s+\\?["`\[]?(?<name>[\w.]+)'
  file: '(?i)(?:locked_?(?:by|at|until)|lock_?(?:until|owner|holder|expir\w*)|leased?_?(?:by|until|owner|holder|expir\w*)|claimed_?(?:by|until))'
  arguments: '(?is)\bset\b.*\b(?:locked_?(?:by|at|until)|lock_?(?:until|owner|holder|expir\w*)|leased?_?(?:by|until|owner|holder|expir\w*)|claimed_?(?:by|until))\W*=\s*(?:[^n\s]|n[^u])'
  sql: true
  lock: SQL
  possible: true
- call: '(?i)\binsert\s+(?:\w+\s+){0,2}into\s+\\?["`\[]?(?<name>(?:\w+[._])?(?:locks?|leases?|leader)\b)'
  sql: true
  lock: SQL
  possible: true
- call: '(?:\.|->)(?i:updates?(?:_?(?:all|one|many|columns?))?|find_?one_?and_?update|ExecuteUpdate)(?:Async)?\b'
  file: '(?i)(?:locked_?(?:by|at|until)|lock_?(?:until|owner|holder|expir\w*)|leased?_?(?:by|until|owner|holder|expir\w*)|claimed_?(?:by|until))'
  arguments: '(?i)\b(?:locked_?(?:by|at|until)|lock_?(?:until|owner|holder|expir\w*)|leased?_?(?:by|until|owner|holder|expir\w*)|claimed_?(?:by|until))\W*?(?:=>|[=:,])\s*(?:[^nu\s>]|now|new)'
  lock: row
  possible: true
examples:
- finds: ["1: SQL jobs", "2: SQL mails"]
  file: queues.sql
  code: |
    UPDATE jobs SET unlock_at = now() + $1 WHERE id IN (SELECT id FROM jobs WHERE unlock_at <= now());
    UPDATE mails SET claimed_by = $1 WHERE id = (SELECT id FROM mails WHERE claimed_by IS NULL FOR UPDATE SKIP LOCKED);
    UPDATE mails SET sent = true WHERE id = (SELECT id FROM mails FOR UPDATE SKIP LOCKED);
- finds: ["1: SQL jobs", "3: SQL app_locks"]
  file: claims.sql
  code: |
    UPDATE jobs SET locked_by = $1, locked_at = now() WHERE id = $2 AND locked_at < now() - interval '5 minutes';
    UPDATE jobs SET locked_by = NULL WHERE locked_at < now() - interval '5 minutes';
    INSERT INTO app_locks VALUES ($1, $2) ON CONFLICT (name) DO UPDATE SET expires_at = $2 WHERE app_locks.expires_at < now();
    UPDATE users SET locked_until = $1 WHERE id = $2;
- finds: ["2: row ?"]
  file: claims.py
  code: |
    def claim(job, now):
        return Job.objects.filter(id=job, locked_until__lt=now).update(locked_by=HOST)
