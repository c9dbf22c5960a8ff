name: redis-semaphore
page: https://github.com/swarthy/redis-semaphore
version: any
source:
- languages: [JavaScript]
  call: '\bnew (?:Redlock)?Mutex\('
  file: 'redis-semaphore'
  name: [2]
  milliseconds: [lockTimeout]
  lock: Redis
  token: RandomOwnerId
examples:
- finds: ["2: Redis sweep"]
  file: jobs.js
  code: |
    const { Mutex } = require('redis-semaphore');
    const mutex = new Mutex(redis, 'sweep');
- finds: []
  file: local.js
  code: |
    import { Mutex } from 'async-mutex';
    const mutex = new Mutex();
