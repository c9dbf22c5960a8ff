package postgres

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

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
	maintenance      = regexp.MustCompile(`(?i)^` + blank + `(vacuum|reindex|(create|drop)\s+(unique\s+)?index)\b[^;]*;?\s*$`)
	begin            = regexp.MustCompile(`(?i)^` + blank + `(begin|start)\b`)
	copyIn           = regexp.MustCompile(`(?is)^` + blank + `copy\b.*\bstdin\b`)
	write            = regexp.MustCompile(`(?i)(^|;)\s*(insert|update|delete|merge|replace|truncate|call|copy)\b|[()]\s*(insert|update|delete|merge)\s`)
	special          = regexp.MustCompile(`[^A-Za-z0-9_./=@-]`)
)

// IsBegin reports whether query begins a transaction.
func IsBegin(query string) bool { return begin.MatchString(query) }

// IsCopyIn reports whether query is COPY FROM STDIN.
func IsCopyIn(query string) bool { return copyIn.MatchString(query) }

// IsRead reports whether the text shows that query only reads.
func IsRead(query string) bool { return transaction.IsRead(query, codeOf) }

// IsWrite guesses from the text whether query writes. It is for simulated losses only.
func IsWrite(query string) bool { return write.MatchString(codeOf(query)) }

// Run sends a statement to a transaction, and returns the number of its rows.
type Run func(statement string) (rows int64, err error)

// Transaction sends the claims of one transaction.
type Transaction struct {
	Database *hold.Database
	// sent has the claims that the server is known to have.
	sent string
	// isEntered is true if the server has also checked them, and holds their keys.
	isEntered bool
}

// Before calls run, at most once, with the statement that must precede queries. Maintenance needs none: it writes no rows, and may be unable
// to run in a transaction.
func (t *Transaction) Before(holds hold.Set, queries []string, run Run) (err error) {
	var codes []string
	for _, query := range queries {
		if code := codeOf(transaction.Abridge(query)); !maintenance.MatchString(code) {
			codes = append(codes, code)
		}
	}
	if codes == nil {
		return nil
	}
	if dropsClaims(codes, holds.IsChecked()) {
		return errors.New("fencedlock: BEGIN, COMMIT or ROLLBACK in SQL text would drop the claim: use the driver's transaction API")
	}
	holds.MarkUsed()
	claims := holds.Claims()
	switch {
	case holds.IsChecked() && t.isEntered && t.sent == claims:
	case holds.IsChecked() && (!precedesSnapshot.MatchString(codes[0]) || slices.ContainsFunc(codes, chainedCommit.MatchString)):
		err = t.send(claims, true, run)
	default:
		// For a checked claim, enter would start the snapshot. It can wait for the next statement or the commit, because a claim never
		// becomes current again.
		err = t.send(claims, false, run)
	}
	if slices.ContainsFunc(codes, ending.MatchString) {
		t.Forget()
	}
	return err
}

// dropsClaims reports whether a write could run without its claims, or commit before their check. Nothing fits between the queries of a batch.
func dropsClaims(codes []string, isChecked bool) bool {
	all := atomicBody.ReplaceAllString(strings.Join(codes, ";"), "")
	return slices.ContainsFunc(codes, transactionControl.MatchString) || afterEnding.MatchString(all) || isChecked && otherCommit.MatchString(all)
}

// BeforeCommit gives the server the claims of all holds of the transaction, and has it check them, unless that has happened.
func (t *Transaction) BeforeCommit(holds hold.Set, run Run) error {
	if claims := holds.Claims(); claims != t.sent || holds.IsChecked() && !t.isEntered {
		return t.send(claims, holds.IsChecked(), run)
	}
	return nil
}

// Forget records the transaction's end, or a rollback to a savepoint. Both can drop the claims and release their keys.
func (t *Transaction) Forget() { t.sent, t.isEntered = "", false }

func (t *Transaction) send(claims string, enters bool, run Run) (err error) {
	t.Forget()
	switch {
	case !enters:
		_, err = run(setClaim(claims))
	case !t.Database.IsGuarded():
		_, err = run(fmt.Sprintf(enterIfGuarded, enter(claims), setClaim(claims)))
	case strings.Contains(claims, "\n"):
		_, err = run("select " + enter(claims))
	default:
		err = t.enterOne(claims, run)
	}
	if err == nil {
		t.sent, t.isEntered = claims, enters
	}
	// A failed transaction accepts only a rollback, which must get through. The server rejects anything else itself.
	if State(err) == FailedTransaction {
		return nil
	}
	return Classify(err)
}

// enterOne calls the lock's own function if the database is known to have it. That saves fencedlock.enter's search for it.
func (t *Transaction) enterOne(claim string, run Run) error {
	lock, _, _ := strings.Cut(claim, "=")
	hash := sha256.Sum256([]byte(lock))
	function := fmt.Sprintf(`fencedlock."lock:%x:enter"`, hash[:8])
	if !t.Database.HasFunction(function) {
		rows, err := run(fmt.Sprintf(enterAndFind, enter(claim), function))
		if err == nil && rows == 2 {
			t.Database.RememberFunction(function)
		}
		return err
	}
	_, err := run(fmt.Sprintf(enterDirectly, literal(claim), function))
	if state := State(err); state == NoFunction || state == NoSchema {
		t.Database.ForgetFunction(function)
	}
	return err
}

const (
	// It has a second row if the function exists.
	enterAndFind  = "select %s union all select null where to_regprocedure('%s(text,boolean)') is not null"
	enterDirectly = "select set_config('fencedlock.claim', %[1]s, true), %[2]s(%[1]s::text, false)"
)

// Check is PostgreSQL's transaction.Checker.
func Check(claims string, run func(string) error, work func() error) error {
	if err := transaction.RequireOpen(run); err != nil {
		return err
	}
	all := fmt.Sprintf(withEarlierClaims, literal(claims))
	statement := "select set_config('fencedlock.claim', " + all + ", true)"
	if hold.Parse(claims).IsChecked() {
		statement = "select fencedlock.enter(" + all + ")"
	}
	if err := run(statement); err != nil {
		return Classify(err)
	}
	if err := work(); err != nil {
		return Classify(err)
	}
	err := run(fmt.Sprintf(requireClaims, literal(claims)))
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

// Calling a missing function would abort the transaction. The catalogue needs no privilege, so a role that may not call it still fails.
const enterIfGuarded = `do $$ begin
  if exists (select from pg_catalog.pg_proc where proname = 'enter' and pronamespace = pg_catalog.to_regnamespace('fencedlock')) then perform %s;
  else %s; end if;
end $$`

func enter(claims string) string { return "fencedlock.enter(" + literal(claims) + ")" }

// setClaim returns the statement that sets the claims of a transaction.
//
// Unlike set_config, SET LOCAL takes no snapshot, so SET TRANSACTION and LOCK may follow it. It accepts no parameters.
func setClaim(claims string) string { return "set local fencedlock.claim = " + literal(claims) }

func literal(text string) string {
	return "E'" + special.ReplaceAllStringFunc(text, func(character string) string { return fmt.Sprintf(`\U%08x`, []rune(character)[0]) }) + "'"
}
