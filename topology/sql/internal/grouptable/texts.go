package grouptable

import (
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// Texts copies the texts that a change brings into a group's state, since each may be a part of a large record.
type Texts struct {
	before row.Row // empty if the state had no text
}

// Before must be called before the change.
func (x *Texts) Before(state row.Row) {
	if x.before = x.before[:0]; hasText(state) {
		x.before = append(x.before, state...)
	}
}

// After copies the new texts, and returns by how many bytes the state has grown.
func (x *Texts) After(state row.Row) (grown int) {
	if len(x.before) == 0 && !hasText(state) {
		return 0
	}
	for i := range state {
		old := ""
		if len(x.before) > 0 {
			old = x.before[i].Text
		}
		if text := state[i].Text; text != old {
			state[i].Text, grown = strings.Clone(text), grown+len(text)-len(old)
		} else {
			state[i].Text = old
		}
	}
	return grown
}

// Copy is the built-in copy, but also copies the texts. It returns their size.
func Copy(dst, values row.Row) (bytes int) {
	for i, v := range values {
		v.Text = strings.Clone(v.Text)
		dst[i], bytes = v, bytes+len(v.Text)
	}
	return bytes
}

func hasText(r row.Row) bool {
	for i := range r {
		if r[i].Text != "" {
			return true
		}
	}
	return false
}
