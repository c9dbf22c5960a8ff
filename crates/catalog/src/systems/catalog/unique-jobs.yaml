name: Unique job lock
# Options that let one instance of a job run: Sidekiq, activejob-uniqueness, Solid Queue, GoodJob, Celery, Huey, Quartz, BullMQ, Bull,
# Agenda, Hangfire and Laravel.
page: https://github.com/mhenrixon/sidekiq-unique-jobs
version: any
source:
- languages: [Ruby]
  call: '\bsidekiq_options\b'
  arguments: '\b(?:lock|unique):\s*:(?:until_executed|while_executing|until_and_while_executing)|\bunique_for:'
  job: true
  lock: Redis
- languages: [Ruby]
  call: '^\s*unique\b'
  arguments: ':(?:until_executed|while_executing|until_and_while_executing)'
  job: true
  lock: Redis
- languages: [Ruby]
  call: '^\s*(?:limits_concurrency|good_job_control_concurrency_with)\b'
  job: true
  lock: SQL
  risk: Expires
- languages: [Python]
  call: '\.task\(|\bshared_task\('
  arguments: '\bbase\s*=\s*(?:QueueOnce|Singleton)\b'
  job: true
  lock: Redis
- languages: [Python]
  call: '\block_task\('
  name: [1]
  job: true
  lock: Redis
- languages: [Java]
  call: '@DisallowConcurrentExecution\b'
  job: true
  lock: SQL
  risk: Renewed
- languages: [JavaScript]
  call: '\bnew (?:\w+\.)?Worker(?:Pro)?\b'
  file: '\blockDuration\b'
  name: [1]
  lock: Redis
- languages: [JavaScript]
  call: '(?:\bnew (?:Queue|Bull)|@Processor)\b'
  arguments: '\blockDuration\b'
  name: [name, 1]
  lock: Redis
- languages: [JavaScript]
  call: '\.define\b'
  file: '\b(?:lockLifetime|defaultLockLifetime)\b'
  name: [1]
  lock: MongoDB
- languages: [CSharp]
  call: '[\[,]\s*(?:\w+\.)?DisableConcurrentExecution\b'
  job: true
  lock: SQL
  risk: Session
- languages: [CSharp]
  call: '[\[,]\s*(?:\w+\.)?DisallowConcurrentExecution\b'
  job: true
  lock: SQL
  risk: Renewed
- languages: [Php]
  call: '\bimplements\b[^{;]*\b(?:ShouldBeUnique(?:UntilProcessing)?|Isolatable)\b|->(?:withoutOverlapping|onOneServer)\b'
  job: true
  lock: cache
- languages: [Php]
  call: '\bnew \\?(?:\w+\\)*WithoutOverlapping\b'
  name: [key, 1]
  job: true
  lock: cache
# Depending on its settings, such a job is unique only while it waits.
- languages: [Ruby]
  call: '\bsidekiq_options\b'
  file: '\b(?:lock|unique):\s*:'
  job: true
  lock: Redis
  possible: true
- languages: [Go]
  call: '\bUniqueOpts\{|\basynq\.Unique\('
  job: true
  lock: unknown
  possible: true
examples:
- finds: ["1: Redis ?", "2: Redis ?", "3: SQL ?"]
  file: job.rb
  code: |
    sidekiq_options queue: :low, lock: :until_executed
    unique :while_executing
    limits_concurrency to: 1, key: :account
    sidekiq_options queue: :low
- finds: ["1: Redis report", "2: Redis report"]
  file: tasks.py
  code: |
    @app.task(base=QueueOnce)
    @huey.lock_task("report")
    def report(): pass
- finds: ["1: SQL Report"]
  file: Report.java
  code: |
    @DisallowConcurrentExecution
    class Report implements Job {}
- finds: ["1: Redis mail", "2: MongoDB sweep"]
  file: jobs.ts
  code: |
    new Worker("mail", send, { lockDuration: 30000 });
    agenda.define("sweep", { lockLifetime: 10000 }, sweep);
- finds: ["2: SQL Jobs.Sweep"]
  file: Jobs.cs
  code: |
    class Jobs {
        [DisableConcurrentExecution(60)]
        public void Sweep() {}
    }
- finds: ["2: cache mail:send", "3: cache Sweep"]
  file: jobs.php
  code: |
    <?php
    Schedule::command('mail:send')->hourly()->withoutOverlapping();
    class Sweep implements ShouldQueue, ShouldBeUnique {}
