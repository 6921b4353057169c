package capture

import (
	"fmt"
	"iter"
	"slices"
	"strings"
)

const (
	// renamed follows a column's name in the Gap.Why of its rename.
	renamed = "had another name"
	// nameEnd is in no name of a column.
	nameEnd = "\x00"
)

// renames has the former and the present name of each renamed column, each followed by nameEnd. A list would make a Gap incomparable.
type renames string

// Rename returns the gap of a column that has a new name.
func Rename(former, present string) Gap {
	return Gap{Why: fmt.Sprintf("column %q %s", present, renamed), Renames: renames(former + nameEnd + present + nameEnd)}
}

func (g Gap) hasRename() bool { return strings.Contains(g.Why, renamed) }

// names returns two lists of the same length.
func (r renames) names() (formers, presents []string) {
	for all := strings.Split(string(r), nameEnd); len(all) >= 2; all = all[2:] {
		formers, presents = append(formers, all[0]), append(presents, all[1])
	}
	return formers, presents
}

// plus leaves out repeats, since the same change may be found twice.
func (r renames) plus(other renames) renames {
	formers, presents := other.names()
	for i := range formers {
		if pair := Rename(formers[i], presents[i]).Renames; !strings.Contains(string(nameEnd+r), string(nameEnd+pair)) {
			r += pair
		}
	}
	return r
}

// resolved yields each former name with the one that its column has among some, after any further renames. It leaves out dropped columns.
func (r renames) resolved(columns []string) iter.Seq2[string, string] {
	return func(yield func(former, present string) bool) {
		formers, presents := r.names()
		for i, name := range presents {
			for later := i + 1; later < len(formers) && !slices.Contains(columns, name); later++ {
				if formers[later] == name {
					name = presents[later]
				}
			}
			if slices.Contains(columns, name) && !yield(formers[i], name) {
				return
			}
		}
	}
}

// leadsOn reports whether a column was renamed between two lists of columns, to a name that is new in the second.
func (r renames) leadsOn(name string, before, after []string) bool {
	for former, present := range r.resolved(after) {
		if former == name && !slices.Contains(before, present) {
			return true
		}
	}
	return false
}
