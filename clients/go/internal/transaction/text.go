package transaction

import (
	"regexp"
	"strings"
)

var ordinary = regexp.MustCompile(`(?i)^\s*(select|insert|update|delete|replace|with)\b`)

// Abridge returns only the first word of a single ordinary statement, whose rest cannot end a transaction, and any other text unchanged.
// Scanning the values of a bulk insert would take longer than inserting them.
func Abridge(statement string) string {
	if word := ordinary.FindString(statement); word != "" && !strings.Contains(strings.TrimRight(statement, "; \t\r\n"), ";") {
		return word
	}
	return statement
}
