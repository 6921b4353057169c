package capture

// A mask or an exclusion that matches nothing may be misspelled, or its column was renamed before the source began or its offsets were
// reset. No stored state shows that, so the patterns themselves are checked. One for a table that is not captured causes no warning.

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/connect/transform"
)

// unmatchedSubject is no name of a table.
const unmatchedSubject = nameEnd + "unmatched patterns"

// plainColumn matches a pattern that ends with a column's literal name. Its group is the pattern for the table.
var plainColumn = regexp.MustCompile(`^(.*[^\\])\\?\.\w+$`)

// hidingPattern is one element of a setting that hides columns.
type hidingPattern struct {
	kind, text     string // kind is the start of the key, whose rest may be a secret salt
	table, columns *regexp.Regexp
}

// readHidingPatterns returns those that name one column, unless the user has declared them optional.
func (s *Settings) readHidingPatterns() (all []hidingPattern) {
	keys := []string{"column.exclude.list"}
	for _, m := range s.masks {
		keys = append(keys, m.key)
	}
	for _, key := range keys {
		for _, text := range s.List(key) {
			parts := plainColumn.FindStringSubmatch(text)
			if parts == nil || slices.Contains(s.List(transform.OptionalKey), text) {
				continue
			}
			table, ofTable := compile(key, parts[1:])
			if columns, ofColumns := compile(key, []string{text}); ofTable == nil && ofColumns == nil {
				all = append(all, hidingPattern{strings.Join(strings.Split(key, ".")[:2], "."), text, table, columns})
			}
		}
	}
	return all
}

// isUnmatched counts dropped columns as matches, since hidden_columns.go has judged their loss.
func (s *source) isUnmatched(h hidingPattern) (hasTable bool) {
	for n := range s.ids {
		if !h.table.MatchString(n.String()) {
			continue
		}
		p := s.tables[n]
		matches := func(column string) bool { return h.columns.MatchString(n.String() + "." + column) }
		if p == nil || p.Present == nil || slices.ContainsFunc(p.Present, matches) || slices.ContainsFunc(p.Absent, matches) {
			return false
		}
		hasTable = true
	}
	return hasTable
}

func (s *source) warnOfUnmatchedPatterns() {
	var unmatched []string
	for _, h := range s.settings.hiding {
		if s.isUnmatched(h) {
			unmatched = append(unmatched, h.text+" of "+h.kind)
		}
	}
	text := ""
	if unmatched != nil {
		text = fmt.Sprintf("no captured column matches %.500s, so nothing is hidden by that. If the column has another name, its values are "+
			"published: correct the pattern, and delete the table's topic and its copies. Otherwise remove the pattern, or add it to %s",
			strings.Join(unmatched, ", "), transform.OptionalKey)
	}
	s.warnings.Set(unmatchedSubject, text)
}
