# frozen_string_literal: true

require_relative 'test_helper'
require 'active_record/fixtures'
require 'fencedlock/testing'

Item.connection.create_table(:items) { |table| table.string :run, :note }

# An application's own tests: in the environment `test`, each in a transaction, on a database without a guard.
class OffTest < ActiveSupport::TestCase
  include ActiveRecord::TestFixtures
  include Holds

  test 'a hold keeps the lock, skips the fence and warns once' do
    mutex = Mutex.new
    2.times { hold(->(&work) { mutex.synchronize(&work) }) { |fence| create("#{mutex.locked?} #{fence.claim}") } }
    assert_equal ['true ', 'true '], items.pluck(:note)
    assert_predicate Item.connection, :transaction_open?
    assert_equal 1, log.scan('fencing is off').size
  end

  test 'the helper makes one hold lose ownership' do
    Fencedlock::Testing.lose_ownership(REPORT) do
      assert_raises(Fencedlock::LostOwnership) { hold { create('lost') } }
      hold { create('retried') }
    end
    assert_equal ['retried'], items.pluck(:note)
  end

  test 'check only runs its block, and no hold is idle' do
    assert_equal(:done, hold { |fence| fence.check(->(_) { flunk }) { :done } })
    assert_equal :done, hold(require_check: true) { :done }
    assert_not_includes log, 'no statement was checked'
  end

  test 'the helper fails a check' do
    Fencedlock::Testing.lose_ownership(REPORT) do
      assert_raises(Fencedlock::LostOwnership) { hold { |fence| fence.check(->(_) { flunk }) { flunk } } }
    end
  end

  test 'the variable takes precedence over the Rails setting' do
    ENV['FENCEDLOCK_FENCING'] = 'on'
    assert_includes assert_raises(Fencedlock::Error) { hold { flunk } }.message, 'For tests and development, set FENCEDLOCK_FENCING=off'
  ensure
    ENV.delete('FENCEDLOCK_FENCING')
  end
end
