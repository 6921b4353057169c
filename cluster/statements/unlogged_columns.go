package statements

// PostgreSQL's log leaves out generated columns. A statement that names one fails, but * would just lack it.

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/bind"
)

// watchExpansion collects the captured tables of which a statement takes all columns.
func (r *resolver) watchExpansion(found bind.Relation, err error) (bind.Relation, error) {
	if s := found.Source; s != nil && isCaptured(*s) {
		found.Expanded = func() {
			if !slices.ContainsFunc(r.expanded, func(other sql.Source) bool { return other.Topic == s.Topic }) {
				r.expanded = append(r.expanded, *s)
			}
		}
	}
	return found, err
}

// unloggedColumns returns the warnings about such tables.
func (e *Engine) unloggedColumns(ctx context.Context, expanded []sql.Source) (notes []string) {
	for _, s := range expanded {
		for _, t := range e.captureStates(ctx, s.Topic)[s.Topic] {
			if len(t.Unlogged) > 0 {
				notes = append(notes, fmt.Sprintf("%s%s lacks generated or unpublished columns (%s); name the columns that you need, or add "+
					"those to the connector's column.exclude.list", warningPrefix, called(s), strings.Join(t.Unlogged, ", ")))
			}
		}
	}
	return notes
}

func (r *resolver) warnOfUnloggedColumns() {
	if r.rebuilds != nil || r.before != nil {
		return
	}
	for _, note := range r.engine.unloggedColumns(r.sampler.ctx, r.expanded) {
		r.remark("%s", note)
	}
}
