package postgres

import (
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"
)

var special = regexp.MustCompile(`[^A-Za-z0-9_./=@-]`)

// literal depends on no setting, and contains no dollar sign. The server rejects text that is not UTF-8, as it would in a parameter.
func literal(text string) string {
	escape := func(character string) string {
		if !utf8.ValidString(character) {
			return fmt.Sprintf(`\x%02x`, character)
		}
		return fmt.Sprintf(`\U%08x`, []rune(character)[0])
	}
	return "E'" + special.ReplaceAllStringFunc(text, escape) + "'"
}

// A name is a token too, because it can end in e or contain a dollar sign.
var token = regexp.MustCompile(`--|/\*|[eE]?'|"|\$(?:[A-Za-z_[:^ascii:]][\w[:^ascii:]]*)?\$|[A-Za-z_[:^ascii:]][\w$[:^ascii:]]*`)

// codeOf empties literals and quoted names, and removes comments. From one without a certain end, everything counts as code.
func codeOf(sql string) string {
	var code strings.Builder
	for {
		at := token.FindStringIndex(sql)
		if at == nil {
			break
		}
		opening, rest := sql[at[0]:at[1]], sql[at[1]:]
		length, replacement := 0, "''"
		switch {
		case opening == "--":
			length, replacement = restOfLine(rest), " "
		case opening == "/*":
			length, replacement = restOfComment(rest), " "
		case opening == "e'" || opening == "E'":
			length = restOfEscapeString(rest)
		case opening == "'" || opening == `"` || opening[0] == '$':
			length = restOfQuote(rest, opening)
		default:
			replacement = opening
		}
		if length < 0 {
			break
		}
		code.WriteString(sql[:at[0]])
		code.WriteString(replacement)
		sql = rest[length:]
	}
	return code.String() + sql
}

// Each of the following returns the length up to the end of the closing mark, or -1.

func restOfLine(rest string) int {
	if end := strings.IndexAny(rest, "\n\r"); end >= 0 {
		return end + 1
	}
	return len(rest)
}

func restOfQuote(rest, quote string) int {
	content, _, isClosed := strings.Cut(rest, quote)
	// Whether a backslash escapes the quote depends on standard_conforming_strings.
	if !isClosed || quote == "'" && strings.HasSuffix(content, `\`) {
		return -1
	}
	return len(content) + len(quote)
}

func restOfEscapeString(rest string) int {
	for i := 0; i < len(rest); i++ {
		if rest[i] == '\\' || strings.HasPrefix(rest[i:], "''") {
			i++
		} else if rest[i] == '\'' {
			return i + 1
		}
	}
	return -1
}

func restOfComment(rest string) int {
	for i, depth := 0, 1; i+1 < len(rest); i++ {
		switch rest[i : i+2] {
		case "/*":
			depth, i = depth+1, i+1
		case "*/":
			depth, i = depth-1, i+1
		}
		if depth == 0 {
			return i + 1
		}
	}
	return -1
}
