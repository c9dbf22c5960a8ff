# frozen_string_literal: true

require_relative 'test_helper'

# The connections of the guard's calls, and statements that are interrupted.
class ConnectionsTest < ActiveSupport::TestCase
  include Guarded

  IS_POSTGRES = Item.connection.adapter_name == 'PostgreSQL'

  teardown { ArchivedItem.establish_connection(:archive) }

  # The connections on which holds in a transaction call the guard.
  def spares(count = 1)
    used = []
    note = ->(*, payload) { used << payload[:connection] if payload[:sql].match?(/ticket|_hold/) }
    ActiveSupport::Notifications.subscribed(note, 'sql.active_record') do
      count.times { ArchivedItem.transaction { hold(database: ArchivedItem) { nil } } }
    end
    used.uniq
  end

  def terminate(connection)
    id = connection.select_value(IS_POSTGRES ? 'select pg_backend_pid()' : 'select connection_id()')
    Item.connection.execute(IS_POSTGRES ? "select pg_terminate_backend(#{id}, 60000)" : "kill #{id}")
  end

  test 'holds in transactions share one connection, which is replaced if the server closes it' do
    used = spares(3)
    assert_equal 1, used.size
    terminate(used.first)
    assert_equal 1, (spares(3) - used).size
  end

  test 'that connection is closed with the idle ones of its pool' do
    pool = ArchivedItem.connection_pool
    first, = spares
    pool.flush
    assert_predicate first, :active?

    pool.flush!
    assert_not_predicate first, :active?

    second, = spares
    pool.disconnect!
    assert_not_predicate second, :active?
  end

  test "a forked child leaves its parent's connection alone" do
    used = spares
    child = fork { exit!(!spares.intersect?(used)) }
    assert_predicate Process.wait2(child).last, :success?
    assert_equal used, spares
  end

  test 'the separate address may be a URL' do
    ArchivedItem.establish_connection(url: ENV.fetch('UNGUARDED_URL'), fencedlock_take: ENV.fetch('SHOP_URL'))
    assert_match(/\A#{REPORT}=/o, hold(database: ArchivedItem, &:claim))
  end

  test 'an end that gets no answer outside a transaction releases the lock' do
    mutex = Mutex.new
    # On PostgreSQL, a full pooler stalls the question whether a new connection is direct.
    Item.connection_pool.flush!
    stall = ->(*, payload) { Queue.new.pop if payload[:sql].include?(IS_POSTGRES ? 'pg_backend_pid' : 'end_hold') }
    ActiveSupport::Notifications.subscribed(stall, 'sql.active_record') { Timeout.timeout(30) { hold(mutex) { create('held') } } }
    assert_includes log, "was not recorded: the hold of #{REPORT} got no database connection"

    hold(mutex) { create('next') }
    assert_equal %w[held next], notes
  end

  if IS_POSTGRES
    # Times the block out while it waits for a lock, in each of Timeout's two ways.
    def interrupt_each_way
      [nil, Timeout::Error].each do |kind|
        driver = Item.connection.fencedlock_driver
        assert_raises(Timeout::Error) { yield(->(&work) { Timeout.timeout(0.3, kind, &work) }) }
        assert_equal [PG::PQTRANS_IDLE, PG::PQ_PIPELINE_OFF], [driver.transaction_status, driver.pipeline_status]
      end
    end

    def with_blocker(sql)
      blocker = PG.connect(ENV.fetch('SHOP_URL'))
      blocker.exec("begin; #{sql}")
      yield
    ensure
      blocker.close
    end

    test 'a statement that times out is cancelled, and leaves its connection usable' do
      item = create('first')
      with_blocker("select from items where id = #{item.id} for update") do
        interrupt_each_way { |limited| hold { limited.call { items.update_all(note: 'late') } } }
      end
      hold { create('next') }
      assert_equal %w[first next], notes
    end

    test 'a take that times out releases the lock, and leaves its connection usable' do
      mutex = Mutex.new
      claim = hold { |fence| fence.claim.tap { create('warm') } }
      with_blocker("select pg_advisory_xact_lock_shared(hashtextextended('#{claim}', 0))") do
        interrupt_each_way { |limited| limited.call { hold(mutex) { flunk } } }
      end
      hold(mutex) { create('next') }
      assert_equal %w[warm next], notes
    end

    test 'an error of a statement, of its commit or of the driver leaves the connection usable' do
      connection = Item.connection
      connection.execute('create temporary table once (n int unique deferrable initially deferred)')
      hold do
        assert_raises(ActiveRecord::StatementInvalid) { connection.exec_query('select 1 / 0') }
        assert_raises(ActiveRecord::RecordNotUnique) { connection.exec_query('insert into once values (1), (1)') }
        assert_raises(ArgumentError, ActiveRecord::StatementInvalid) { connection.exec_query("select '\0'") }
        assert_equal [[0]], connection.select_rows('select count(*) from once')
      end
    end

    test 'a statement that the gem cannot precede is reported' do
      connection = Item.connection
      error = assert_raises(Fencedlock::Error) { hold { connection.send(:log, 'select 1') { connection.fencedlock_driver.sync_exec('select 1') } } }
      assert_includes error.message, 'it was not fenced'
    end

    test 'a claim is sent again after a statement that may have reset it' do
      claim = hold { |fence| Item.transaction { create('first') && Item.connection.execute('reset fencedlock.claim') && create('second') } && fence.claim }
      assert_equal [['first', claim], ['second', claim]], rows
    end
  end
end
