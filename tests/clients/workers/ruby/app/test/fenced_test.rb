# frozen_string_literal: true

require_relative 'test_helper'

# Runs in production mode, against a guarded PostgreSQL or MySQL database.
class FencedTest < ActiveSupport::TestCase
  include Guarded

  test 'every way to write is refused after a takeover, and admitted without a hold' do
    writes = [
      ->(_) { create('new') },
      ->(item) { item.update!(note: 'changed') },
      ->(item) { item.update_column(:note, 'changed') },
      ->(item) { item.with_lock { item.update!(note: 'changed') } },
      ->(item) { item.destroy! },
      ->(item) { item.delete },
      ->(item) { Item.upsert({ id: item.id, run: key, note: 'changed' }) },
      ->(_) { Item.insert_all!([{ run: key, note: 'new' }]) },
      ->(_) { items.update_all(note: 'changed') },
      ->(_) { items.delete_all },
      ->(_) { items.create_or_find_by!(note: 'new') }
    ]
    id = create('first').id
    after_takeover { writes.each { |write| assert_raises(LOST) { write.call(Item.find(id)) } } }
    assert_equal [['first', '']], rows
    writes.each { |write| assert write.call(create('unfenced')) }
  end

  test 'ids, row counts and the value of the block are kept' do
    item, count = hold { [create('first'), items.update_all(note: 'changed')] }
    assert_equal [[item.id], 1], [items.ids, count]
  end

  test 'a hold does not read from the query cache of the time before it' do
    assert_equal 0, items.count
    count = hold(lambda { |&work|
      assert_equal 0, items.count
      elsewhere { ArchivedItem.create!(run: key) }
      assert_equal 0, items.count, 'the cache is enabled'
      work.call
    }) { items.count }
    assert_equal 1, count
  end

  test 'a second hold takes a new claim despite the query cache' do
    assert_not_equal hold(&:claim), hold(&:claim)
  end

  test 'a transaction without statements stays lazy' do
    statements = []
    hold do
      ActiveSupport::Notifications.subscribed(->(*, payload) { statements << payload[:sql] }, 'sql.active_record') { Item.transaction { nil } }
    end
    assert_empty statements
  end

  test 'the claim survives savepoints and an isolation level' do
    claim = hold do |fence|
      Item.transaction(isolation: :serializable) do
        Item.transaction(requires_new: true) { create('undone') && raise(ActiveRecord::Rollback) }
        create('kept')
      end
      fence.claim
    end
    assert_equal [['kept', claim]], rows
  end

  test 'a transaction keeps a claim that was only used in a savepoint that was rolled back' do
    assert_raises(LOST) do
      Item.transaction do
        Item.transaction(requires_new: true) { assert_raises(LOST) { hold { items.count && take_over } } && raise(ActiveRecord::Rollback) }
        create('stale')
      end
    end
    assert_empty rows
  end

  test 'a refusal in a savepoint is reported as lost ownership and keeps the connection' do
    connection = Item.connection
    after_takeover { assert_raises(LOST) { Item.transaction { Item.transaction(requires_new: true) { create('stale') } } } }
    create('web')
    assert_equal [[['web', '']], connection], [rows, Item.connection]
  end

  test 'a transaction whose refusal was rescued does not commit or run after_commit' do
    callbacks = []
    assert_raises(LOST) do
      Item.transaction do
        create('before', on_commit: -> { callbacks << :commit }, on_rollback: -> { callbacks << :rollback })
        after_takeover { assert_raises(LOST) { items.update_all(note: 'stale') } }
      end
    end
    assert_equal [[], [:rollback]], [rows, callbacks]
  end

  test 'after_commit carries no claim after the hold has ended cleanly' do
    claim = Item.transaction { hold { |fence| create('held', on_commit: -> { create('callback') }) && fence.claim } }
    create('web')
    assert_equal [['held', claim], ['callback', ''], ['web', '']], rows
  end

  test 'after_commit and after_rollback are refused after a lost hold, even if their transaction has no statement' do
    item = create('first')
    item.on_commit = item.on_rollback = -> { create('stale') }
    assert_raises(LOST) { Item.transaction { after_takeover { item.save! } } }
    assert_raises(LOST) { Item.transaction { after_takeover { item.save! } && raise(ActiveRecord::Rollback) } }
    create('web')
    assert_equal %w[first web], rows.map(&:first)
  end

  test 'after_commit carries the claim of a lost hold, although a later one has ended cleanly' do
    item = create('first')
    item.on_commit = -> { create('stale') }
    assert_raises(LOST) do
      Item.transaction(isolation: :read_committed) do
        after_takeover { item.save! }
        hold_other { nil }
      end
    end
    create('web')
    assert_equal [['first', ''], ['web', '']], rows
  end

  test 'a statement in a hold carries its own claim, and one after the holds carries all' do
    first, second = Item.transaction(isolation: :read_committed) do
      [hold { |fence| create('first') && fence.claim }, hold_other { |fence| create('second') && fence.claim }].tap { create('after') }
    end
    both = "#{first}\n#{second}"
    # A transaction keeps each claim that it has entered.
    assert_equal [['first', first], ['second', HAS_TRIGGERS ? second : both], ['after', both]], rows
  end

  test 'after_commit can hold the key again' do
    claim = nil
    again = -> { hold { |fence| create('again') && claim = fence.claim } }
    Item.transaction { hold { create('held', on_commit: again) } }
    assert_equal ['again', claim], rows.last
  end

  test 'a hold in a transaction needs no free connection in the pool' do
    pool = Item.connection_pool
    Item.transaction do
      others = Array.new(pool.size - 1) { pool.checkout }
      assert_equal [hold { |fence| create('held') && fence.claim }], rows.map(&:last)
    ensure
      others.each { |other| pool.checkin(other) }
    end
  end

  test 'a take does not wait for an exhausted pool' do
    pool = Item.connection_pool
    pool.release_connection
    others = Array.new(pool.size) { pool.checkout }
    claims = Array.new(10) { |index| Thread.new { Fencedlock.hold(REPORT, "#{index}#{SecureRandom.hex}", FREE, &:claim) } }.map(&:value)
    assert_equal [10, pool.size], [claims.uniq.size, pool.connections.size]
  ensure
    others.each { |other| pool.checkin(other) }
  end

  test 'a take returns the connection that it has borrowed' do
    Item.connection_pool.release_connection
    assert_equal(0, hold { Item.connection_pool.stat.fetch(:busy) })
  end

  test 'a transaction keeps its claim when another thread sends its statements' do
    connection = Item.connection
    write = ->(note) { connection.execute(insert(note)) }
    key
    claim = hold { |fence| connection.begin_transaction && unrelated { write.call('plain') }.join && fence.claim }
    connection.commit_transaction
    other = nil
    after_takeover do
      connection.begin_transaction
      assert_raises(LOST) { unrelated { hold_other(database: ArchivedItem) { write.call('stale') } }.join }
      connection.rollback_transaction
      other = unrelated { hold_other(database: ArchivedItem) { |fence| write.call('bystander').then { fence.claim } } }.value
    end
    assert_equal [['plain', claim], ['bystander', other]], rows
  end

  test 'a transaction without statements leaves no claim on its connection' do
    connection = Item.connection
    hold { connection.begin_transaction && connection.commit_transaction }
    Item.transaction { create('web') }
    hold { Item.transaction { nil } }
    create('web')
    assert_equal [['web', '']] * 2, rows
  end

  test 'a change that is written at the commit is checked, although its hold sent no statement' do
    item = create('first')
    item.singleton_class.define_method(:before_committed!) { update_column(:note, 'flushed') }
    assert_raises(LOST) { Item.transaction { after_takeover { Item.connection.add_transaction_record(item) } } }
    assert_equal [['first', '']], rows

    item.singleton_class.define_method(:before_committed!) { Item.create!(run:, note: 'flushed') }
    claim = Item.transaction { hold { |fence| Item.connection.add_transaction_record(item) && fence.claim } }
    assert_equal ['flushed', claim], rows.last
  end

  test 'a reconnected connection gets the claim' do
    claim = hold { |fence| Item.connection.reconnect!.then { create('held') && fence.claim } }
    Item.connection.reconnect!
    create('web')
    assert_equal [['held', claim], ['web', '']], rows
  end

  # Rails 6.1 never retries, so this does what later versions do in the block of `log`.
  test 'a statement is not retried on a new connection without its claim' do
    connection = Item.connection
    insert = "insert into items (run, note) values ('#{key}', 'retried')"
    retried = -> { connection.send(:log, insert) { connection.reconnect!.then { connection.fencedlock_driver.query(insert) } } }
    error = hold { assert_raises(StandardError, &retried) }
    assert_includes error.message, 'does not repeat a statement'
    assert_empty rows
    retried.call
    assert_equal [['retried', '']], rows
  end

  test 'a fiber of the thread carries the claim but does not re-enter the hold' do
    outer = inner = nil
    assert_raises(LOST) do
      hold do |fence|
        outer = fence.claim
        Enumerator.new { |results| results << create('fiber') }.next
        inner = Fiber.new { hold(&:claim) }.resume
      end
    end
    assert_equal [['fiber', outer]], rows
    assert_not_equal outer, inner
  end

  test 'fibers that end in any order keep their claims' do
    fiber = nil
    claim = hold do |fence|
      fiber = Fiber.new(&Fencedlock.propagate { Fiber.yield.then { create('late') } }).tap(&:resume)
      fence.claim
    end
    fiber.resume
    create('web')
    assert_equal [['late', claim], ['web', '']], rows
  end

  test 'with fiber isolation, another fiber gets the claim only through propagate' do
    # Rails 7.0 added this setting.
    ActiveSupport.const_set(:IsolatedExecutionState, Struct.new(:isolation_level).new) unless defined?(ActiveSupport::IsolatedExecutionState)
    claim = ActiveSupport::IsolatedExecutionState.stub(:isolation_level, :fiber) do
      hold do |fence|
        Fiber.new { create('unrelated') }.resume
        Fiber.new(&Fencedlock.propagate { create('propagated') }).resume
        fence.claim
      end
    end
    assert_equal [['unrelated', ''], ['propagated', claim]], rows
  end

  test 'a forked child does not re-enter the hold' do
    assert_raises(LOST) do
      hold do |outer|
        child = fork do
          hold { |inner| exit!(inner.claim != outer.claim) }
        ensure
          exit!(false)
        end
        assert_predicate Process.wait2(child).last, :success?
      end
    end
  end

  test 'every database gets the claim, and SQLite works as before' do
    claim = hold do |fence|
      ArchivedItem.create!(run: key, note: 'archived')
      assert_equal 1, CacheRecord.connection.select_value('select 1')
      fence.claim
    end
    assert_equal [['archived', claim]], rows
  end

  test 'a hold in the reading role takes its fence on the primary' do
    claim = ActiveRecord::Base.connected_to(role: :reading) do
      hold do |fence|
        assert_equal 0, items.count
        ActiveRecord::Base.connected_to(role: :writing) { create('held') }
        fence.claim
      end
    end
    assert_equal [['held', claim]], rows
  end

  test 'raw_connection carries the claim in a transaction, and never after the hold' do
    write = ->(note) { Item.connection.raw_connection.query("insert into items (run, note) values ('#{key}', '#{note}')") }
    claim = hold { |fence| Item.transaction { write.call('held') }.then { fence.claim } }
    write.call('web')
    assert_raises(LOST) { hold { take_over && Item.transaction { write.call('stale') } } }
    assert_equal [['held', claim], ['web', '']], rows
  end

  test 'a lock that does not run the block, or yields false or nil, is busy' do
    [-> {}, ->(&work) { work.call(false) }, ->(&work) { work.call(nil) }].each do |lock|
      assert_raises(Fencedlock::NotAcquired) { hold(lock) { flunk } }
    end
  end

  test 'a lock may return its unlock function' do
    mutex = Mutex.new
    lock = -> { mutex.method(:unlock) if mutex.try_lock }
    assert(hold(lock) { create('held') && mutex.locked? })
    assert_raises(LOST) { hold(lock) { take_over && create('stale') } }
    mutex.synchronize { assert_raises(Fencedlock::NotAcquired) { hold(lock) { flunk } } }
    assert_raises(Fencedlock::NotAcquired) { hold(->(&work) { work }) { flunk } }
    assert_equal ['held'], rows.map(&:first)
  end

  test 'every form of lock raises its own error for a busy lock' do
    busy = IOError.new('busy')
    object = Struct.new(:release) { define_method(:acquire) { raise busy } }.new
    [object, -> { raise busy }, ->(&_work) { raise busy }].each do |lock|
      assert_same busy, assert_raises(IOError) { hold(lock) { flunk } }
    end
  end

  test 'an idle hold warns once' do
    2.times { hold { nil } }
    assert_equal 1, log.scan("fencedlock: no statement was checked in the hold of #{REPORT}. Its writes are not fenced").size
  end

  test 'with require_check, each idle hold fails' do
    key
    idle = [
      -> { unrelated { Item.connection_pool.with_connection { create('thread') } }.join },
      -> { CacheRecord.connection.select_value('select 1') },
      -> { hold_other { nil } },
      -> { throw :early }
    ]
    idle.each { |work| assert_raises(IDLE) { catch(:early) { hold(require_check: true) { work.call } } } }
    assert_raises(IDLE) { hold { items.count && hold(require_check: true) { nil } } }
    assert_raises(IDLE) { hold(->(&work) { suppress(StandardError, &work) }, require_check: true) { nil } }
    assert_raises(IOError) { hold(require_check: true) { raise IOError } }
  end

  test 'a read, a nested hold and a propagated thread satisfy require_check' do
    key
    works = [
      -> { items.count },
      -> { hold { items.count } },
      -> { hold_other { items.count } },
      -> { Thread.new(&Fencedlock.propagate { Item.connection_pool.with_connection { items.count } }).value }
    ]
    assert_equal([0] * 4, works.map { |work| hold(require_check: true) { work.call } })
  end

  test 'an error of the lock does not hide lost ownership, and is otherwise raised' do
    lock = lambda do |&work|
      work.call
    ensure
      raise IOError, 'expired'
    end
    assert_raises(LOST) { hold(lock) { take_over && create('stale') } }
    assert_includes log, "the lock of #{REPORT} was not released: expired"
    assert_raises(IOError) { hold(lock) { nil } }
  end

  test 'a lock that rescues errors does not hide lost ownership' do
    lock = lambda do |&work|
      work.call
    rescue StandardError
      nil
    end
    assert_equal :done, hold(lock) { :done }
    assert_raises(LOST) { hold(lock) { take_over && create('stale') } }
    assert_empty rows
  end

  test "a forwarded claim fails on a database that cannot be fenced, and a hold's does not" do
    hold do |fence|
      assert_equal 1, CacheRecord.connection.select_value('select 1')
      error = assert_raises(Fencedlock::Error) { Fencedlock.forwarded(REPORT, fence.claim, triggers: true) { CacheRecord.connection.select_value('select 2') } }
      assert_includes error.message, "no guard for #{REPORT}"
    end
  end

  test 'a row lock can be the lock' do
    item = create('row')
    # On MySQL, a checked transaction that began before the take must keep no snapshot.
    isolation = (:read_committed unless HAS_TRIGGERS)
    claim = hold(->(&work) { Item.transaction(isolation:) { item.with_lock(&work) } }) { |fence| create('held') && fence.claim }
    assert_equal ['held', claim], rows.last
  end

  test 'leaving the block early releases the lock and the claim' do
    mutex = Mutex.new
    lock = ->(&work) { mutex.synchronize(&work) }
    assert_equal :early, hold(lock) { break :early }
    assert_raises(StopIteration) { hold(lock) { [].each.next } }
    create('web')
    assert_equal [false, [['web', '']]], [mutex.locked?, rows]
  end

  test 'wrong arguments are rejected' do
    assert_raises(ArgumentError) { Fencedlock.hold(REPORT, nil, FREE) { flunk } }
    assert_raises(ArgumentError) { Fencedlock.hold(REPORT, Item.new, FREE) { flunk } }
    assert_raises(ArgumentError) { hold(Object.new) { flunk } }
    assert_raises(ArgumentError) { hold }
    assert_raises(Fencedlock::InvalidClaim) { Fencedlock.with_claim('7') { flunk } }
    assert_raises(Fencedlock::Error) { Rails.configuration.fencedlock.fencing = :disabled }
  end

  test 'the Rails setting cannot unfence a guarded database' do
    Rails.configuration.fencedlock.fencing = :off
    assert_includes assert_raises(Fencedlock::Error) { hold(-> { flunk }) { flunk } }.message, "enforcing guard for #{REPORT}"
  ensure
    Rails.configuration.fencedlock.fencing = :on
  end

  if Item.connection.adapter_name == 'PostgreSQL'
    test 'raw_connection outside a transaction is reported' do
      hold { Item.connection.raw_connection }
      assert_match(/raw_connection was called in a hold .*fenced_test\.rb/, log)
    end

    test 'raw_connection can be called during COPY' do
      connection = Item.connection
      claim = hold do |fence|
        Item.transaction { connection.raw_connection.copy_data('copy items (run) from stdin') { connection.raw_connection.put_copy_data("#{key}\n") } }
        fence.claim
      end
      assert_equal [[nil, claim]], rows
    end

    # A take would wait for a checked transaction.
    if HAS_TRIGGERS
      test 'COMMIT carries the claim of every hold for deferred triggers' do
        write = lambda do |&before_commit|
          Item.transaction do
            first = hold { |fence| Item.connection.execute("insert into deferred values ('#{key}')") && fence.claim }
            [first, hold_other { |fence| items.count && fence.claim }].tap { before_commit&.call }
          end
        end
        claims = write.call
        assert_raises(LOST) { write.call { take_over } }
        assert_raises(LOST) { write.call { hold { items.count } } }
        assert_equal [['deferred', claims.join("\n")]], rows
      end
    end

    test 'a savepoint confines a refusal' do
      Item.transaction do
        assert_raises(LOST) { Item.transaction(requires_new: true) { hold { take_over && create('stale') } } }
        Fencedlock.hold(REPORT, "#{key}2", FREE) { create('next') }
      end
      assert_equal ['next'], rows.map(&:first)
    end

    # Since Rails 7.1, this statement undoes a nested transaction whose parent is still empty.
    test 'a restart of a transaction confines a refusal' do
      Item.transaction do
        assert_raises(LOST) { hold { take_over && create('stale') } }
        Item.connection.execute('ROLLBACK AND CHAIN', 'TRANSACTION')
        Fencedlock.hold(REPORT, "#{key}2", FREE) { create('next') }
      end
      assert_equal ['next'], rows.map(&:first)
    end

    test 'a cached prepared statement survives a migration' do
      connection = Item.connection
      connection.execute('create temporary table widened as select 1 as id')
      bind = ActiveRecord::Relation::QueryAttribute.new('id', 1, ActiveRecord::Type::Integer.new)
      read = -> { hold { connection.exec_query('select * from widened where id = $1', 'SQL', [bind], prepare: true).rows } }
      assert_equal [[1]], read.call
      connection.execute('alter table widened add n int default 2')
      assert_equal [[1, 2]], read.call
    end
  else
    test "the driver's own reconnect is rejected" do
      ArchivedItem.establish_connection(url: ENV.fetch('SHOP_URL'), reconnect: true)
      assert_includes assert_raises(Fencedlock::Error) { hold(-> { flunk }, database: ArchivedItem) { flunk } }.message, 'reconnect: true'
      assert_raises(Fencedlock::Error) { hold { ArchivedItem.create!(run: key, note: 'held') } }
      ArchivedItem.create!(run: key, note: 'web')
      assert_equal [['web', '']], rows
    ensure
      ArchivedItem.establish_connection(:archive)
    end

    test 'raw_connection keeps the row count of the last statement' do
      create('first')
      assert_equal(1, hold { items.update_all(note: 'changed') && Item.connection.raw_connection.affected_rows })
    end
  end
end
