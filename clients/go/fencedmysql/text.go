package fencedmysql

import (
	"fmt"
	"regexp"
	"strings"

	"fencedlock.dev/clients/go/internal/mustchange"
	"fencedlock.dev/clients/go/internal/transaction"
)

// effects describes SQL text that a checked transaction can contain.
type effects struct {
	usesTables bool
	// rollsBack is true for a rollback to a savepoint, which can release the keys.
	rollsBack bool
	// mayCommit is true for statements that run others, which the text does not show.
	mayCommit bool
	// callsProcedure is true for a CALL of any procedure but the guard's enter, which Check sends.
	callsProcedure bool
}

// Many statements commit implicitly, and each server version adds some. So these list the ones that do not.
var (
	withoutTables = regexp.MustCompile(`(?i)^((release\s+)?savepoint\s|set\s+((session|global)\s+)?transaction\s|(deallocate|drop)\s+prepare\s|use\s|show\s+(warnings|errors)\b)`)
	toSavepoint   = regexp.MustCompile(`(?i)^rollback(\s+work)?\s+to\s`)
	indirect      = regexp.MustCompile(`(?i)^(call|execute)\b`)
	procedure     = regexp.MustCompile(`(?i)^call\b`)
	transactional = regexp.MustCompile(`(?i)^(\(|(select|insert|update|delete|replace|with|table|values|do|set|show|explain|describe|desc|checksum|handler|` +
		`prepare|signal|get|load\s+(data|xml)|(create(\s+or\s+replace)?|drop)\s+temporary\s+table)\b)`)
	committingSet = regexp.MustCompile(`(?is)^set\s+(password|default\s+role|resource\s+group)\b|^set\b.*[\s,.@]autocommit\s*:?=`)
	// MariaDB's prefix for the settings of one statement.
	setStatement = regexp.MustCompile(`(?is)^(set\s+statement\s.*?\sfor\s+)+`)
)

func (*session) IsRead(query string) bool { return transaction.IsRead(query, codeOf) }

// effectsOf rejects text that would end the transaction, because a write after that would commit without a check.
func effectsOf(query string) (found effects, _ error) {
	for statement := range strings.SplitSeq(codeOf(transaction.Abridge(query)), ";") {
		statement = setStatement.ReplaceAllString(strings.TrimSpace(statement), "")
		if statement == "" {
			continue
		}
		switch {
		case withoutTables.MatchString(statement):
		case toSavepoint.MatchString(statement):
			found.rollsBack = true
		case !found.rollsBack && indirect.MatchString(statement):
			found.usesTables, found.mayCommit = true, true
			found.callsProcedure = found.callsProcedure || procedure.MatchString(statement) && !strings.HasPrefix(statement, "call fencedlock.enter(")
		case !found.rollsBack && transactional.MatchString(statement) && !committingSet.MatchString(statement):
			found.usesTables = true
		default:
			return found, fmt.Errorf(mustchange.Prefix+"this %s statement cannot be checked, because it ends the transaction or follows a rollback: "+
				"use the driver's transaction API, and run DDL and LOCK TABLES with a context outside the hold", strings.ToUpper(firstWord.FindString(statement)))
		}
	}
	return found, nil
}

var (
	firstWord = regexp.MustCompile(`^[A-Za-z]*`)
	// The server runs the content of a comment that begins with ! or M!.
	commentOrQuote = regexp.MustCompile(`(?s)/\*M?![0-9]*|/\*.*?\*/|(?:#|--[ \t])[^\n]*|--\r?\n|'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"|` + "`[^`]*`")
)

// codeOf empties literals and quoted names, and removes comments. It keeps the name autocommit, because setting it ends the transaction.
func codeOf(query string) string {
	code := commentOrQuote.ReplaceAllStringFunc(query, func(match string) string {
		if strings.EqualFold(match, "`autocommit`") {
			return " autocommit "
		}
		if strings.ContainsAny(match[:1], "'\"`") {
			return " '' "
		}
		return " "
	})
	// What is left of it closes a comment whose content runs.
	return strings.ReplaceAll(code, "*/", " ")
}
