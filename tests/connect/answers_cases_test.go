//go:build integration

package connect

import (
	"fmt"
	"testing"
)

// knownAnswers were silently wrong in 0.3.0. The states of a connector are in reader_status_test.go.
var knownAnswers = []struct {
	name, column, rows string // of a table with that name and the key id
	query              string
	warns              bool // at CREATE
}{
	{"padded", "code char(4)", "(1, 'ab'), (2, 'abc')", "SELECT id FROM padded WHERE code = 'ab'", false},
	{"labels", "m mood", "(1, 'ok'), (2, 'so, so'), (3, 'bad')", "SELECT id FROM labels WHERE m > 'ok'", false},
	{"spans", "span interval", "(1, '8 seconds'), (2, '1 hour')", "SELECT id FROM spans WHERE span > '20 seconds'", false},
	{"caseless", "login citext", "(1, 'Root')", "SELECT id FROM caseless WHERE login = 'rooT'", false},
	{"collated", `word text COLLATE "en-US-x-icu"`, "(1, 'ant'), (2, 'Bee')", "SELECT max(word) FROM collated", true},
	{"composite", "p pair", "(1, '(,)')", "SELECT id FROM composite WHERE p IS NULL", true},
	{"midnight", "at timestamptz", "(1, '2025-12-31 08:00Z'), (2, '2026-01-01 00:00Z')",
		"SELECT id FROM midnight WHERE at BETWEEN '2025-01-01' AND '2025-12-31 23:59:59.999999Z'", false},
	{"zoneless", "at timestamp", "(1, '2025-06-30 20:00')", "SELECT at AT TIME ZONE 'UTC' AT TIME ZONE 'Asia/Tokyo' FROM zoneless", false},
	{"clock", "ends timestamptz", "(1, '2100-01-01')", "SELECT id, ends < now() AS expired FROM clock", true},
}

func (p viewsPipeline) answersExactly(ours, theirs string) {
	p.t.Helper()
	if got, why := (expectation{rows: p.from.Rows(p.t, theirs), postgres: p.postgres}).judge(p.ask(ours)); got != exactAnswer {
		p.t.Errorf("%s: %s: %s", ours, got, why)
	}
}

// Goal: known wrong answers stay right, or warned of. Method: each as a SELECT and as a view. Then one name in two schemas, and deletes
// that reach other partitions than their rows.
func TestAnswersOfKnownCases(t *testing.T) {
	setup := comparedTypesSetup + `CREATE SCHEMA north; CREATE TABLE north.items (id int PRIMARY KEY);
		INSERT INTO north.items SELECT generate_series(1, 80);`
	for _, c := range knownAnswers {
		setup += fmt.Sprintf("CREATE TABLE %s (id int PRIMARY KEY, %s); INSERT INTO %[1]s VALUES %[3]s;", c.name, c.column, c.rows)
	}
	p := newViewsPipeline(t, postgres, setup, "topic.creation.default.partitions=1")
	succeed(t, p.flush())
	for _, c := range knownAnswers {
		r := p.ask("CREATE MATERIALIZED VIEW of_" + c.name + " AS " + c.query)
		if r.err != nil || c.warns != (len(r.problems)+len(r.typeWarnings) > 0) {
			t.Errorf("creating the view of %s: %+v", c.name, r)
		}
	}
	p.run("CREATE MATERIALIZED VIEW early AS SELECT sum(id) FROM items")
	succeed(t, p.flush())
	for _, c := range knownAnswers {
		if !c.warns {
			p.answersExactly(c.query, c.query)
			p.answersExactly("SELECT * FROM of_"+c.name, c.query)
		}
	}
	p.growTopic(p.source["topic.prefix"]+".north.items", 4)
	p.node.Kill()
	p.start()
	p.from.Exec(t, "DELETE FROM north.items WHERE id > 30; CREATE TABLE items (id int PRIMARY KEY); INSERT INTO items VALUES (7)")
	succeed(t, p.flush())
	const north = "SELECT sum(id) FROM north.items"
	p.answersExactly("SELECT * FROM public.items", "SELECT * FROM public.items")
	p.run("CREATE MATERIALIZED VIEW late AS " + north)
	succeed(t, p.flush())
	for _, query := range []string{north, "SELECT * FROM early", "SELECT * FROM late"} {
		p.answersExactly(query, north)
	}
}
