name: Laravel cache lock
page: https://github.com/laravel/framework
version: any
source:
- languages: [Php]
  call: '(?:\bCache::(?:(?:store|driver)\([^()]*\)\s*->)?|\bcache\(\)\s*->)(?:lock|withoutOverlapping)\('
  name: [name, 1]
  seconds: [seconds, 2]
  lock: cache
  riskWithoutExpiry: NoExpiry
  token: RandomOwnerId
- languages: [Php]
  call: '->lock\('
  receiver: '(?i)cache|LockProvider'
  arguments: '\S'
  name: [name, 1]
  seconds: [seconds, 2]
  lock: cache
  riskWithoutExpiry: NoExpiry
  token: RandomOwnerId
- languages: [Php]
  call: '(?i:cache)(?:::|->)add\('
  name: [key, 1]
  seconds: [ttl, 3]
  lock: cache
  needsLockWord: true
  likely: true
examples:
- finds: ["2: cache order:{id}"]
  file: jobs.php
  code: |
    <?php
    $lock = Cache::lock('order:' . $id, 10);
    $query->lock('for update');
