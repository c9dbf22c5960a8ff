# frozen_string_literal: true

# The README's first example, for test_drill.py. The first argument is the report. With the second argument `twin`, it uses the plain lock.
require 'fencedlock'
require 'redis'

UNLOCK = "if redis.call('get', KEYS[1]) == ARGV[1] then redis.call('del', KEYS[1]) end"

class Item < ActiveRecord::Base; end

# Stands for Redlock's `lock!`, because the tests use only Debian's gems.
def with_lock(key)
  redis = Redis.new(url: ENV.fetch('REDIS_URL'))
  owner = SecureRandom.uuid
  raise "#{key} is locked" unless redis.set(key, owner, nx: true, ex: 600)

  begin
    yield
  ensure
    redis.eval(UNLOCK, [key], [owner])
  end
end

def rebuild(id) = Item.exists?(run: id) || Item.create!(run: id)

id, variant = ARGV
ActiveRecord::Base.establish_connection(ENV.fetch('DATABASE_URL'))
if variant == 'twin'
  with_lock("report:#{id}") { rebuild(id) }
else
  Fencedlock.hold('test/impatient', id, ->(&work) { with_lock("report:#{id}", &work) }) { rebuild(id) }
end
