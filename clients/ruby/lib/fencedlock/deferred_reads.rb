# frozen_string_literal: true

module Fencedlock
  # The part of FencedSession that lets a transaction read without a check, until its first write or its commit.
  module DeferredReads
    private

    # Runs one of Active Record's own statements for transactions.
    def send_control(control, &statement)
      return yield unless control == :commit

      check_reads
      commit(&statement)
    end

    def send_with_scopes(scopes, sql, control, &statement)
      check_reads if control == :commit
      return read(scopes, sql, &statement) if defers?(scopes, sql)

      @scopes.add_sent(scopes) if in_transaction?
      with_claims(scopes, sql, &statement)
    end

    # Whether the statement only reads, in a transaction that has not written under a claim.
    def defers?(scopes, sql)
      in_transaction? && !@has_raw_access && @scopes.sent.empty? && Claims.defer_reads?(scopes) && Reads.read?(code_of(sql))
    end

    def read(scopes, sql, &statement)
      @scopes.add_read(scopes) if register_statement(scopes, Claims.text(scopes), sql)
      with_claims([], sql, &statement)
    end

    # Before a commit, checks the holds in which the transaction has only read.
    def check_reads
      missing = Claims.checked(Claims.join(@scopes.unchecked)) - Claims.checked(@entered.to_s)
      enter_before_commit(Claims.join(@scopes.sent | @scopes.unchecked)) if @scopes.unchecked.any? && missing.any?
    end
  end
end
