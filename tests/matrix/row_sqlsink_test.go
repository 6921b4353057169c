//go:build integration && linux

package matrix

import "context"

var _ = addRow(row{
	name: "sqlsink", title: "SQL sinks", group: connectors,
	passesFields: true,
	isExternal:   true, redelivers: true,
	new:       func(p *place) feature { return sqlSink{connector{p}} },
	reactions: []reaction{missedInput, pausedByRestore, sinkContinues, sinkInputRecreated, sinkCannotOrder, becomesDeadLetter},
})

var becomesDeadLetter = reaction{
	to: at("incompatible-schema"), says: `"reason":"dead letter"`, lasts: true, after: hasDeadLetter,
	effect: "The record becomes a dead letter, and the sink is degraded for an hour.",
}

// sqlSink inserts into a table without a key, so that a repeated record shows.
type sqlSink struct{ connector }

func (s sqlSink) create() error {
	return s.createWith("sql-sink", map[string]string{"topics": s.name, "connection.url": s.target.URL()})
}

func (s sqlSink) read(context.Context) (tally, error) {
	return queryItems(s.target, "SELECT to_json(t) FROM %s t", s.name)
}
