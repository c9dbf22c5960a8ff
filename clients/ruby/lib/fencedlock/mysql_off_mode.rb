# frozen_string_literal: true

module Fencedlock
  # The part of MysqlSession that looks for an enforcing guard when fencing is off.
  module MysqlOffMode
    def may_skip_fence?(name)
      guards, triggers = [OffMode::MYSQL_GUARDS, OffMode::MYSQL_TRIGGERS].map { |sql| sql.sub('?') { @adapter.quote(name) } }
      confirmed_if_readable?(guards) || (select_value(triggers) == 1 && !refuses_transactions?(name))
    end

    private

    # An enforcing guard without triggers refuses this claim, and does not count that.
    def refuses_transactions?(name)
      return false unless enter_exists?

      @sent = nil
      pin
      @adapter.execute("CALL fencedlock.enter(#{SqlText.mysql_literal("#{name}=0@0-0000000000000000-checked")})", Session::LABEL)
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
