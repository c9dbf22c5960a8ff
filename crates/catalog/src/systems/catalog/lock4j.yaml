name: Lock4j
page: https://github.com/baomidou/lock4j
version: any
source:
- languages: [Java]
  call: '@Lock4j\b'
  name: [name, keys]
  milliseconds: [expire]
  lock: Redis
  token: RandomOwnerId
- languages: [Java]
  call: '\blockTemplate\.lock\('
  name: [1]
  milliseconds: [2]
  lock: Redis
  token: RandomOwnerId
examples:
- finds: ["1: Redis pay", "2: Redis ship"]
  file: Orders.java
  code: |
    @Lock4j(name = "pay")
    void pay() { lockTemplate.lock("ship", 30000L, 5000L); }
