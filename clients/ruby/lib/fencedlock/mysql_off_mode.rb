# frozen_string_literal: true

module Fencedlock
  # The part of MysqlSession that looks for a guard without calling it: when fencing is off, and for a lock without keys.
  module MysqlOffMode
    def may_skip_fence?(name)
      guards, triggers = [OffMode::MYSQL_GUARDS, OffMode::MYSQL_TRIGGERS].map { |sql| sql.sub('?') { @adapter.quote(name) } }
      confirmed_if_readable?(guards) || (select_value(triggers) == 1 && !refuses_transactions?(name))
    end

    # Like the question for fencing off, but a guard that only observes counts too. It is also true if this user cannot rule one out.
    # The claim of a key needs a guard with keys.
    def triggers?(scope)
      return false if MysqlConflict::KEY_CLAIM.match?(scope.claim)

      select_value(OffMode::MYSQL_TRIGGERS.sub(OffMode::MYSQL_ENFORCES, 'true').sub('?') { SqlText.mysql_literal(scope.lock) }) != 1
    end

    private

    # An enforcing guard without triggers refuses this claim, and does not count that.
    def refuses_transactions?(name)
      return false unless enter_exists?

      call_enter("#{name}=0@0-0000000000000000-checked")
      false
    rescue ActiveRecord::StatementInvalid => e
      GuardErrors.kind(e) == :not_owner || raise
    end

    # Most users may not read the guard's tables.
    def confirmed_if_readable?(sql)
      select_value(sql) == 1
    rescue ActiveRecord::StatementInvalid
      false
    end
  end
end
