# frozen_string_literal: true

require_relative 'test_helper'

# The guard of the lock was removed without --purge.
class RemovedTest < ActiveSupport::TestCase
  include Holds

  test 'only a hold with require_check fails, before its work' do
    assert_equal(:done, hold { :done })
    error = assert_raises(Fencedlock::NothingChecked) { hold(require_check: true) { flunk } }
    assert_includes error.message, "the guard of #{REPORT} was removed"
  end
end
