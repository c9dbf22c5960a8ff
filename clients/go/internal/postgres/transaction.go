package postgres

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"fencedlock.dev/clients/go/internal/guard"
	"fencedlock.dev/clients/go/internal/hold"
	"fencedlock.dev/clients/go/internal/transaction"
)

const blank = `(?:\s+|--[^\n]*\n|/\*[^*]*\*+(?:[^*/][^*]*\*+)*/)*`

var (
	transactionControl = regexp.MustCompile(`(?i)^` + blank + `(begin|start|end)\b|(^|;)` + blank + `(commit|abort|rollback)(\s+(work|transaction))?\s*(;|$)`)
	// These are the endings that transactionControl allows: a rollback to a savepoint, and AND CHAIN.
	ending        = regexp.MustCompile(`(?i)(^|;)` + blank + `(commit|abort|rollback)\b`)
	chainedCommit = regexp.MustCompile(`(?i)(^|;)\s*commit\b`)
	afterEnding   = regexp.MustCompile(`(?i)(^|;)\s*(commit|abort|rollback|end)\b[^;]*;[\s;]*[^\s;]`)
	// These commit too. END also closes the body of a function.
	otherCommit      = regexp.MustCompile(`(?i)(^|;)\s*(end|prepare\s+transaction)\b`)
	atomicBody       = regexp.MustCompile(`(?is)\bbegin\s+atomic\b(\s*|.*?;\s*)end\b`)
	precedesSnapshot = regexp.MustCompile(`(?i)^\s*(set|reset|show|lock|savepoint|release|rollback|abort)\b`)
	maintenance      = regexp.MustCompile(`(?i)^\s*(vacuum|reindex|(create|drop)\s+(unique\s+)?index|alter\s+table\b[^;]*\bdetach\s+partition\b[^;]*\bconcurrently)\b[^;]*;?\s*$`)
	// These cannot end an implicit transaction, as CALL and DO can.
	plainStatement = regexp.MustCompile(`(?i)^[\s(]*(select|insert|update|delete|merge|with|values|table)\b[^;]*[\s;]*$`)
	begin          = regexp.MustCompile(`(?i)^` + blank + `(begin|start)\b`)
	copyIn         = regexp.MustCompile(`(?is)^` + blank + `copy\b.*\bstdin\b`)
	write          = regexp.MustCompile(`(?i)(^|;)\s*(insert|update|delete|merge|replace|truncate|call|copy)\b|[()]\s*(insert|update|delete|merge)\s`)
)

// IsBegin reports whether query begins a transaction.
func IsBegin(query string) bool { return begin.MatchString(query) }

// IsCopyIn reports whether query is COPY FROM STDIN.
func IsCopyIn(query string) bool { return copyIn.MatchString(query) }

// IsRead reports whether the text shows that query only reads.
func IsRead(query string) bool { return transaction.IsRead(query, codeOf) }

// IsWrite guesses from the text whether query writes. It is for simulated losses only.
func IsWrite(query string) bool { return write.MatchString(codeOf(query)) }

// MayJoin reports whether the queries may follow their prelude in the same message. In autocommit mode, that message is their transaction.
func MayJoin(queries ...string) bool {
	for _, query := range queries {
		// A single word is the name of a statement that pgx has prepared.
		if !strings.ContainsAny(query, " \t\n") || !plainStatement.MatchString(codeOf(transaction.Abridge(query))) {
			return false
		}
	}
	return true
}

// Run sends SQL text to a transaction.
type Run func(text string) error

// Transaction tracks the claims that the server has for one transaction.
type Transaction struct {
	Locks *guard.Locks
	// sent has the claims that the server has.
	sent string
	// isEntered is true if the server has also checked them, and holds their keys.
	isEntered bool
}

// Before returns what must precede the queries, or nil. Maintenance needs nothing: it writes no rows, and may be unable to run in a transaction.
//
// The prelude counts as sent. So pass it to Send, or send it together with the queries and pass their outcome to After.
func (t *Transaction) Before(holds hold.Set, queries ...string) (*Prelude, error) {
	var codes []string
	for _, query := range queries {
		if code := codeOf(transaction.Abridge(query)); !maintenance.MatchString(code) {
			codes = append(codes, code)
		}
	}
	if codes == nil {
		return nil, nil
	}
	if dropsClaims(codes, holds.IsChecked()) {
		return nil, errors.New("fencedlock: BEGIN, COMMIT or ROLLBACK in SQL text would drop the claim: use the driver's transaction API")
	}

	holds.MarkUsed()
	// The check would start the snapshot. It can wait for the next statement or the commit, because a claim never becomes current again.
	mayWait := precedesSnapshot.MatchString(codes[0]) && !slices.ContainsFunc(codes, chainedCommit.MatchString)
	prelude := t.prelude(holds, !mayWait)
	if slices.ContainsFunc(codes, ending.MatchString) {
		t.Forget()
	}
	return prelude, nil
}

// dropsClaims reports whether a write could run without its claims, or commit before their check. Nothing fits between the queries of a batch.
func dropsClaims(codes []string, isChecked bool) bool {
	all := atomicBody.ReplaceAllString(strings.Join(codes, ";"), "")
	return slices.ContainsFunc(codes, transactionControl.MatchString) || afterEnding.MatchString(all) || isChecked && otherCommit.MatchString(all)
}

// BeforeCommit gives the server the claims of all holds of the transaction, and has it check them, unless that has happened.
func (t *Transaction) BeforeCommit(holds hold.Set, run Run) error {
	return t.Send(t.prelude(holds, true), run)
}

// prelude returns nil if the server has all that it would send.
func (t *Transaction) prelude(holds hold.Set, mayEnter bool) *Prelude {
	claims := holds.Claims()
	var entering hold.Set
	if mayEnter {
		entering = holds.Filter(needsEnter)
	}
	if claims == t.sent && (t.isEntered || entering == nil) {
		return nil
	}

	t.sent, t.isEntered = claims, entering != nil
	return newPrelude(claims, entering, t.Locks)
}

// Send sends a prelude, if there is one, as a message of its own.
func (t *Transaction) Send(prelude *Prelude, run Run) error {
	if prelude == nil {
		return nil
	}
	err := t.After(prelude, run(prelude.Text()))
	// A failed transaction accepts only a rollback, which must get through. The server rejects anything else itself.
	if State(err) == FailedTransaction {
		return nil
	}
	return err
}

// After takes the outcome of a message with the prelude, and returns its error.
func (t *Transaction) After(prelude *Prelude, err error) error {
	if err != nil {
		t.Forget()
	}
	if IsMissing(err) && prelude.knownLock != "" {
		t.Locks.Remove(prelude.knownLock)
	}
	return Classify(err)
}

// Forget records the transaction's end, or a rollback to a savepoint. Both can drop the claims and release their keys.
func (t *Transaction) Forget() { t.sent, t.isEntered = "", false }
