package postgres

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// explanation is text with one row for each line, as PostgreSQL's EXPLAIN returns it.
type explanation []row.Row

func explanationRows(r statements.Result) []row.Row {
	var e explanation
	for _, s := range r.Sources {
		e.add("", sourceType(s)+" "+s.Name)
		for _, c := range columnRows(r) {
			e.add("  ", strings.TrimSpace(c[0].Text+" "+c[1].Text+" "+c[2].Text))
		}
		if s.Topic != "" {
			e.add("Topic: ", fmt.Sprintf("%s, %d partitions, %d offsets, %.1f a second", s.Topic, s.Partitions, s.Records, s.RecordsPerSecond))
			e.add("Formats: ", s.KeyFormat+" keys, "+s.ValueFormat+" values")
		}
		e.add("Time column: ", s.Timestamp)
		e.add("Statement: ", s.Statement)
	}
	for _, q := range r.Queries {
		e.addQuery(q)
	}
	return e
}

// add adds nothing for an empty text.
func (e *explanation) add(label, text string) {
	for line := range strings.Lines(text) {
		*e = append(*e, rowOf(label+strings.TrimRight(line, "\r\n")))
		label = strings.Repeat(" ", len(label))
	}
}

func (e *explanation) addQuery(q statements.QueryReport) {
	if q.State != "" {
		e.add("Query "+q.ID+": ", strings.Join(append([]string{q.State}, reasons(q)...), "; "))
		e.add("Offsets: ", fmt.Sprintf("%d of lag", q.LagRecords))
		e.add("Records: ", fmt.Sprintf("%d late, %d skipped, %d unmatched, %d misplaced",
			q.Late, q.Skipped, q.Unmatched, q.Misplaced))
		e.add("Dead letters: ", q.DeadLetters)
	}
	e.add("", cmp.Or(q.Relational, q.Plan))
	for _, store := range q.Stores {
		e.add("State: ", store)
	}
	for _, w := range q.Watermarks {
		at := choose(w.TimeMs == 0, "none yet", time.UnixMilli(w.TimeMs).UTC().Format(time.RFC3339Nano))
		e.add("Watermark of "+w.Task+": ", at+choose(w.HeldBy == "", "", ", held by "+w.HeldBy))
	}
	for _, f := range q.Failures {
		e.add("Failed: ", fmt.Sprintf("%d times at %d:%d: %s", f.Count, f.Line, f.Column, f.Why))
	}
}
