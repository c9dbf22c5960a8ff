# frozen_string_literal: true

require_relative 'test_helper'
require 'parallel'

# Which threads and tasks get the claims of the hold that starts them.
class ThreadsTest < ActiveSupport::TestCase
  include Guarded

  setup do
    key
    @pool = Concurrent::FixedThreadPool.new(1)
  end

  teardown { @pool.kill }

  def write(note) = Item.connection_pool.with_connection { create(note) }

  def in_pool
    result = Concurrent::IVar.new
    @pool.post { result.set(yield) }
    result.value
  end

  test 'threads and submitted tasks inherit the hold' do
    job = Struct.new(:test) { def run = test.write('symbol') }.new(self)
    starts = {
      'new' => -> { Thread.new { write('new') }.join },
      'start' => -> { Thread.start { write('start') }.join },
      'symbol' => -> { Thread.new(job, &:run).join },
      'post' => -> { in_pool { write('post') } },
      'future' => -> { Concurrent::Future.execute(executor: @pool) { write('future') }.value! },
      'promise' => -> { Concurrent::Promise.execute(executor: @pool) { write('promise') }.value! },
      'promises' => -> { Concurrent::Promises.future_on(@pool) { nil }.then { write('promises') }.value! },
      'parallel' => -> { Parallel.each([1], in_threads: 1) { write('parallel') } }
    }
    claim = hold { |fence| starts.each_value(&:call) && fence.claim }
    assert_equal starts.keys.product([claim]), rows
  end

  test "a former owner's thread and task are refused" do
    after_takeover do
      assert_raises(LOST) { Thread.new { (Thread.current.report_on_exception = false) || write('thread') }.join }
      assert_raises(LOST) { Concurrent::Future.execute(executor: @pool) { write('task') }.value! }
    end
    assert_empty rows
  end

  test 'a pool, a timer and a detached thread that a lost hold has started serve others without its claim' do
    timers = Concurrent::TimerSet.new(executor: @pool)
    requests = Queue.new
    server = nil
    after_takeover do
      in_pool { nil }
      timers.post(3600) { flunk }
      server = Fencedlock.detach { Thread.new { write(requests.pop) } }
    end

    in_pool { write('pool') }
    timers.post(0.02) { write('timer') }.value!
    requests << 'server'
    server.join
    assert_equal [['pool', ''], ['timer', ''], ['server', '']], rows
  ensure
    timers.shutdown
  end

  test 'a detached pool that a hold has started checks the jobs of that hold, and no others' do
    jobs = Queue.new
    results = Queue.new
    submit = ->(&job) { (jobs << Fencedlock.inherit(&job)) && results.pop }
    claim = hold do |fence|
      Fencedlock.detach { Thread.new { while (job = jobs.pop) do results << job.call end }.abort_on_exception = true }
      submit.call { write('held') } && fence.claim
    end
    take_over

    submit.call { write('other') }
    assert_equal [['held', claim], ['other', '']], rows
  ensure
    jobs.close
  end

  # It does all that a pool's thread does: it writes in the hold, waits at a Queue, and gets an item from outside after a clean end.
  test "an abandoned thread stays checked after it has got another thread's item from a Queue" do
    permits = Queue.new
    started = Queue.new
    thread = hold do
      Thread.new { write('early') && started.close && permits.pop && assert_raises(LOST) { write('late') } }.tap { started.pop }
    end
    take_over

    unrelated { permits << :permit }.join
    thread.join
    assert_equal ['early'], notes
  end

  test 'detach ends with its block' do
    claim = hold { |fence| Fencedlock.detach { create('detached') } && create('held') && fence.claim }
    assert_equal [['detached', ''], ['held', claim]], rows
  end

  test 'a thread gets its arguments as without the gem' do
    starts = lambda do
      [Thread.new([1, 2]) { |*all| all }, Thread.new([1, 2]) { |_, last| last }, Thread.start(1, size: 2) { |first, size:| [first, size] }].map(&:value)
    end
    assert_equal([[[[1, 2]], 2, [1, 2]]] * 2, [starts.call, hold { starts.call }])
    assert_raises(ThreadError) { hold { Thread.new } }
  end
end
