# frozen_string_literal: true

require_relative 'test_helper'
require 'active_record/fixtures'

# An application's own tests with fencing on: each in a transaction, on a database that was loaded from the schema's dump.
class MigratedTest < ActiveSupport::TestCase
  include ActiveRecord::TestFixtures
  include Holds

  ENV['FENCEDLOCK_STRICT'] = 'true'

  test 'a test can hold a key several times, although its transaction stays open' do
    claims = Array.new(3) { hold { |fence| create('held') && fence.claim } }
    assert_equal [3, 1, true], [items.count, claims.uniq.size, Item.connection.transaction_open?]
  end

  test "a second hold in the application's own transaction is reported" do
    error = assert_raises(Fencedlock::Error) { Item.transaction { 2.times { hold { create('held') } } } }
    assert_includes error.message, 'the code must change'
  end

  test 'a former owner is refused' do
    error = assert_raises(Fencedlock::LostOwnership) { hold { Fencedlock.revoke(REPORT, key) || create('stale') } }
    assert_kind_of ActiveRecord::StatementInvalid, error.cause
  end
end
