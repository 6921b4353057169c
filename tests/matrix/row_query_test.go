//go:build integration && linux

package matrix

import (
	"context"
	"fmt"
	"strings"
)

var _ = addRow(row{
	name: "query", title: "Persistent queries", group: queries,
	new: func(p *place) feature { return ksqlQuery{p} },
	reactions: []reaction{missedInput, inputRecreated, resetRefused, resultInDoubt, {
		to: at("incompatible-schema"), says: `decode error, dead-letter`, lasts: true, before: readersAreWarned, after: hasDeadLetter,
		effect: "The record becomes a dead letter, and readers are warned until you delete that topic.",
	}},
})

type ksqlQuery struct{ *place }

func (q ksqlQuery) create() error {
	return q.sql(`CREATE STREAM IF NOT EXISTS %[1]s (id BIGINT, bucket BIGINT, weight BIGINT);
		CREATE TABLE IF NOT EXISTS %[1]s_sums AS SELECT bucket, sum(weight) AS total FROM %[1]s GROUP BY bucket`, q.name)
}

func (q ksqlQuery) rebuild() error {
	q.giveUpLosses()
	return inOrder(func() error { return q.sql("DROP TABLE IF EXISTS %s_sums DELETE TOPIC", q.name) }, q.create)
}

func (q ksqlQuery) read(context.Context) (tally, error) { return q.selectSums(q.name + "_sums") }

func (q ksqlQuery) table() string       { return q.name + "_sums" }
func (q ksqlQuery) pause() error        { return q.admin.sql("PAUSE %s_sums", q.name) }
func (q ksqlQuery) resume() error       { return q.admin.sql("RESUME %s_sums", q.name) }
func (q ksqlQuery) resetOffsets() error { return q.resetGroupsOfQueries() }

// selectSums passes on the warnings that a reader gets.
func (p *place) selectSums(table string) (tally, error) {
	out, err := p.admin.run("", "sql", "--output", "json", "-e", "SELECT bucket, total FROM "+table)
	var warnings error
	if at := strings.Index(out.notes, "warning: "); at >= 0 {
		warnings = fmt.Errorf("%s", out.notes[at:])
	}
	p.tell("reader of "+table, warnings)
	t := tally{}
	for line := range strings.Lines(out.results) {
		t.addSumText([]byte(line))
	}
	return t, err
}

func (p *place) resetGroupsOfQueries() error {
	out, err := p.admin.run("", "group", "ls", "--output", "name")
	for _, group := range strings.Fields(out.results) {
		if err == nil && strings.HasPrefix(group, "sql-"+p.name) {
			err = p.admin.do("group", "reset", group, "--to-start", "--execute")
		}
	}
	return err
}
