name: Redis SET NX
# The same command also fills caches and removes duplicates, so a name nearby must suggest a lock, or the same function must delete the key.
page: https://redis.io/docs/latest/commands/set/
version: any
source:
- call: '(?:\.|->|::)(?:(?i:set_?nx)(?:_ex|E[xX]|Async|Ctx|ExCtx)?|setIfAbsent)\b'
  name: [1]
  seconds: [3]
  lock: Redis
  riskWithoutExpiry: NoExpiry
  needsLockWord: true
  likely: true
- call: '(?:\.|->|::)(?:set|Set|SetArgs|set_options|StringSet|StringSetAsync|write)\b'
  arguments: '\b(?:nx|NX)\s*[=:]\s*[tT]rue|["''](?:NX|nx)["'']|\.nx\(\)|::NX\b|\bWhen\.NotExists\b|\bunless_exist: true|\bSET_IF_ABSENT\b'
  name: [1]
  seconds: [3]
  lock: Redis
  riskWithoutExpiry: NoExpiry
  needsLockWord: true
  likely: true
- languages: [CSharp]
  call: '\.LockTake(?:Async)?\('
  name: [key, 1]
  seconds: [expiry, 3]
  lock: Redis
  token: RandomOwnerId
# The same in a Lua script, or as a raw command.
- call: '\bredis\.p?call\('
  arguments: '(?i)\b(?:set)?nx\b'
  sql: true
  lock: Redis
  possible: true
- call: '\.(?:Do|send_?[cC]ommand|call|execute_command|arg)\('
  file: '["''](?:SET)?NX["'']'
  arguments: '["''](?:SET)?NX["'']'
  lock: Redis
  possible: true
examples:
- finds: ["1: Redis lock:{id}"]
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
- finds: ["1: Redis import"]
  file: jobs.py
  code: |
    if redis.set("import", 1, nx=True, ex=60):
        redis.delete("import")
    redis.set("greeted", 1, nx=True, ex=60)
- finds: ["1: Redis sweep"]
  file: Jobs.cs
  code: |
    if (await database.LockTakeAsync("sweep", owner, expiry)) Run();
