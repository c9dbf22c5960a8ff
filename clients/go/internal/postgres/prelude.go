package postgres

import (
	"fmt"
	"slices"
	"strings"

	"fencedlock.dev/clients/go/internal/guard"
	"fencedlock.dev/clients/go/internal/hold"
)

// Prelude gives a transaction its claims, and has the guards check them.
type Prelude struct {
	// Claims is the parameter of the first of Statements.
	Claims string

	// knownLock is set for a single claim whose guard is known to be in this database.
	knownLock string
	// block checks any other claims. It may be empty.
	block string
}

// needsEnter is also true for every claim from outside, because a checked one may have lost its suffix.
func needsEnter(h *hold.Hold) bool { return h.IsChecked || h.IsFromOutside() }

func newPrelude(claims string, entering hold.Set, locks *guard.Locks) *Prelude {
	if len(entering) > 0 && entering[0].Claim == claims && locks.Has(entering[0].Lock()) {
		return &Prelude{Claims: claims, knownLock: entering[0].Lock()}
	}
	return &Prelude{Claims: claims, block: enterBlock(entering)}
}

// Statements returns the prelude for the extended protocol. Its text depends only on the locks, so a driver can cache it.
func (p *Prelude) Statements() []string {
	switch {
	case p.knownLock != "":
		return []string{"select " + p.enterKnown("$1")}
	case p.block != "":
		return []string{"select " + setConfig("$1"), p.block}
	}
	return []string{"select " + setConfig("$1")}
}

// Text returns the prelude for the simple protocol.
func (p *Prelude) Text() string {
	if p.knownLock != "" {
		return "select " + p.enterKnown(literal(p.Claims))
	}
	// Unlike set_config, SET LOCAL takes no snapshot, so SET TRANSACTION and LOCK may follow it.
	return strings.TrimSuffix("set local fencedlock.claim = "+literal(p.Claims)+"; "+p.block, "; ")
}

// TextWithoutRows is like Text, but has no result set.
func (p *Prelude) TextWithoutRows() string {
	if p.knownLock != "" {
		return "do $$ begin perform " + p.enterKnown(literal(p.Claims)) + "; end $$"
	}
	return p.Text()
}

func (p *Prelude) enterKnown(claim string) string {
	return function(p.knownLock, "enter") + "(" + setConfig(claim) + ", false)"
}

func setConfig(claims string) string { return "set_config('fencedlock.claim', " + claims + ", true)" }

// enterBlock puts the transaction's claims of these holds' locks to those guards that exist. A forwarded claim must find its guard.
func enterBlock(holds hold.Set) string {
	var steps []string
	for _, h := range holds {
		lock, condition, otherwise := h.Lock(), "", ""
		if !h.IsChecked {
			condition = mayUseSchema
		}
		if h.IsForwarded {
			hasTriggers := "false"
			if !h.IsChecked {
				hasTriggers = fmt.Sprintf(hasTriggersOf, literal(lock+"="))
			}
			otherwise = fmt.Sprintf(requireGuard, hasTriggers, literal(guard.Missing(lock)+", so it cannot check the forwarded claim"))
		}
		step := fmt.Sprintf(enterIfGuarded, functionName(lock, "enter"), condition, literal(lock+"="), otherwise)
		if !slices.Contains(steps, step) {
			steps = append(steps, step)
		}
	}
	if steps == nil {
		return ""
	}
	return "do $$ begin" + strings.Join(steps, "") + "\nend $$"
}

const (
	// Calling a missing function would abort the transaction. The catalogue needs no privilege, so a role that may not call it still fails.
	enterIfGuarded = `
  if exists (select from pg_catalog.pg_proc where proname = '%[1]s' and pronamespace = pg_catalog.to_regnamespace('fencedlock')%[2]s) then
    perform fencedlock."%[1]s"(line, false) from unnest(string_to_array(current_setting('fencedlock.claim'), chr(10))) line where starts_with(line, %[3]s);%[4]s
  end if;`
	// A guard with checked transactions lets every role use its schema. One with only triggers does not need that.
	mayUseSchema = ` and has_schema_privilege(pronamespace, 'usage')`
	requireGuard = `
  elsif not %s then
    raise exception using errcode = '` + NoFunction + `', message = %s;`
	hasTriggersOf = `exists (select from pg_catalog.pg_proc g
      join pg_catalog.pg_proc j on j.pronamespace = g.pronamespace and j.proname = (left(g.proname, -5) || 'judge')::name
     where g.pronamespace = pg_catalog.to_regnamespace('fencedlock') and strpos(g.prosrc || j.prosrc, quote_literal(%s)) > 0
       and exists (select from pg_catalog.pg_trigger t where t.tgfoid = g.oid and t.tgenabled <> 'D'))`
)
