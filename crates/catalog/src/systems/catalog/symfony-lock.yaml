name: Symfony Lock
page: https://github.com/symfony/lock
version: any
source:
- languages: [Php]
  call: '->createLock(?:FromKey)?\('
  name: [resource, 1]
  seconds: [ttl, 2]
  lock: unknown
  risk: Expires
- languages: [Php]
  call: '\$this->lock\('
  file: '\bLockableTrait\b'
  name: [name, 1]
  job: true
  lock: unknown
examples:
- finds: ["2: unknown sweep"]
  file: jobs.php
  code: |
    <?php
    $lock = $factory->createLock('sweep', 30);
