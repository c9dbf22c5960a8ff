# frozen_string_literal: true

require 'digest'

module Fencedlock
  # Finds two transactions that each have written under the key that the other one wants (docs/development/design.md, The rule of a hold).
  module KeyOrder
    CROSSED = 'two transactions have written under keys of %s in opposite orders: roll back and retry, or give each key its own transaction'
    OPPOSITE = 'transactions write under keys of %s in opposite orders: sort the keys, or give each key its own transaction'
    # A transaction may have written under thousands of keys. Only its last ones count.
    MAX_EARLIER_KEYS = 16
    MAX_REMEMBERED = 10_000
    ORDERS = Concurrent::Map.new

    class << self
      # The names of the database's locks that a take must get first. They are the same for both orders, and in all libraries.
      def pairs(earlier, wanted)
        earlier.last(MAX_EARLIER_KEYS).select(&:checked?).map do |scope|
          digests = [scope.lock_and_key, wanted].map { |name, key| Digest::SHA256.hexdigest("#{name}=#{key}")[0, 24] }
          "fencedlock #{digests.sort.join}"
        end
      end

      # Remembers the order of these keys, and tells whether this process has used the opposite one.
      def reverses_an_order?(earlier, wanted)
        orders = earlier.last(MAX_EARLIER_KEYS).map(&:lock_and_key).product(wanted).reject { |first, second| first == second }
        ORDERS.clear if ORDERS.size > MAX_REMEMBERED

        orders.each { |order| ORDERS[order] = true }
        orders.any? { |order| ORDERS.key?(order.reverse) }
      end
    end
  end
end
