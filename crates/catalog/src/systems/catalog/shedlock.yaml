name: ShedLock
# Micronaut, Quarkus and others read shedlock.defaults. With Spring the names are up to the program, and these are usual. The
# store (a database, Redis, and many more) is chosen in the program, and each task has a lock of its own.
page: https://github.com/lukas-krecan/ShedLock/blob/2495b1406d85323b8deadbe75d7a5dd3e8b8e844/README.md
version: "7.9"
locks:
- when:
  - {config: shedlock.defaults.lock-at-most-for}
  - {config: shedlock.default-lock-at-most-for}
  - {config: shedlock.lock-at-most-for}
  - {config: shedlock.lock-at-least-for}
  - {config: shedlock.environment}
  - {config: shedlock.enabled}
  unless: [{config: shedlock.enabled=false}]
  lock: ShedLock
source:
- languages: [Java]
  call: '@(?:\w+\.)*SchedulerLock\b'
  name: [name]
  milliseconds: [lockAtMostFor]
  lock: ShedLock
- languages: [Java]
  call: '\bLockConfiguration\('
  file: 'shedlock'
  name: [2]
  milliseconds: [3]
  lock: ShedLock
examples:
- finds: ["Deployment mailer: ShedLock ?"]
  manifest: |
    apiVersion: v1
    kind: ConfigMap
    metadata: {name: mailer}
    data:
      application.yml: |
        shedlock:
          defaults:
            lock-at-most-for: 1m
    ---
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: mailer}
    spec:
      template:
        spec:
          containers:
          - {name: mailer, image: "example.com/mailer:1", volumeMounts: [{name: config, mountPath: /app/config}]}
          volumes: [{name: config, configMap: {name: mailer}}]
- finds: []
  manifest: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: mailer}
    spec:
      template:
        spec:
          containers:
          - name: mailer
            image: example.com/mailer:1
            env: [{name: SHEDLOCK_ENABLED, value: "false"}, {name: SHEDLOCK_DEFAULTS_LOCK_AT_MOST_FOR, value: 1m}]
- finds: ["2: ShedLock expire"]
  file: Jobs.java
  code: |
    class Jobs {
      @SchedulerLock(lockAtMostFor = "10m", name = "expire")
      void run() {}
    }
- finds: ["2: ShedLock sweep"]
  file: Jobs.kt
  code: |
    import net.javacrumbs.shedlock.core.LockConfiguration
    val config = LockConfiguration(now(), "sweep", most, least)
