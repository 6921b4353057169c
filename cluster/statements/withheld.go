package statements

// An open transaction hides the records that follow it in a partition; see package atomicwrite. A query that ends waits for a short one
// if that hides a write, and warns of any other. Continuous queries lag anyway, so their readers and their status are told only of a
// lasting transaction, in any topic upstream.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/statements/internal/atomicwrite"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql"
)

// withheldCheckTime bounds the checks of all topics upstream for one statement. Those that remain get a warning.
const withheldCheckTime = 3 * time.Second

// withheld implements scan.Withheld.
func (e *Engine) withheld(ctx context.Context, topic broker.Topic, ends, highWatermarks []record.Offset) (moved bool, warning string) {
	moved, err := e.writer.AwaitWrites(ctx, topic, ends, highWatermarks)
	if err != nil {
		warning = withheldWarning("topic "+topic.Name, err)
	}
	return moved, warning
}

// withheldUpstream warns of committed rows that a push query, or the queries that write the sources, cannot have read yet.
func (r readPolicy) withheldUpstream(ctx context.Context, l *lineage) (notes []string) {
	var warnings []string
	by := time.Now().Add(withheldCheckTime)
	if r.printed != "" {
		warnings = r.withheldInputs(ctx, by, r.engine, l, []string{r.printed}, "")
	}
	for _, s := range r.sources {
		topics, fed := l.topicsFeeding([]sql.Source{s}), called(s)
		if declared := l.sources[s.Topic]; declared != nil && declared.materialized() {
			fed = declared.called()
		}
		if r.push { // otherwise its scan checks the topic itself
			warnings = append(warnings, r.withheldInputs(ctx, by, r.engine, l, topics[:1], "")...)
		}
		warnings = append(warnings, r.withheldInputs(ctx, by, r.engine, l, topics[1:], fed)...)
	}
	for _, warning := range warnings {
		notes = withNew(notes, warningPrefix+warning)
	}
	return notes
}

// withheldInputs returns the warnings about topics that continuous queries read. fed names what they feed, or is "" for the reader's own.
func (a requester) withheldInputs(ctx context.Context, by time.Time, e *Engine, l *lineage, topics []string, fed string,
) (warnings []string) {
	for _, name := range topics {
		if in := l.sources[name]; in != nil && in.materialized() || !e.hasTransactions() { // only its own query writes a view
			continue
		}
		topic, err := e.ports.Port.Topic(engineCaller, broker.TopicRef{Name: name})
		if err != nil { // the query reports that
			continue
		}
		limited, cancel := context.WithDeadline(ctx, by)
		err = e.writer.CheckInput(limited, topic)
		if cancel(); err == nil || ctx.Err() != nil {
			continue
		}
		input := "topic " + name
		if fed != "" {
			input += ", which feeds " + fed + ","
		}
		if fed != "" && !a.may(access.Describe, topicNamed(name)) {
			if input = "an input of " + fed; !errors.Is(err, atomicwrite.ErrWithheld) {
				err = errors.New("the check has failed") // its text may name the topic
			}
		}
		warnings = withNew(warnings, withheldWarning(input, err))
	}
	return warnings
}

// withheldWarning says "may", because the hidden rows need not be among those that a query asks for.
func withheldWarning(input string, err error) string {
	if errors.Is(err, atomicwrite.ErrWithheld) {
		return fmt.Sprintf("the result may lack rows that were written to %s after a transaction that is still open; they appear when "+
			"that has ended, and millstream txn ls shows it", input)
	}
	return fmt.Sprintf("the result may lack rows of %s if an open transaction hides them, which could not be checked (%v); FLUSH waits "+
		"for such rows, and millstream txn ls shows the transactions", input, err)
}

// withNew appends the notes that are not there yet.
func withNew(notes []string, more ...string) []string {
	for _, note := range more {
		if !slices.Contains(notes, note) {
			notes = append(notes, note)
		}
	}
	return notes
}
