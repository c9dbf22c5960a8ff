# frozen_string_literal: true

require_relative 'must_change'

module Fencedlock
  # Interprets the errors of the database's guard, as the driver raises them or wrapped by Active Record or Sequel.
  module GuardErrors
    POSTGRES = { 'FL002' => :not_owner, 'FL004' => :fence_moved, '3F000' => :no_guard, '42883' => :no_guard }.freeze
    # A user without privileges on a missing procedure gets 1370.
    MYSQL = { 30_002 => :not_owner, 30_004 => :fence_moved, 1049 => :no_guard, 1305 => :no_guard, 1370 => :no_guard }.freeze
    # The codes with which a server or a pooler closes a connection. The driver's own errors have none.
    CLOSED = [nil, '08P01', '57P01', '57P02', '57P05', 1927, 2006, 2013, 4031].freeze
    # With MariaDB's snapshot isolation, a row has changed since the transaction began.
    MYSQL_RECORD_CHANGED = 1020
    STALE_SNAPSHOT_REMEDY = "#{MustChange::PREFIX}the transaction began before its hold: begin the transaction inside the hold, or use READ COMMITTED".freeze

    class << self
      # Returns :not_owner, :fence_moved, :no_guard or nil.
      def kind(error)
        fence_conflict?(error) ? :not_owner : MYSQL[mysql_number(error)] || POSTGRES[sqlstate(error)]
      end

      def connection_lost?(error)
        (error.is_a?(ActiveRecord::StatementInvalid) || error.is_a?(ActiveRecord::ConnectionNotEstablished)) && CLOSED.include?(code(error))
      end

      def fence_conflict?(error)
        mysql_number(error) == MYSQL_RECORD_CHANGED && error.message.b.match?(/'(key_)?fences'/)
      end

      # MySQL's error number, PostgreSQL's SQLSTATE, or nil.
      def code(error)
        mysql_number(error) || sqlstate(error)
      end

      # The library's error for a refusal. Only the guard's message tells a stale snapshot from other refusals.
      def lost_ownership(refusal)
        message = refusal.message
        message.include?('snapshot is older') ? StaleSnapshot.new("#{STALE_SNAPSHOT_REMEDY}: #{message}") : LostOwnership.new(message)
      end

      # Raises a refusal in the block as LostOwnership.
      def translate
        yield
      rescue StandardError => e
        raise kind(e) == :not_owner ? lost_ownership(e) : e
      end

      private

      def mysql_number(error)
        native = driver_error(error)
        return native.error_number if defined?(::Mysql2::Error) && native.is_a?(::Mysql2::Error)

        native.try(:error_code) if defined?(::Trilogy::Error) && native.is_a?(::Trilogy::Error)
      end

      def sqlstate(error)
        native = driver_error(error)
        native.result&.error_field(::PG::PG_DIAG_SQLSTATE) if defined?(::PG::Error) && native.is_a?(::PG::Error)
      end

      # Deeper causes are unrelated: Ruby records whichever error was being handled.
      def driver_error(error)
        error.is_a?(ActiveRecord::StatementInvalid) ? error.cause : error.try(:wrapped_exception) || error
      end
    end
  end
end
