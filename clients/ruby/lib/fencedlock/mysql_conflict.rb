# frozen_string_literal: true

require_relative 'guard_errors'
require_relative 'sql_text'

module Fencedlock
  # Explains error 1020 on a fence, with which MariaDB's snapshot isolation reports that the fence has moved since the transaction's snapshot.
  # Either a successor has moved it, or the worker's own take or grant.
  module MysqlConflict
    KEY_CLAIM = /\A([^=]+)=\d{1,16}@\d+-[0-9a-f]{16}(?:-checked)?\z/
    # The claims that are older than every snapshot that the session has or will have.
    FRESH = 'CAST(@fencedlock_fresh_claim AS BINARY)'
    IS_FRESH = "LOCATE(CONCAT(x'0a', %s, x'0a'), CONCAT(x'0a', #{FRESH}, x'0a')) > 0".freeze
    FAIL_IF_FRESH = "SET @fencedlock_conflict = (SELECT 1 UNION ALL SELECT 2 FROM dual WHERE #{IS_FRESH})".freeze

    class << self
      # Returns StaleSnapshot for that error if all claims are current, and otherwise nil. The server has rolled back after it. The block runs a statement.
      #
      # The guard tells whether a key's claim is current, but not a Lease's. That counts as current if the connection could not mark it as fresh.
      # `marks_fresh` is false for a connection that never tries.
      def stale_snapshot(error, claims, marks_fresh:, &run)
        return if claims.empty? || !GuardErrors.fence_conflict?(error)
        return unless claims.b.split("\n").all? { |claim| current?(claim, marks_fresh, &run) }

        StaleSnapshot.new("#{GuardErrors::STALE_SNAPSHOT_REMEDY}: its snapshot is older than the claim: #{error.message}")
      end

      private

      def current?(claim, marks_fresh)
        lock = claim[KEY_CLAIM, 1]
        return false unless lock || marks_fresh

        literal = SqlText.mysql_literal(claim)
        yield lock ? "CALL fencedlock.extend_key(#{SqlText.mysql_literal(lock)}, #{literal})" : format(FAIL_IF_FRESH, literal)
        true
      rescue StandardError
        false
      end
    end
  end
end
