name: Redlock
# node-redlock, Pottery, aioredlock, redlock-rb and rslock.
page: https://redis.io/docs/latest/develop/clients/patterns/distributed-locks/
version: any
source:
- languages: [JavaScript]
  call: '(?:[rR]edlock\w*|\b(?:this\.)?(?:lock|locker|client))!?\s*\.(?:acquire|using|lock)\('
  file: '(?i)redlock'
  arguments: '\S'
  name: [1]
  milliseconds: [2]
  lock: Redis
  token: RandomOwnerId
- languages: [Python]
  call: '\b(?:AIO)?Red[lL]ock\('
  arguments: '\b(?:key|resource)\s*='
  name: [key, resource]
  milliseconds: [ttl]
  lock: Redis
  token: RandomOwnerId
- languages: [Python, Ruby]
  call: '\.lock\b'
  file: 'Red[lL]ock|aioredlock'
  arguments: '\S'
  name: [1]
  milliseconds: [2]
  lock: Redis
  token: RandomOwnerId
- languages: [Rust]
  call: '\.(?:lock|acquire|acquire_no_guard)\('
  file: '\b(?:rslock|redlock)\b'
  arguments: ','
  name: [1]
  milliseconds: [2]
  lock: Redis
  token: RandomOwnerId
- languages: [JavaScript, Python, Ruby]
  call: '\.(?:acquire|using|lock)\b'
  receiver: 'Red[lL]ock|Aioredlock'
  arguments: '\A\s*(?:[^=,]|\[.*\])+(?:,|\z)'
  name: [1]
  milliseconds: [2]
  lock: Redis
  token: RandomOwnerId
- languages: [CSharp]
  call: '\.CreateLock(?:Async)?\('
  receiver: '(?i)RedLock|IDistributedLockFactory'
  name: [resource, 1]
  seconds: [expiryTime, 2]
  lock: Redis
  token: RandomOwnerId
examples:
- finds: ["1: Redis order:{id}"]
  file: jobs.ts
  code: |
    const lock = await redlock.acquire([`order:${id}`], 5000);
- finds: ["1: Redis sweep"]
  file: jobs.py
  code: |
    lock = Redlock(key="sweep", masters={redis})
- finds: ["1: Redis sweep"]
  file: jobs.rb
  code: |
    Redlock::Client.new(servers).lock("sweep", 2000) { run }
- finds: ["2: Redis sweep"]
  file: jobs.rs
  code: |
    use rslock::LockManager;
    let lock = manager.lock("sweep", ttl).await?;
    let guard = state.lock();
- finds: ["2: Redis sweep"]
  file: Jobs.cs
  code: |
    var factory = RedLockFactory.Create(endpoints);
    await using var held = await factory.CreateLockAsync("sweep", expiry);
