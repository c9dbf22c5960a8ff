# frozen_string_literal: true

module Fencedlock
  # The base class. It is raised itself for a set-up or statement that cannot be fenced.
  #
  # It is not an Active Record error, so code that retries those does not retry these.
  class Error < RuntimeError; end

  # Another worker owns the lock. Discard the work, including everything that was read for it.
  class LostOwnership < Error; end

  # On MySQL, the transaction reads from a snapshot that is older than the hold, so it may have missed the previous owner's writes.
  #
  # Discard the work. To avoid it, begin the transaction inside the hold, or use READ COMMITTED.
  class StaleSnapshot < LostOwnership; end

  # The application's lock or its key is busy, so no work has begun.
  class NotAcquired < Error; end

  # This transaction and another one each wait for a key that the other has written under. Roll back, and retry the whole transaction.
  class CrossedKeys < Error; end

  # A hold with `require_check` ended although no statement was checked. Whatever its block has written was not fenced.
  #
  # It is also raised before the work if the guard was removed.
  class NothingChecked < Error; end

  # A claim from elsewhere is missing, incomplete or of another lock, so no work has begun. Reject the request.
  class InvalidClaim < Error; end
end
