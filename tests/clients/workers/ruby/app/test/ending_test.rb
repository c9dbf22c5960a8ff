# frozen_string_literal: true

require_relative 'test_helper'

# The kinds of lock, and the ways in which a block can end.
class EndingTest < ActiveSupport::TestCase
  include Guarded

  EXPIRE = -> { raise IOError, 'expired' }
  EXPIRED_LOCKS = [
    Struct.new(:acquire) { define_method(:release, &EXPIRE) }.new(true),
    -> { EXPIRE },
    lambda do |&work|
      work.call
    ensure
      EXPIRE.call
    end
  ].freeze

  # Starts a thread in a hold, which the block ends. Returns the class of the error with which the thread writes after a takeover.
  def late_write(lock = FREE)
    gate = Queue.new
    thread = nil
    key
    yield(lambda do |&ending|
      hold(lock) do
        thread = Thread.new { gate.pop && Item.connection_pool.with_connection { create('late') } }
        thread.report_on_exception = false
        ending.call
      end
    end)
    take_over
    gate << true
    thread.join && nil
  rescue LOST => e
    e.class
  end

  def calls_of_guard(&block)
    statements = []
    ActiveSupport::Notifications.subscribed(->(*, payload) { statements << payload[:sql] }, 'sql.active_record', &block)
    statements.filter_map { |sql| sql[/(ticket|begin_hold|end_hold)"?\(/, 1] }
  end

  test 'only a block that has returned frees its threads' do
    assert_nil(late_write { |held| held.call { :done } })
    assert_equal(LOST, late_write { |held| assert_raises(IOError) { held.call { raise IOError } } })
    assert_equal(LOST, late_write { |held| assert_raises(Interrupt) { held.call { raise Interrupt } } })
    assert_equal(LOST, late_write { |held| catch(:stop) { held.call { throw :stop } } })
    assert_equal(LOST, late_write { |held| Thread.new { held.call { Thread.current.kill } }.join })
    assert_equal(LOST, late_write(->(&work) { suppress(IOError, &work) }) { |held| held.call { raise IOError } })
    assert_equal ['late'], notes
  end

  test 'a hold that times out does not free its threads' do
    [nil, Timeout::Error].each do |kind|
      assert_equal(LOST, late_write { |held| assert_raises(Timeout::Error) { held.call { Timeout.timeout(0.01, kind) { Queue.new.pop } } } })
    end
    assert_empty rows
  end

  test 'a hold that is left early or killed frees its key' do
    key
    assert_equal(%w[ticket begin_hold end_hold], calls_of_guard { hold { break } })
    assert_equal(%w[ticket begin_hold end_hold], calls_of_guard { Thread.new { hold { Thread.current.kill } }.join })
  end

  test 'a lost hold is reported also if it is left early' do
    assert_raises(LOST) { hold { break take_over } }
  end

  unless HAS_TRIGGERS
    test 'a transaction that has only read goes on after a hold that it has left early, but not after one that has failed' do
      Item.transaction(isolation: :read_committed) { hold { break items.count } && take_over && create('left') }
      assert_raises(LOST) do
        Item.transaction(isolation: :read_committed) { assert_raises(IOError) { hold { items.count && raise(IOError) } } && take_over && create('failed') }
      end
      assert_equal ['left'], notes
    end
  end

  test 'each form of lock raises its error, which does not hide the loss' do
    EXPIRED_LOCKS.each do |lock|
      assert_raises(IOError) { hold(lock, require_check: true) { nil } }
      assert_raises(IOError) { Item.transaction(isolation: :read_committed) { hold(lock) { create('undone') } } }

      error = assert_raises(LOST) { hold(lock) { take_over } }
      assert_equal [true, 'expired'], [error.message.include?('What it has committed stands'), error.cause.message]
    end
    assert_empty rows
  end

  test "only a lambda that takes the block can replace the work's error" do
    *released_by_gem, ensuring = EXPIRED_LOCKS
    translating = lambda do |&work|
      work.call
    rescue KeyError, LOST
      raise IOError
    end

    released_by_gem.each { |lock| assert_raises(KeyError) { hold(lock) { take_over && raise(KeyError) } } }
    [translating, ensuring].each { |lock| assert_kind_of KeyError, assert_raises(IOError) { hold(lock) { raise KeyError } }.cause }
    assert_raises(LOST) { hold(translating) { take_over } }
  end

  test 'a lock that includes MonitorMixin is a monitor only if it has no other form' do
    busy = [Struct.new(:acquire, :release).new(false), Class.new { def call = false }.new]
    busy.each { |lock| assert_raises(Fencedlock::NotAcquired) { hold(lock.extend(MonitorMixin)) { flunk } } }

    monitor = Object.new.extend(MonitorMixin)
    assert hold(monitor) { monitor.mon_owned? }
  end

  test "a lambda may handle the work's error, and then raise its own" do
    assert_nil hold(->(&work) { Item.transaction(&work) }) { raise ActiveRecord::Rollback }
    assert_raises(IOError) { hold(->(&work) { Item.transaction(&work) || EXPIRE.call }) { raise ActiveRecord::Rollback } }
  end

  test 'only a lock that is known or declared to wait reads no ticket' do
    waiting = [Mutex.new, Monitor.new, Mutex.new.method(:synchronize), Concurrent::ReadWriteLock.new.method(:with_write_lock)]
    unknown = Class.new { def synchronize = yield }.new.method(:synchronize)

    waiting.each { |lock| assert_equal(%w[begin_hold end_hold], calls_of_guard { hold(lock) { nil } }) }
    assert_equal(%w[begin_hold end_hold], calls_of_guard { hold(FREE, waits: true) { nil } })
    assert_equal(%w[ticket begin_hold end_hold], calls_of_guard { hold(unknown) { nil } })
    assert_equal(%w[ticket begin_hold end_hold], calls_of_guard { hold(Mutex.new, waits: false) { nil } })
  end

  test 'a nested hold behaves as its lock does' do
    monitor = Monitor.new
    mutex = Mutex.new
    hold(monitor) { |outer| assert_empty(calls_of_guard { assert_equal outer.claim, hold(monitor, &:claim) }) }
    assert_raises(ThreadError) { hold(mutex) { hold(mutex) { flunk } } }
  end

  test 'a shared lock is rejected' do
    shared = [Concurrent::ReentrantReadWriteLock.new.method(:with_read_lock), ActiveSupport::Concurrency::ShareLock.new.method(:sharing)]
    shared.each { |lock| assert_includes assert_raises(Fencedlock::Error) { hold(lock) { flunk } }.message, 'a shared lock has several owners at once' }
  end

  test "revoke does not wait for the caller's own transaction" do
    claim = Item.transaction(isolation: :read_committed) do
      hold { |fence| create('held') && fence.claim }.tap do
        assert_includes assert_raises(Fencedlock::Error) { Fencedlock.revoke(REPORT, key) }.message, 'commit first' unless HAS_TRIGGERS
      end
    end
    Fencedlock.revoke(REPORT, key)
    assert_raises(LOST) { Fencedlock.with_claim(claim) { create('revoked') } }
    assert_equal ['held'], notes
  end
end
