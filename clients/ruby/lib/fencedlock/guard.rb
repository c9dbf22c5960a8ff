# frozen_string_literal: true

require_relative 'session'

module Fencedlock
  # The guard of one lock in one database. Each of its calls is one message, in a transaction of its own.
  class Guard
    # The modes. A guard from `fencedlock guard install-for-tests` still refuses former owners.
    ENFORCED = 'enforced'
    OBSERVED = 'observed'
    TESTING = 'testing'
    REMOVED = 'removed'
    # The states of a claim. It is OPTIONAL if it is current and the workers' writes pass without it, and "required" if triggers demand it.
    OPTIONAL = 'optional'
    LOST = 'lost'
    UNKNOWN = 'unknown'

    MISSING = 'this database has no guard for %s, or an outdated one: run install_fencedlock_guard in a migration, or apply its WriteBoundary and wait for ' \
              "GuardInstalled. On MySQL, the database user needs EXECUTE on fencedlock.*. #{Session::OFF_HINT}".freeze
    WAS_REMOVED = 'the guard of %s was removed, so its holds are not fenced'
    BUSY = 'a transaction of the previous hold of %s is still open, so the key is busy'

    class Missing < Error; end

    # The result of a take. Only the claim is known for an ordered token, or with fencing off.
    Grant = Struct.new(:claim, :mode, :state)

    attr_reader :name, :database

    def initialize(name, database)
      @name = name
      @database = database
    end

    def ticket
      Integer(call(:ticket))
    end

    # Returns a Grant for each key, or the next ticket if another take came first. Each take commits before the next begins, so takes cannot deadlock.
    def take(keys, ticket, waits: false)
      grants = []
      keys.each do |key|
        answer = grant_in_test(key) || take_key(key, ticket, waits)
        return answer if answer.is_a?(Integer)

        grants << answer
      end
      grants
    ensure
      end_hold(grants.map(&:claim), false) if grants.any? && grants.size < keys.size
    end

    # Returns the mode and the state. The work may be committed, so an error must not fail the hold.
    # Behind a pooler it always has a time limit, because transactions that wait for the lock may have all of the server connections.
    def end_hold(claims, has_succeeded)
      call(:end_hold, claims.join("\n"), has_succeeded).split
    rescue ActiveRecord::ActiveRecordError, Error, ThreadError => e
      Log.warn("the end of the hold of #{@name} was not recorded: #{e.message}")
      [UNKNOWN, UNKNOWN]
    end

    def revoke(keys)
      is_locked = @database.transaction.scopes_of(@name, keys).any? { |scope| key_locked?(scope) && mode != OBSERVED }
      raise Error, "this open transaction has written under that key of #{@name}, so revoke would wait for it: commit first" if is_locked

      answer = ticket
      answer = take(keys, answer) while answer.is_a?(Integer)
      end_hold(answer.map(&:claim), false)
    end

    # Returns nil if another take came first.
    def take_ordered(floor, token, holder)
      Grant.new(call(:take, floor, token, holder))
    rescue ActiveRecord::StatementInvalid => e
      raise unless GuardErrors.kind(e) == :fence_moved
    end

    # It asks each time, because a guard can begin to enforce at any time. Inside a test's transaction, every guard serves tests.
    def mode
      answer = state("#{@name}=mode")
      answer == ENFORCED && @database.transaction.test? ? TESTING : answer
    end

    def state(claim)
      call(:claim_state, claim)
    rescue Missing
      UNKNOWN
    end

    # True if a take would wait for a transaction that has the scope's claim.
    def key_locked?(scope)
      with_session { |session, limit| limit.run { session.key_locked?(scope) } }
    end

    def call(function, *arguments)
      with_session(always_limited: function == :end_hold) { |session, limit| limit.run { session.call(function, @name, arguments) } }
    end

    private

    def with_session(always_limited: false, &call)
      GuardErrors.translate { @database.with_session(@name, always_limited:, &call) }
    rescue ActiveRecord::StatementInvalid => e
      GuardErrors.kind(e) == :no_guard ? raise(Missing, format(MISSING, @name)) : raise
    end

    def take_key(key, ticket, waits)
      pairs = KeyOrder.pairs(@database.transaction.earlier_scopes, [@name, key]).join(',')
      answer = with_session { |session, limit| session.begin_hold(@name, [key, ticket, waits], pairs, limit) }

      case answer.split(' ', 4)
      in ['taken', mode, state, claim] then Grant.new(claim, mode, state)
      in ['refused', next_ticket] then Integer(next_ticket)
      in ['busy'] then raise NotAcquired, format(BUSY, @name)
      in ['crossed'] then raise CrossedKeys, format(KeyOrder::CROSSED, @name)
      end
    end

    # A test may run in one transaction, for which a take would wait. So its next hold of the key keeps the claim.
    def grant_in_test(key)
      own = @database.transaction.scopes_of(@name, [key]).last
      Grant.new(own.claim, TESTING, OPTIONAL) if own && mode == TESTING && state(own.claim) == OPTIONAL
    end
  end
end
