name: redis-py
# Also django-redis, python-redis-lock and Sherlock.
page: https://github.com/redis/redis-py
version: any
source:
# Without a timeout, the lock never expires.
- languages: [Python]
  call: '\.lock\('
  receiver: '(?i)redis|valkey'
  arguments: '\A\s*(?:name=)?(?:f?"[^"]*"|f?''[^'']*''|[^,=*\s][^,=*]*)\s*(?:,\s*(?:blocking\w*|sleep|thread_local)=[^,]*)*,?\s*\z'
  name: [name, key, 1]
  lock: Redis
  token: RandomOwnerId
  risk: NoExpiry
- languages: [Python]
  call: '(?i:redis|cache|client|conn)\w*(?:\.from_url)?(?:\([^()]*\))?\s*\.lock\('
  file: '(?i)redis|valkey|cache'
  arguments: '\S'
  name: [name, key, 1]
  seconds: [timeout, 2]
  lock: Redis
  riskWithoutExpiry: NoExpiry
  token: RandomOwnerId
- languages: [Python]
  call: '\b(?:r|rc|rdb|db)\.lock\('
  file: '(?i)redis|valkey'
  arguments: '\S'
  name: [name, 1]
  seconds: [timeout, 2]
  lock: Redis
  riskWithoutExpiry: NoExpiry
  token: RandomOwnerId
- languages: [Python]
  call: '\bLock\('
  file: 'redis(?:\.asyncio)?\.lock\b|\bredis_lock\b|\bsherlock\b'
  arguments: '\S'
  name: [name, 2]
  seconds: [timeout, expire, 3]
  lock: Redis
  riskWithoutExpiry: NoExpiry
  token: RandomOwnerId
- languages: [Python]
  call: '\.lock\('
  receiver: '(?i)redis|valkey|\bcaches?\b'
  arguments: '\S'
  name: [name, key, 1]
  seconds: [timeout, 2]
  lock: Redis
  riskWithoutExpiry: NoExpiry
  token: RandomOwnerId
examples:
- finds: ["2: Redis report:{day}", "3: Redis import", "4: Redis sweep"]
  file: jobs.py
  code: |
    from redis.lock import Lock
    with redis_client.lock(f"report:{day}", timeout=60):
        first = r.lock(name="import")
        second = Lock(r, "sweep")
        local = threading.Lock()
