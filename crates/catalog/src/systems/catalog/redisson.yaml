name: Redisson
# Many use it as a cache only. This setting is for locks, and some files have it because they list every setting.
page: https://github.com/redisson/redisson/blob/66863978b4a92093b97c1f8c96f182a77e81d50e/docs/configuration.md
version: "4.7"
locks:
- when: [{config: lockWatchdogTimeout}, {config: redisson.lockWatchdogTimeout}]
  lock: Redis
  token: RandomOwnerId
  likely: true
source:
- languages: [Java]
  call: '\.getFencedLock\('
  name: [1]
  lock: Redis
  riskWithoutExpiry: Renewed
  # It has a counter, but a failover reissues its values.
  token: RandomOwnerId
- languages: [Java]
  call: '\.get(?:Fair|ReadWrite|Spin|Multi|Red)?Lock\('
  file: '[rR]edisson'
  arguments: '\S'
  name: [1]
  lock: Redis
  riskWithoutExpiry: Renewed
  token: RandomOwnerId
- languages: [Java]
  call: '\.get(?:Fair|ReadWrite|Spin)?Lock\('
  receiver: 'Redisson'
  arguments: '\S'
  name: [1]
  lock: Redis
  riskWithoutExpiry: Renewed
  token: RandomOwnerId
examples:
- finds: ["Deployment basket: Redis ?"]
  manifest: |
    apiVersion: v1
    kind: ConfigMap
    metadata: {name: basket}
    data:
      redisson.yaml: |
        singleServerConfig:
          address: redis://redis:6379
        lockWatchdogTimeout: 10000
    ---
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: basket}
    spec:
      template:
        spec:
          containers:
          - {name: basket, image: "example.com/basket:1", volumeMounts: [{name: config, mountPath: /app/config}]}
          volumes: [{name: config, configMap: {name: basket}}]
- finds: []
  manifest: |
    apiVersion: v1
    kind: ConfigMap
    metadata: {name: basket}
    data:
      redisson.yaml: |
        singleServerConfig:
          address: redis://redis:6379
    ---
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: basket}
    spec:
      template:
        spec:
          containers:
          - {name: basket, image: "example.com/basket:1", volumeMounts: [{name: config, mountPath: /app/config}]}
          volumes: [{name: config, configMap: {name: basket}}]
- finds: ["1: Redis order:{id}", "2: Redis stock"]
  file: Orders.java
  code: |
    RLock lock = redisson.getLock("order:" + id);
    var fenced = redisson.getFencedLock("stock");
- finds: []
  file: Cache.java
  code: |
    Lock lock = stripes.getLock(id);
