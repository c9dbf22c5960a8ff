name: Unique job lock
# Options that let one instance of a job run: Sidekiq, activejob-uniqueness, Solid Queue, GoodJob, Celery, Huey and Quartz.
page: https://github.com/mhenrixon/sidekiq-unique-jobs
version: any
source:
- languages: [Ruby]
  call: '\bsidekiq_options\b'
  arguments: '\b(?:lock|unique):\s*:(?:until_executed|while_executing|until_and_while_executing)|\bunique_for:'
  lock: Redis
- languages: [Ruby]
  call: '^\s*unique\b'
  arguments: ':(?:until_executed|while_executing|until_and_while_executing)'
  lock: Redis
- languages: [Ruby]
  call: '^\s*(?:limits_concurrency|good_job_control_concurrency_with)\b'
  lock: SQL
- languages: [Python]
  call: '\.task\(|\bshared_task\('
  arguments: '\bbase\s*=\s*(?:QueueOnce|Singleton)\b'
  lock: Redis
- languages: [Python]
  call: '\block_task\('
  name: [1]
  lock: Redis
- languages: [Java]
  call: '@DisallowConcurrentExecution\b'
  lock: SQL
examples:
- finds: ["1: Redis ?", "2: Redis ?", "3: SQL ?"]
  file: job.rb
  code: |
    sidekiq_options queue: :low, lock: :until_executed
    unique :while_executing
    limits_concurrency to: 1, key: :account
    sidekiq_options queue: :low
- finds: ["1: Redis ?", "2: Redis report"]
  file: tasks.py
  code: |
    @app.task(base=QueueOnce)
    @huey.lock_task("report")
    def report(): pass
- finds: ["1: SQL ?"]
  file: Report.java
  code: |
    @DisallowConcurrentExecution
    class Report implements Job {}
