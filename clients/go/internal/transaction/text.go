package transaction

import (
	"regexp"
	"strings"
)

var ordinary = regexp.MustCompile(`(?i)^\s*(select|insert|update|delete|replace|with)\b`)

// Abridge returns only the first word of a single ordinary statement, whose rest cannot end a transaction, and any other text unchanged.
// Scanning the values of a bulk insert would take longer than inserting them.
func Abridge(query string) string {
	if word := ordinary.FindString(query); word != "" && !strings.Contains(strings.TrimRight(query, "; \t\r\n"), ";") {
		return word
	}
	return query
}
