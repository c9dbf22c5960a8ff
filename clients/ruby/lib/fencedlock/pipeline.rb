# frozen_string_literal: true

module Fencedlock
  # Extends a PG::Connection, so that the library's statement travels with Active Record's next one. Both then share a round trip and a transaction.
  #
  # Without BEGIN, a procedure could still commit that transaction. So this is only for single queries and writes.
  module Pipeline
    UNSEEN = 'Active Record sent a statement in a way that fencedlock does not know, so it was not fenced: use a version that the gem supports'

    # Sends `sql` before the statement that the block sends.
    def fencedlock_preceding(sql)
      outer = @fencedlock_first
      @fencedlock_first = sql
      @fencedlock_is_sent = false
      yield.tap { raise Error, UNSEEN unless @fencedlock_is_sent }
    ensure
      @fencedlock_first = outer
    end

    def async_exec(sql, ...)
      return super unless @fencedlock_first

      @fencedlock_is_sent = true
      super("#{@fencedlock_first};\n#{sql}", ...)
    end

    def exec_params(*arguments)
      @fencedlock_first ? fencedlock_pipeline { send_query_params(*arguments) } : super
    end

    def exec_prepared(*arguments)
      @fencedlock_first ? fencedlock_pipeline { send_query_prepared(*arguments) } : super
    end

    # Ends a statement that was interrupted. A pooler may ignore the request, and the connection is then closed.
    def fencedlock_cancel
      Timeout.timeout(TimeLimit::SECONDS, Timeout::Error) do
        # The server drops a request that coincides with a lock timeout of the take.
        cancel
        cancel until block(0.25)
        fencedlock_in_pipeline? ? fencedlock_leave_pipeline : discard_results
      end
    rescue StandardError
      finish unless finished?
    end

    private

    def fencedlock_pipeline(&statement)
      discard_results
      Thread.handle_interrupt(Object => :never) { fencedlock_send(&statement) }
      # An error at the commit is a third result.
      fencedlock_leave_pipeline.each(&:check).fetch(1)
    ensure
      fencedlock_cancel if fencedlock_in_pipeline?
    end

    def fencedlock_send
      enter_pipeline_mode
      begin
        send_query_params(@fencedlock_first, [])
        @fencedlock_is_sent = true
        yield
      ensure
        pipeline_sync
        flush
      end
    end

    # Returns the results. Each statement's are followed by nil, so a second nil means that nothing is left.
    def fencedlock_leave_pipeline
      results = []
      results << get_result until results.last(2) == [nil, nil] || results.last&.result_status == ::PG::PGRES_PIPELINE_SYNC
      exit_pipeline_mode
      results[...-1].compact
    end

    def fencedlock_in_pipeline?
      respond_to?(:pipeline_status) && !finished? && status == ::PG::CONNECTION_OK && pipeline_status != ::PG::PQ_PIPELINE_OFF
    end
  end
end
