# frozen_string_literal: true

require 'digest'

module Fencedlock
  # The part of PostgresSession that calls the guard's functions, and looks for them.
  module PostgresCalls
    FUNCTIONS = "pg_catalog.pg_proc p JOIN pg_catalog.pg_namespace n ON n.oid = p.pronamespace AND n.nspname = 'fencedlock'"
    ENTER_EXISTS = "SELECT count(*) > 0 FROM #{FUNCTIONS} WHERE p.proname = 'enter' AND has_schema_privilege(n.oid, 'usage')".freeze
    # It answers nothing for a lock without keys, and false if the guard was removed.
    IS_INSTALLED = "SELECT bool_and(p.prosecdef) FROM #{FUNCTIONS} WHERE p.proname IN (%s) AND has_schema_privilege(n.oid, 'usage') HAVING count(*) = 2".freeze
    HAS_TRIGGERS = "SELECT count(*) > 0 FROM #{FUNCTIONS} JOIN pg_catalog.pg_trigger t ON t.tgfoid = p.oid AND t.tgenabled <> 'D' " \
                   "JOIN pg_catalog.pg_proc j ON j.pronamespace = n.oid AND j.proname = (left(p.proname, -5) || 'judge')::name " \
                   "WHERE strpos(p.prosrc || j.prosrc, quote_literal(%s || '=')) > 0".freeze
    KEY_LOCKED = "SELECT EXISTS (SELECT FROM pg_catalog.pg_locks WHERE locktype = 'advisory' AND mode = 'ShareLock' AND granted AND objsubid = 1 " \
                 'AND (classid::bigint << 32 | objid::bigint) = pg_catalog.hashtextextended(%s, 0))'
    CLAIM_STATE = "WITH asked AS (SELECT set_config('fencedlock.claim_state', 'unknown', true)), answered AS (SELECT fencedlock.extend_key(%s) FROM asked) " \
                  "SELECT current_setting('fencedlock.claim_state') FROM answered"

    # The statements of one message share a transaction.
    def call(function, name, arguments)
      @adapter.execute("SET TRANSACTION ISOLATION LEVEL READ COMMITTED; #{statement_for(function, name, arguments)}", Session::LABEL).getvalue(0, 0)
    end

    # Only a take that waits for another transaction may exceed the limit.
    def begin_hold(name, arguments, pairs, limit)
      answer = limit.run { call(:begin_hold, name, [*arguments, !limit.applies?, pairs]) }
      answer == 'blocked' ? call(:begin_hold, name, [*arguments, true, pairs]) : answer
    end

    # A pooler invents the process ID that the driver gets at login.
    def direct?
      @is_direct = select_value('SELECT pg_catalog.pg_backend_pid()') == @adapter.fencedlock_driver.backend_pid if @is_direct.nil?
      @is_direct
    end

    def install(sql)
      @adapter.execute(sql, Session::LABEL)
    end

    def may_skip_fence?(name)
      select_value(OffMode::POSTGRES.sub('$1') { @adapter.quote(name) }) == true
    end

    def key_locked?(scope)
      select_value(format(KEY_LOCKED, SqlText.postgres_literal(scope.claim))) == true
    end

    # Whether the scope's lock has keys in this database.
    def keys?(scope)
      is_installed = select_value(format(IS_INSTALLED, quote_list(%w[enter ticket].map { |function| function_name(scope.lock, function) })))
      Log.warn_once(format(Guard::WAS_REMOVED, scope.lock)) if is_installed == false
      !is_installed.nil?
    end

    def triggers?(scope)
      select_value(format(HAS_TRIGGERS, SqlText.postgres_literal(scope.lock))) == true
    end

    # The lock's own `enter` checks any claim, in each transaction.
    def put_to_guard(_scope) = true

    private

    # Active Record would warn about the unknown type `void`.
    def statement_for(function, name, arguments)
      case function
      when :ticket, :begin_hold, :end_hold then %(SELECT fencedlock."#{function_name(name, function)}"(#{quote_list(arguments)})::text)
      when :claim_state then format(CLAIM_STATE, quote_list([name, *arguments]))
      else "SELECT fencedlock.#{function}(#{quote_list([name, *arguments])})::text"
      end
    end

    # The shared `enter` costs more, and skips a lock that it does not find. The lock's own one does not set the claim.
    def check_sql(scopes, claims)
      known = Claims.current(scopes).select { |scope| scope.checked_in?(@adapter.pool) }
      needs_shared = (Claims.checked(claims) - known.map { |scope| scope.claim.b }).any?
      own = known.map { |scope| %(fencedlock."#{function_name(scope.lock, :enter)}"(#{SqlText.postgres_literal(scope.claim)}::text, false)) }

      [needs_shared ? "SELECT fencedlock.enter(#{SqlText.postgres_literal(claims)})" : claims_sql(claims), *own].join(', ')
    end

    def claims_sql(claims)
      "SELECT pg_catalog.set_config('fencedlock.claim', #{SqlText.postgres_literal(claims)}, true)"
    end

    def enter_exists?
      select_value(ENTER_EXISTS) == true
    end

    def function_name(lock, function)
      "lock:#{Digest::SHA256.hexdigest(lock)[0, 16]}:#{function}"
    end
  end
end
