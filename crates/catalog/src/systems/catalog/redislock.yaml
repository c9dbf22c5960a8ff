name: redislock
page: https://github.com/bsm/redislock
version: any
source:
- languages: [Go]
  call: '\.Obtain\('
  file: 'redislock'
  name: [1]
  seconds: [2]
  lock: Redis
  token: RandomOwnerId
- languages: [Go]
  call: '\.Obtain\('
  receiver: 'redislock\.'
  arguments: '\S'
  name: [1]
  seconds: [2]
  lock: Redis
  token: RandomOwnerId
examples:
- finds: ["1: Redis sweep"]
  file: jobs.go
  code: |
    lock, err := redislock.New(client).Obtain(ctx, "sweep", ttl, nil)
