package fencedlock

import "context"

// Revoke voids the claims of key without acquiring any lock, so that the database refuses its current owner. Call it where the application
// cancels or resets work that a worker may still be doing.
//
// Like a hold, it waits for the owner's open transaction, and returns ErrNotAcquired if the key stays busy. With fencing off it does nothing.
func (f *Fences) Revoke(ctx context.Context, name, key string) error {
	attempt, err := f.newAttempt(ctx, name, []string{key}, nil)
	if err == nil {
		err = attempt.readTicket(ctx)
	}
	if err != nil {
		return err
	}

	running, err := attempt.take(ctx)
	for err == errOvertaken {
		running, err = attempt.take(ctx)
	}
	if err == nil {
		running.giveUp(ctx)
	}
	return err
}
