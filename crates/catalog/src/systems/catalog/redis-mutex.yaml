name: redis-mutex
# Also redis-semaphore, redis-objects and mario-redis-lock.
page: https://github.com/kenn/redis-mutex
version: any
source:
- languages: [Ruby]
  call: '\bRedis(?:::)?(?:Mutex|Semaphore|Lock)\.(?:new|with_lock|lock|acquire)\b'
  name: [key, 1]
  seconds: [expire]
  lock: Redis
examples:
- finds: ["1: Redis sweep"]
  file: jobs.rb
  code: |
    RedisMutex.with_lock(:sweep) { run }
