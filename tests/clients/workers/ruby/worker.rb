# frozen_string_literal: true

# Runs the commands of tests/clients/README.md with the gem.
require 'fencedlock'
require 'fencedlock/testing'
require 'redis'
require 'tmpdir'

Encoding.default_external = Encoding::UTF_8
Thread.report_on_exception = false

# A lock with acquire and release.
class RedisLock
  RELEASE = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return redis.error_reply('expired') end"

  def initialize(key)
    @redis = Redis.new(host: '127.0.0.1', port: ENV.fetch('REDIS_PORTS').to_i)
    @key = key
    @owner = SecureRandom.uuid
  end

  def acquire = @redis.set(@key, @owner, nx: true, ex: 600)

  def owned? = @redis.get(@key) == @owner

  def release
    @redis.eval(RELEASE, [@key], [@owner])
  ensure
    @redis.close
  end
end

# The test is the lock.
class RemoteLock
  def initialize(socket)
    @socket = socket
  end

  def acquire = ask('acquire') == 'yes'

  def release = ask('release') == 'ok' || raise('the lock has expired')

  private

  def ask(line)
    @socket.write("#{line}\n")
    @socket.gets(chomp: true) or raise Session::Closed
  end
end

class Session
  class Closed < StandardError; end

  SETUP = Mutex.new

  class << self
    # The model of the most recent `open`.
    attr_accessor :last_model
  end

  def initialize(socket)
    @socket = socket
  end

  def serve
    Dir.mktmpdir do |directory|
      command, *arguments = read
      command == 'attach' ? attach : connect(directory, *arguments)
      block('')
    ensure
      close
    end
  rescue Closed, SystemCallError
    nil
  end

  private

  def connect(directory, access, port, database, size, route, take_port = nil)
    server = { host: '127.0.0.1', port:, database:, pool: size, prepared_statements: route == 'direct' }
    server[:fencedlock_take] = { port: take_port } if take_port
    config = {
      'rails' => { adapter: 'postgresql', username: 'shop', password: 'shop', sslmode: 'disable', **server },
      'rails-mysql' => { adapter: 'mysql2', username: database, encoding: 'utf8mb4', **server },
      'rails-sqlite' => { adapter: 'sqlite3', database: "#{directory}/items.sqlite3" }
    }.fetch(access)
    SETUP.synchronize do
      @model = Object.const_set("Record#{SecureRandom.hex}", Class.new(ActiveRecord::Base) { self.abstract_class = true })
      @model.establish_connection(config)
      @pool = @model.connection_pool
      Session.last_model = @own_model = @model
    end
    execute('create table items (run varchar(64), note varchar(64))') if access == 'rails-sqlite'
  end

  def attach
    @model = Session.last_model
    @pool = @model.connection_pool
  end

  def close
    @loss&.kill&.join
    SETUP.synchronize { @own_model&.remove_connection }
    @socket.close
  end

  def read
    (@socket.gets(chomp: true) or raise Closed).force_encoding(Encoding::UTF_8).split("\t", -1)
  end

  def reply(outcome, value)
    @socket.write("#{outcome}\t#{value.to_s.dup.force_encoding(Encoding::UTF_8).scrub.tr("\r\n", ' ')}\n")
  end

  # Serves commands until one ends the innermost hold or transaction.
  def block(greeting, hold = nil)
    reply('ok', greeting)
    loop do
      case read
      in ['end' | 'commit'] then return nil
      in ['rollback'] then raise ActiveRecord::Rollback
      in ['fail', sql] then return execute(sql)
      in words then answer { command(words, hold) }
      end
    end
  end

  def answer
    reply('ok', yield)
  rescue Closed
    raise
  rescue StandardError => e
    outcomes = { Fencedlock::StaleSnapshot => 'stale-snapshot', Fencedlock::LostOwnership => 'lost', Fencedlock::NotAcquired => 'busy',
                 Fencedlock::InvalidClaim => 'invalid-claim' }
    reply(outcomes.fetch(e.class, 'error'), e.message)
  end

  def command(words, current)
    case words
    in ['hold', kind, name, key] then hold(kind, name, key) { |inner| block(inner.claim, inner) }
    in ['hold-procedures', kind, name, key] then hold(kind, name, key, allow_procedures: true) { |inner| block(inner.claim, inner) }
    in ['revoke', name, key] then Fencedlock.revoke(name, key, database: @model)
    in ['install', name, *role] then Fencedlock.install(name, worker_role: role.first, database: @model)
    in ['claim', hex] then Fencedlock.with_claim(decode(hex)) { block('', current) }
    in ['forwarded', name, kind, *hex] then Fencedlock.forwarded(name, hex.first && decode(hex.first), triggers: kind == 'triggers') { block('', current) }
    in ['begin'] then @pool.with_connection { |connection| connection.transaction { block('', current) } }
    in ['exec', sql] then execute(sql)
    in ['exec-hex', hex] then execute(decode(hex))
    in ['query', sql] then query(sql)
    in ['batch', sql] then @pool.with_connection { |connection| connection.exec_update(sql) }
    in ['copy', *row] then copy(row)
    in ['prepare', sql] then @prepared = sql
    in ['run'] then run_prepared
    in ['other', sql] then Fencedlock.detach { Thread.new { query(sql) } }.value
    in ['spawn', sql] then spawn { execute(sql) }
    in ['spawn-running', first, second] then spawn(-> { execute(first) }) { execute(second) }
    in ['propagate', sql] then spawn(&Fencedlock.propagate { execute(sql) })
    in ['spawn-hold', kind, name, key, sql] then spawn(&Fencedlock.propagate { hold(kind, name, key) { execute(sql) } })
    in ['join'] then @spawned.call
    in ['extend'] then current.extend_retention
    in ['lose', name, key] then open_loss(name, key == '*' ? nil : key)
    in ['lose-end'] then close_loss
    end
  end

  # The thread runs `first` at once, and the block at `join`.
  def spawn(first = nil)
    started = Queue.new
    gate = Queue.new
    thread = Thread.new do
      first&.call
      started.close
      gate.pop
      yield
    ensure
      started.close
    end
    started.pop
    @spawned = -> { gate.close && thread.value }
    nil
  end

  def decode(hex) = [hex].pack('H*').force_encoding(Encoding::UTF_8)

  def execute(sql)
    @pool.with_connection { |connection| connection.execute(sql) }
    nil
  end

  def query(sql) = @pool.with_connection { |connection| connection.select_value(sql) }

  def copy(row)
    Fencedlock.with_raw_connection(database: @model) do |raw|
      raw.copy_data('copy items (run, note) from stdin') { raw.put_copy_data("#{row.join("\t")}\n") }
    end
    nil
  end

  # Active Record prepares only a statement with parameters, so the last literal becomes one.
  def run_prepared
    before, value, after = @prepared.match(/\A(.*)'([^']*)'([^']*)\z/).captures
    bind = ActiveRecord::Relation::QueryAttribute.new('note', value, ActiveRecord::Type::String.new)
    @pool.with_connection do |connection|
      connection.exec_query("#{before}#{connection.adapter_name == 'PostgreSQL' ? '$1' : '?'}#{after}", 'SQL', [bind], prepare: true)
    end
    nil
  end

  def hold(kind, name, key, **options, &block)
    options[:database] = @model
    case kind
    when 'ordered' then Fencedlock.hold_ordered(name, row_lock(key), **options, &block)
    when 'several' then Fencedlock.hold(name, key.split(','), RedisLock.new(key[/[^,]*/]), **options, &block)
    when 'row' then Fencedlock.hold(name, key, row_lock(key), **options, &block)
    when 'redis' then Fencedlock.hold(name, key, RedisLock.new(key), **options, &block)
    else Fencedlock.hold(name, key, RemoteLock.new(@socket), waits: kind == 'remote-waiting', **options, &block)
    end
  end

  # A lock that takes a block. Like Redlock's, it yields false if it is busy.
  def row_lock(key)
    arguments = "('#{key}', '#{SecureRandom.uuid}')"
    lambda do |&work|
      token = query("select acquire#{arguments}")
      work.call(token.positive? && token)
    ensure
      query("select release#{arguments}")
    end
  end

  # The helper takes a block, which stays open on a thread of its own.
  def open_loss(name, key)
    opened = Queue.new
    @closing = Queue.new
    @loss = Thread.new { Fencedlock::Testing.lose_ownership(name, key) { opened.close && @closing.pop } }
    opened.pop
  end

  def close_loss
    loss = @loss
    @loss = nil
    @closing.close
    loss.value
  end
end

server = TCPServer.new('127.0.0.1', 0)
puts server.addr[1]
$stdout.flush
loop do
  Thread.new(server.accept) do |socket|
    Thread.current.report_on_exception = true
    Session.new(socket).serve
  end
end
