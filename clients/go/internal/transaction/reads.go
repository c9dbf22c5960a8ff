package transaction

import (
	"regexp"
	"slices"
	"strings"
)

var (
	plainWrite  = regexp.MustCompile(`(?i)^\s*(insert|update|delete|replace)\b`)
	query       = regexp.MustCompile(`^[\s(]*(select|with|values|table)\b`)
	writing     = regexp.MustCompile(`\b(insert|update|delete|merge|into|share)\b|;\s*\S`)
	withoutRows = regexp.MustCompile(`^\s*(savepoint|release|show|rollback(\s+(work|transaction))?\s+to|set\s+(local|transaction))\b[^;(]*[\s;]*$`)
	call        = regexp.MustCompile(`([^\s(),=<>!+*/%|&:\[-]+)\s*\(`)
	// harmless has the keywords and built-in functions that may precede a parenthesis. Any other function may write.
	harmless = strings.Fields(`
		all and any array as between by case cast distinct else except exists filter from having in index intersect join lateral like limit
		materialized not offset on or over row select some then union using values when where abs array_agg avg char coalesce concat count date
		date_trunc decimal extract greatest group_concat if ifnull json_agg json_build_object jsonb_agg jsonb_build_object least length lower max
		min now nullif numeric rank round row_number string_agg substring sum timestamp to_char trim upper varchar`)
)

// IsRead reports whether the text shows that a statement only reads. codeOf removes its literals, quoted names and comments.
func IsRead(statement string, codeOf func(string) string) bool {
	if plainWrite.MatchString(statement) {
		return false
	}

	code := strings.ToLower(codeOf(statement))
	if withoutRows.MatchString(code) {
		return true
	}
	mayWrite := func(match []string) bool { return !slices.Contains(harmless, match[1]) }
	return query.MatchString(code) && !writing.MatchString(code) && !slices.ContainsFunc(call.FindAllStringSubmatch(code, -1), mayWrite)
}
