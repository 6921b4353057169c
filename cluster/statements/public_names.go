package statements

// In release 0.3.0, public.sales meant the same as sales. It still does for a table of MySQL, which has no schema public to confuse it
// with, and in a stored statement that was bound in that way.

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/topology/sql/debezium"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// publicNames returns the bind.Env.Public of a stored statement. If it reads eu.sales as sales, and no public.sales, then that is what a
// public.sales in its text has meant.
func (b *binder) publicNames(in *catalog, reads []string) (names []string) {
	var taken []string
	for _, name := range reads {
		if s := in.sources[fold(name)]; s != nil && isCaptured(s.Source) {
			if t := b.originOf(s); t.Schema == publicSchema {
				taken = append(taken, fold(t.Name))
			} else if s.Inferred {
				names = append(names, s.Name)
			}
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(taken, fold(name)) })
}

// repeatedPublicNames is publicNames for a statement that repeats a stored one: in a rebuild, a script or a headless file.
func (b *binder) repeatedPublicNames(st syntax.Statement) []string {
	stored := cmp.Or(b.before, b.draft)
	if v, ok := st.(*syntax.CreateView); ok {
		if was := stored.source(v.Name); was != nil && was.View != nil {
			if q, err := was.query(); err == nil && q.Text == v.Query.Text {
				return b.publicNames(stored, was.View.Reads)
			}
		}
	}
	for _, q := range stored.queries {
		if q.Statement == st.Span().Text {
			return b.publicNames(stored, q.Reads)
		}
	}
	return nil
}

// isOnlyMySQLTable reports whether s, which may be nil, declares a table of MySQL without a namesake. It asks no database.
func (b *binder) isOnlyMySQLTable(s *source, n syntax.Name) bool {
	return s != nil && s.MySQL &&
		!slices.ContainsFunc(b.namesakes(tableUse{name: n, source: s}), func(t capturestate.Table) bool { return t.Topic != s.Topic })
}

// isOfMySQL asks a topic's connector, or else looks for the file of a binary log in its newest event.
func (b *binder) isOfMySQL(topic string) bool {
	for _, t := range b.sampler.captured.tables {
		if t.Topic == topic {
			return t.MySQL
		}
	}
	f, ok := b.formats[sqlsource.DebeziumFormat].(*debezium.Format)
	if !ok || !b.may(access.Read, topicNamed(topic)) {
		return false
	}
	records, _ := b.sampler.newest(topic, fitTime) // any partition can tell
	return len(records) > 0 && f.LogPosition(topic, records[len(records)-1].Value)[0] > 0
}
