# frozen_string_literal: true

module Fencedlock
  # Prepended to Active Record's abstract adapter. It overrides only methods that Rails 6.1 to 8.1 all have.
  module Adapter
    def fencedlock_session
      @fencedlock_session ||= begin
        names = self.class.ancestors.map { |ancestor| ancestor.name&.delete_prefix('ActiveRecord::ConnectionAdapters::') }
        kind = names.include?('AbstractMysqlAdapter') ? MysqlSession : Session
        (names.include?('PostgreSQLAdapter') ? PostgresSession : kind).new(self)
      end
    end

    # The driver's connection, without the side effects of `raw_connection`. Rails 7.1 renamed the variable.
    def fencedlock_driver
      @raw_connection || @connection
    end

    def transaction(*arguments, **options, &block)
      fencedlock_session.transaction(block) { |body| super(*arguments, **options, &body) }
    end

    # Rails and DatabaseCleaner begin a test's transaction in this way.
    def begin_transaction(*, **options)
      fencedlock_session.open_transaction(is_test: options[:joinable] == false)
      super
    end

    # After the session has rolled back the whole transaction, the savepoint no longer exists.
    def rollback_to_savepoint(*)
      super unless fencedlock_session.rolled_back?
    end

    def raw_connection
      super.tap { fencedlock_session.prepare_raw_access }
    end

    # Active Record calls this whenever it disconnects, reconnects or resets.
    def reset_transaction(*, **)
      @fencedlock_session&.reset
      super
    end

    def reconnect!(*, **)
      super.tap { fencedlock_session.forbid_retry }
    end

    private

    # Every adapter sends every statement in the block of this method. After Rails 8.1, the first argument is an object with both values.
    def log(statement, *arguments, **)
      sql, label = statement.respond_to?(:processed_sql) ? [statement.processed_sql, statement.name] : [statement, arguments.first]
      fencedlock_session.run(sql.to_s, label) { super }
    end
  end
end
