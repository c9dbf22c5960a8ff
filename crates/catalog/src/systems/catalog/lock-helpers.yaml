name: Lock helper
# Names of a project's own lock functions that say that the lock is shared. Any other name is only a possible lock.
page: https://martin.kleppmann.com/2016/02/08/how-to-do-distributed-locking.html
version: any
source:
- call: '(?i)\b(?:with|acquire|try|try_?acquire|obtain|take)_?(?:advisory|distributed|redis|pg|postgres|db|database|cluster)_?(?:lock|mutex)(?:_?async)?\b'
  name: [key, name, 1]
  lock: unknown
  likely: true
- call: '(?i)(?:advisory|distributed|redis)_?(?:lock|mutex|locker)(?:_?(?:service|manager|client|provider|util|utils|helper))?(?:\.|::)(?:(?:try_?)?(?:lock|acquire)(?:_?lock)?|synchronize|obtain|with_?lock|(?:run|execute)_?with_?lock)\b'
  arguments: '\S'
  name: [key, name, 1]
  lock: unknown
  likely: true
- languages: [Java, Python, JavaScript]
  call: '@(?i:(?:distributed|redis|redisson)_?lock(?:ed)?)\b'
  name: [key, name, value, 1]
  lock: unknown
  likely: true
# The type of the receiver says that the lock is shared, wherever its code is.
- call: '(?:\.|->)(?i:(?:try_?)?(?:acquire|obtain|lock|using)(?:_?lock)?|(?:(?:run|execute|do)_?)?(?:with|in)_?lock)(?:Async)?\b'
  receiver: '(?i)(?:distributed|redis|cluster|advisory)_?lock(?:er|ing|_?(?:service|manager|client|provider|factory|template|util|helper))|\bILockProvider\b|\bIAbpDistributedLock\b'
  arguments: '\S'
  name: [key, name, 1]
  lock: unknown
  likely: true
# A lock that is built from a read and a write of a key.
- call: '(?:\.|->|::)(?i:set(?:ex)?|add|put(?:IfAbsent)?|incr|getset)(?:Async)?\('
  file: '(?i)lock_?(?:key|id|name)\b|["''`:_-]lock["''`:_-]'
  arguments: '\A(?:\w*ctx,)?[^,]*(?:(?:\b|_)(?:lock|LOCK)|Lock)(?:\b|_|Key|Id|Name)[^,]*,'
  name: [1]
  lock: unknown
  possible: true
examples:
- finds: ["1: unknown feed:{id}", "2: unknown sweep"]
  file: job.rb
  code: |
    with_redis_lock("feed:#{id}") { run }
    DistributedMutex.synchronize("sweep") { run }
    mutex.synchronize { run }
- finds: ["1: unknown sweep"]
  file: Jobs.java
  code: |
    @DistributedLock(key = "sweep")
    void sweep() {}
