# frozen_string_literal: true

module Fencedlock
  # Follows a connection's statements to learn whether its transaction may read from a snapshot that is older than a claim. No SQL tells that.
  class MysqlSnapshot
    NEXT_LEVEL = /\A#{SqlText::BLANK}set\s+transaction\b[^;]*?\bisolation\s+level\s+(\w+)/i
    SESSION_LEVEL = /\A#{SqlText::BLANK}set\b[^;]*isolation/i
    # The first word of READ COMMITTED and READ UNCOMMITTED, which keep no snapshot.
    WITHOUT_SNAPSHOT = /\Aread\b/i
    LEVEL_QUERY = 'SELECT /*M! @@session.tx_isolation */ /*!80000 @@session.transaction_isolation */'

    # `claims` returns the current claims.
    def initialize(&claims)
      @current_claims = claims
      # The claims that were held when the snapshot may have started, or nil if it has not.
      @claims = nil
      # The scopes at that time.
      @holds = []
      # The isolation levels of this transaction and the next, or nil for the session's.
      @level = @next_level = nil
    end

    # A lazy BEGIN comes directly before the first statement. After any other, the driver may have read unseen.
    def begin_transaction(sql, is_lazy:)
      @level = sql.b[NEXT_LEVEL, 1] || @next_level unless SqlText::CHAIN.match?(sql.b)
      @claims = @next_level = nil
      start unless is_lazy
    end

    def follow(sql)
      @next_level = sql.b[NEXT_LEVEL, 1]
      # The session's level may now differ from the transaction's.
      @level ||= 'unknown' if !@next_level && SESSION_LEVEL.match?(sql.b)
      start unless @claims || SqlText.without_rows?(sql)
    end

    def start
      return if @claims

      @claims = @current_claims.call
      @holds = Claims.scopes
    end

    # The block runs a query.
    def older_than?(claims)
      !@claims.nil? && (Claims.checked(claims) - Claims.checked(@claims)).any? && !WITHOUT_SNAPSHOT.match?(@level || yield(LEVEL_QUERY))
    end

    # The same for holds with fencing off, which have no claims.
    def older_than_holds?(holds)
      !@claims.nil? && (holds - @holds).any? && !WITHOUT_SNAPSHOT.match?(@level || yield(LEVEL_QUERY))
    end
  end
end
