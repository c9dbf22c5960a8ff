name: Redis SET NX
# The same command also fills caches and removes duplicates, so a name nearby must suggest a lock.
page: https://redis.io/docs/latest/commands/set/
version: any
source:
- call: '\.(?:(?i:set_?nx)(?:_ex)?|setIfAbsent)\b'
  name: [1]
  lock: Redis
  needsLockWord: true
  likely: true
- call: '\.(?:set|Set|SetArgs|set_options)\b'
  arguments: '\b(?:nx|NX)\s*[=:]\s*[tT]rue|["''](?:NX|nx)["'']|\.nx\(\)|::NX\b'
  name: [1]
  lock: Redis
  needsLockWord: true
  likely: true
examples:
- finds: ["1: Redis lock:%s"]
  file: jobs.go
  code: |
    ok, err := client.SetNX(ctx, fmt.Sprintf("lock:%s", id), owner, ttl).Result()
- finds: ["1: Redis {lockKey}"]
  file: jobs.ts
  code: |
    await redis.set(lockKey, owner, 'PX', 5000, 'NX');
- finds: []
  file: jobs.py
  code: |
    redis.set(f"seen:{event}", 1, nx=True)
