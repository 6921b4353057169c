package statements

// The place of NULL in an order and the collation of literals belong to no column, but to the database that a statement's rows come from.

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
)

// declaration returns nil for a source that is not in the catalog.
func (d doubter) declaration(input sql.Source) *source {
	if s := d.draft.sources[fold(input.Name)]; s != nil && s.Topic == input.Topic {
		return s
	}
	return nil
}

func (d doubter) writers(s *source) []*query {
	return d.draft.live(func(q *query) bool { return !q.Beside && q.writes(s.Name) })
}

// roots lists the sources that no query creates, among s and all that flows into it.
func (d doubter) roots(s *source) (roots []*source) {
	for all, i := []*source{s}, 0; i < len(all); i++ {
		if d.draft.producerOf(all[i].Name) == nil {
			roots = append(roots, all[i])
		}
		for _, q := range d.writers(all[i]) {
			for _, name := range q.Reads {
				if input := d.draft.sources[fold(name)]; input != nil && !slices.Contains(all, input) {
					all = append(all, input)
				}
			}
		}
	}
	return roots
}

// databases implements bind.Env.Databases.
func (d doubter) databases(input sql.Source) (all rel.Databases) {
	s := d.declaration(input)
	if s == nil {
		return (&source{Source: input, MySQL: isCaptured(input) && d.isOfMySQL(input.Topic)}).database()
	}
	if cached, ok := d.origins.Load(s); ok {
		return cached.(rel.Databases)
	}
	for _, root := range d.roots(s) {
		all |= root.database()
	}
	d.origins.Store(s, all)
	return all
}

func (s *source) database() rel.Databases {
	switch {
	case s.Terminated.From != 0:
		return s.Terminated.From
	case s.MySQL:
		return rel.MySQL
	case isCaptured(s.Source):
		return rel.OtherDatabase
	}
	return rel.NoDatabase
}

// producers implements rel.Producers. A query of the planner of 0.2.0 has no plan, and reads no captured table.
func (d doubter) producers(input sql.Source) (all []*rel.Plan, _ rel.Samples) {
	s := d.declaration(input)
	if s == nil {
		return nil, nil
	}
	if cached, ok := d.plans.Load(s); ok {
		return cached.([]*rel.Plan), s.Terminated.Samples
	}
	for _, q := range d.writers(s) {
		if stored, err := q.inflated(); err == nil {
			all = append(all, stored.Plan)
		}
	}
	d.plans.Store(s, all)
	return all, s.Terminated.Samples
}

func (d doubter) comparesLiterals(p *rel.Plan, scope expr.Scope) (bool, error) {
	return rel.ComparesLiterals(p, scope, rel.DatabasesOf(p.Root, d.databases), d.producers)
}

// unwarnedOrder is unwarnedDoubt for NULLs and literals.
func (d doubter) unwarnedOrder(q *query) string {
	from := d.databases(q.Sink)
	if q.Times != expr.RoundedMillis || !from.Captured() {
		return ""
	}
	stored, err := q.inflated()
	if err != nil { // see producers
		return ""
	}
	if from == rel.MySQL && rel.SortsNullsAsGreatest(stored.Plan) {
		return "a comparison that release 0.3.0 planned with NULL as the greatest value, unlike MySQL; DROP the view, and create it again"
	}
	if found, err := d.comparesLiterals(stored.Plan, d.bindEnv().Scope); found || err != nil {
		return "a comparison of literals that release 0.3.0 planned by their bytes; DROP the view, and create it again"
	}
	return ""
}
