package statements

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// failures counts the failed expressions of a query, by their position in its text. It is safe for concurrent use.
type failures struct {
	mu sync.Mutex
	at map[syntax.Pos]*Failure
}

// count keeps the newest reason.
func (f *failures) count(at syntax.Pos, why string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.at == nil {
		f.at = map[syntax.Pos]*Failure{}
	}
	if f.at[at] == nil {
		f.at[at] = &Failure{Line: at.Line, Column: at.Column}
	}
	f.at[at].Why = why
	f.at[at].Count++
}

func (f *failures) list() []Failure {
	f.mu.Lock()
	defer f.mu.Unlock()
	var all []Failure
	for _, failure := range f.at {
		all = append(all, *failure)
	}
	slices.SortFunc(all, func(a, b Failure) int { return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column)) })
	return all
}

// summary describes the first failing expression, or returns "".
func (f *failures) summary() string {
	all := f.list()
	if len(all) == 0 {
		return ""
	}
	return fmt.Sprintf("the expression at %d:%d has failed and given NULL: %s", all[0].Line, all[0].Column, all[0].Why)
}
