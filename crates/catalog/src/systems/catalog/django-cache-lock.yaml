name: Django cache lock
page: https://docs.djangoproject.com/en/stable/topics/cache/
version: any
source:
- languages: [Python]
  call: '\bcache\.add\('
  name: [1]
  seconds: [timeout, 3]
  lock: cache
  needsLockWord: true
  likely: true
examples:
- finds: ["1: cache {lock_id}"]
  file: tasks.py
  code: |
    acquired = cache.add(lock_id, owner, 600)
    cache.add("greeting", text)
