package syntax

import (
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/spelling"
)

func setOf(words string) map[string]bool {
	set := map[string]bool{}
	for _, w := range strings.Fields(words) {
		set[w] = true
	}
	return set
}

// reserved words cannot be unquoted names in an expression. They can after AS, a dot or an arrow, and in a list of columns.
var reserved = setOf("AND AS BETWEEN CASE DISTINCT ELSE FALSE FROM HAVING IN IS JOIN LIKE NOT NULL ON OR SELECT THEN TRUE WHEN WHERE")

// QuoteName returns a name unquoted if that parses back to the same name, and otherwise in backquotes.
func QuoteName(name string) string {
	kind, _, n := scan(name)
	// TERMINATE all and array[1] would mean something else.
	if key := capitals(name); kind == wordToken && n == len(name) && !reserved[key] && key != "ALL" && key != "ARRAY" {
		return name
	}
	return backquoted(name)
}

func backquoted(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

// QuoteString returns s as an SQL string literal.
func QuoteString(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }

// DidYouMean returns "; did you mean x?" with the known word that is close to the written one, ignoring case, or "" if there is
// none.
func DidYouMean(written string, known []string) string {
	if meant := closest(written, known); meant != "" {
		return "; did you mean " + strings.Map(printable, meant) + "?"
	}
	return ""
}

func closest(written string, known []string) string {
	small := make([]string, len(known))
	for i, k := range known {
		small[i] = strings.ToLower(k)
	}
	written = strings.ToLower(written)
	meant := spelling.Close(written, small)
	if meant == "" || len(written) < 2 && meant != written { // one letter is close to every other
		return ""
	}
	return known[slices.Index(small, meant)]
}

// shown formats a user's text for an error message: short, and on one line.
func shown(s string) string {
	short := fmt.Sprintf("%.*s", shownWidth, s)
	if len(short) < len(s) {
		short += "…"
	}
	return strings.Map(printable, short)
}

// oneOf joins words as "A, B or C".
func oneOf(words []string) string {
	last := len(words) - 1
	if last == 0 {
		return words[0]
	}
	return strings.Join(words[:last], ", ") + " or " + words[last]
}
