# frozen_string_literal: true

require_relative 'must_change'
require_relative 'mysql_conflict'

module Fencedlock
  # The part of MysqlSession that finds statements which no check can protect. They fail only if the guard enforces.
  module MysqlMustChange
    MAY_COMMIT = "#{MustChange::PREFIX}this statement may commit, which would end the check of its transaction: run DDL, LOCK TABLES and EXECUTE " \
                 "outside the hold, and use Active Record's transaction API".freeze
    PROCEDURE = "#{MustChange::PREFIX}a procedure may commit, which would end the check of its transaction: call it outside the hold, " \
                'or pass allow_procedures: true if it never commits'.freeze
    # What `Hold#check` sends, if it is given Active Record's connection.
    OWN_CALL = 'CALL fencedlock.enter(@fencedlock_claim)'
    OLDER_SNAPSHOT = "#{GuardErrors::STALE_SNAPSHOT_REMEDY}: its snapshot is older than the lock".freeze
    LOCK_TABLES = /\block\s+tables?\b/i
    UNLOCK_TABLES = /\bunlock\s+tables?\b/i

    private

    def reject_unchecked(scopes, sql)
      claims = Claims.text(scopes)
      problem = problem_of(sql, scopes.select(&:checked?))
      return unless problem && checks?(scopes, claims)

      MustChange.report(Error.new(problem), enforced: Claims.enforced?(scopes))
      @tables_locked_under = claims if LOCK_TABLES.match?(sql.b)
    end

    def problem_of(sql, scopes)
      case text_kind(sql)
      when :may_commit then MAY_COMMIT
      when :call then PROCEDURE unless sql == OWN_CALL || scopes.all?(&:allows_procedures?)
      end
    end

    def follow_unlock(sql)
      @tables_locked_under = nil if @tables_locked_under && UNLOCK_TABLES.match?(sql.b)
    end

    # After LOCK TABLES, `enter` would fail, and a transaction of the library would release the tables.
    def tables_locked?(scopes, claims)
      @tables_locked_under == claims && !Claims.enforced?(scopes)
    end

    def checks?(scopes, claims)
      super && !tables_locked?(scopes, claims)
    end

    def reject_older_snapshot(claims)
      return unless @snapshot.older_than?(claims) { select_value(_1) }

      MustChange.report(StaleSnapshot.new(OLDER_SNAPSHOT), enforced: Claims.enforced?(@scopes.all | Claims.scopes))
    end

    def explain(refusal)
      MysqlConflict.stale_snapshot(refusal, held_claims, marks_fresh: true) { |sql| @adapter.execute(sql, Session::LABEL) } || super
    end

    # With fencing off, reports what a guard would reject.
    def review_unfenced(holds, sql)
      problem = problem_of(sql, holds)
      return MustChange.report(Error.new(problem), enforced: false) if problem
      return if !@has_begun || text_kind(sql) == :control || SqlText.without_rows?(sql) || Reads.read?(code_of(sql))

      MustChange.report(StaleSnapshot.new(OLDER_SNAPSHOT), enforced: false) if @snapshot.older_than_holds?(holds) { select_value(_1) }
    end
  end
end
