package postgres

import (
	"errors"
	"fmt"
	"regexp"

	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/transaction"
)

const blank = `(?:\s+|--[^\n]*\n|/\*[^*]*\*+(?:[^*/][^*]*\*+)*/)*`

var (
	transactionControl = regexp.MustCompile(
		`(?i)^` + blank + `(begin|start|end)\b|(^|;)` + blank + `((commit|abort|rollback)(\s+(work|transaction))?\s*(;|$)|(commit|abort|rollback)\b[^;]*;\s*\S)`)
	// These are the endings that transactionControl allows: a rollback to a savepoint, and AND CHAIN.
	ending      = regexp.MustCompile(`(?i)(^|;)` + blank + `(commit|abort|rollback)\b`)
	maintenance = regexp.MustCompile(`(?i)^` + blank + `(vacuum|reindex|(create|drop)\s+(unique\s+)?index)\b[^;]*;?\s*$`)
	copyIn      = regexp.MustCompile(`(?is)^` + blank + `copy\b.*\bstdin\b`)
	write       = regexp.MustCompile(`(?i)(^|;)\s*(insert|update|delete|merge|replace|truncate|call|copy)\b|[()]\s*(insert|update|delete|merge)\s`)
	special     = regexp.MustCompile(`[^A-Za-z0-9_./=@-]`)
)

// IsCopyIn reports whether query is COPY FROM STDIN.
func IsCopyIn(query string) bool { return copyIn.MatchString(query) }

// IsWrite guesses from the text whether query writes. It is for simulated losses only.
func IsWrite(query string) bool { return write.MatchString(codeOf(query)) }

// Transaction sends the claims of one transaction. Each method's run sends a statement to it.
type Transaction struct {
	// sent has the claims that the server is known to have.
	sent string
}

// Before calls run, at most once, with the statement that must precede queries. Maintenance needs none: it writes no rows, and may be unable
// to run in a transaction.
func (t *Transaction) Before(holds hold.Set, queries []string, run func(string) error) error {
	needsClaims, dropsClaims := false, false
	for _, query := range queries {
		code := codeOf(query)
		if maintenance.MatchString(code) {
			continue
		}
		if transactionControl.MatchString(code) {
			return errors.New("fencedlock: BEGIN, COMMIT or ROLLBACK in SQL text would drop the claim: use the driver's transaction API")
		}
		needsClaims, dropsClaims = true, dropsClaims || ending.MatchString(code)
	}
	if !needsClaims {
		return nil
	}
	holds.MarkUsed()
	err := t.send(holds.Claims(), run)
	if dropsClaims {
		t.Forget()
	}
	return err
}

// BeforeCommit gives the server the claims of all holds of the transaction, unless it has them.
func (t *Transaction) BeforeCommit(holds hold.Set, run func(string) error) error {
	if claims := holds.Claims(); claims != "" && claims != t.sent {
		return t.send(claims, run)
	}
	return nil
}

// Forget records a rollback to a savepoint.
func (t *Transaction) Forget() { t.sent = "" }

func (t *Transaction) send(claims string, run func(string) error) error {
	t.Forget()
	err := run(setClaim(claims))
	if err == nil {
		t.sent = claims
	}
	// A failed transaction accepts only a rollback, which must get through. The server rejects anything else itself.
	if State(err) == FailedTransaction {
		return nil
	}
	return err
}

// Check is PostgreSQL's transaction.Checker.
func Check(claims string, run func(string) error, work func() error) error {
	if err := transaction.RequireOpen(run); err != nil {
		return err
	}
	if err := run(setClaim(claims)); err != nil {
		return err
	}
	return Classify(work())
}

// setClaim returns the statement that sets the claims of a transaction.
//
// Unlike set_config, SET LOCAL takes no snapshot, so SET TRANSACTION and LOCK may follow it. It accepts no parameters.
func setClaim(claims string) string { return "set local fencedlock.claim = " + literal(claims) }

func literal(text string) string {
	return "E'" + special.ReplaceAllStringFunc(text, func(character string) string { return fmt.Sprintf(`\U%08x`, []rune(character)[0]) }) + "'"
}
