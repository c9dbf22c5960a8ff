package postgres

import (
	"context"
	"fmt"

	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/transaction"
)

// Check is PostgreSQL's guard.Checker.
func Check(_ context.Context, holds hold.Set, run func(string) error, work func() error) error {
	if err := transaction.RequireOpen(run); err != nil {
		return err
	}

	claims := literal(holds.Claims())
	all := fmt.Sprintf(withEarlierClaims, claims)
	statement := "select " + setConfig(all)
	if holds.IsChecked() {
		statement = "select fencedlock.enter(" + all + ")"
	}
	err := run(statement)
	// fencedlock.enter skips a truncated claim, and one of an unknown lock.
	if block := enterBlock(holds.Filter((*hold.Hold).IsFromOutside)); err == nil && block != "" {
		err = run(block)
	}
	if err != nil {
		return Classify(err)
	}

	if err := work(); err != nil {
		return Classify(err)
	}
	err = run(fmt.Sprintf(requireClaims, claims))
	if State(err) == NoTransaction {
		return transaction.EndedEarly(err)
	}
	return Classify(err)
}

// The claims of a surrounding check stay.
const withEarlierClaims = `(select string_agg(distinct claim, chr(10))
  from unnest(string_to_array(concat(current_setting('fencedlock.claim', true), chr(10), %s), chr(10))) claim where claim <> '')`

// The claims end with the transaction.
const requireClaims = `do $$ begin
  if (string_to_array(current_setting('fencedlock.claim', true), chr(10)) @> string_to_array(%s, chr(10))) is not true then
    raise 'the transaction has lost its claim' using errcode = '` + NoTransaction + `';
  end if;
end $$`
