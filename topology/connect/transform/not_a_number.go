package transform

// A decimal cannot hold NaN or an infinity. Its field is null, and only change.HeaderExact has the value. Expr sees nil, so the chain,
// which knows where that field is by now, warns if an expression names it.

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// mention is a field that an expression names.
type mention struct {
	key, name string // the setting, and the field
	parent    string // the name just before it, if any
	copy      *Field // that is set to it, if the expression does nothing else
}

var memberReference = regexp.MustCompile(`\??\.([\pL\w]+)|(?:\?\.)?\[\s*['"]([^'"]*)['"]\s*\]`)

// mentionsOf takes the settings of Expr. It leaves out the expressions that read the header themselves.
func mentionsOf(c connect.Config) (all []mention) {
	for _, key := range slices.Sorted(maps.Keys(c)) {
		source := c[key]
		target, sets := strings.CutPrefix(key, "set.")
		if !sets && key != "filter" && key != "topic" || strings.Contains(source, change.HeaderExact) {
			continue
		}
		m, end := mention{key: key}, 0
		if sets && CopiedField(source) != nil {
			m.copy = NewField(target)
		}
		for _, at := range memberReference.FindAllStringSubmatchIndex(source, -1) {
			if m.parent = m.name; at[0] != end {
				m.parent = ""
			}
			m.name, end = source[max(at[2], at[4]):max(at[3], at[5])], at[1]
			all = append(all, m)
		}
	}
	return all
}

func isNoNumber(note string) bool { return note == "NaN" || strings.HasSuffix(note, "Infinity") }

// warnOfNaN takes the value that the step of l has got.
func (t *tracer) warnOfNaN(v data.Value, l *link) {
	for _, c := range t.traces {
		if c.path == nil || c.kind != "" {
			continue
		}
		tree, _ := treeAt(v, c.path)
		if (tree != nil || !isNoNumber(c.note.Text)) && !slices.ContainsFunc(slices.Collect(maps.Values(c.note.Elements)), isNoNumber) {
			continue
		}
		for _, m := range l.mentions {
			inOtherRow := len(c.path) == 2 && (m.parent == beforeRow || m.parent == afterRow) && m.parent != c.path[0]
			keepsNote := m.copy != nil && isColumn(m.copy.in(v))
			if m.name == c.path[len(c.path)-1] && !inOtherRow && !keepsNote {
				l.warn(fmt.Sprintf("%s has taken NaN or an infinity in the decimal %.100q for nil: correct it at the source, or give such "+
					"records their own result, by testing (headers['%s'] ?? '') matches 'NaN|Infinity' first", m.key, m.name, change.HeaderExact))
			}
		}
	}
}
