package statements

// An open transaction hides the records that follow it in a partition; see package atomicwrite. A query that ends waits for a short one
// if that hides a write, and warns of any other. Continuous queries lag anyway, so their readers and their status are told only of a
// lasting transaction, in any topic upstream.

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/statements/internal/atomicwrite"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql"
)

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
	var inputs []string
	if r.printed != "" {
		inputs = append(inputs, r.printed)
	}
	feeding := make([][]string, len(r.sources))
	for i, s := range r.sources {
		feeding[i] = l.topicsFeeding([]sql.Source{s})
		if inputs = append(inputs, feeding[i][1:]...); r.push { // otherwise its scan checks the topic itself
			inputs = append(inputs, feeding[i][0])
		}
	}
	found := r.engine.checkInputs(ctx, l, inputs)
	warnings := r.withheldInputs(found, []string{r.printed}, "")
	for i, s := range r.sources {
		topics, fed := feeding[i], called(s)
		if declared := l.sources[s.Topic]; declared != nil && declared.materialized() {
			fed = declared.called()
		}
		if r.push {
			warnings = append(warnings, r.withheldInputs(found, topics[:1], "")...)
		}
		warnings = append(warnings, r.withheldInputs(found, topics[1:], fed)...)
	}
	for _, warning := range warnings {
		notes = withNew(notes, warningPrefix+warning)
	}
	return notes
}

// inputVerdicts has the errors of atomicwrite.Inputs.Check, by topic.
type inputVerdicts map[string]error

// checkInputs checks topics that continuous queries read, all at once. Names may be repeated.
func (e *Engine) checkInputs(ctx context.Context, l *lineage, names []string) inputVerdicts {
	if len(names) == 0 || !e.hasTransactions() {
		return nil
	}
	var topics []broker.Topic
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if in := l.sources[name]; in != nil && in.materialized() { // only its own query writes a view
			continue
		}
		if topic, err := e.ports.Port.Topic(engineCaller, broker.TopicRef{Name: name}); err == nil { // the query reports an error
			topics = append(topics, topic)
		}
	}
	found := inputVerdicts{}
	for i, err := range e.inputs.Check(ctx, topics...) {
		if err != nil && ctx.Err() == nil {
			found[topics[i].Name] = err
		}
	}
	return found
}

// checkUpstream is checkInputs for some topics, and for all that feed them.
func (e *Engine) checkUpstream(ctx context.Context, topics []string) inputVerdicts {
	l := e.lineage(nil)
	return e.checkInputs(ctx, l, upstream(topics, l.currentWriters))
}

// withheldInputs returns the warnings about some of the checked topics. fed names what they feed, or is "" for the reader's own.
func (a requester) withheldInputs(found inputVerdicts, topics []string, fed string) (warnings []string) {
	for _, name := range topics {
		err := found[name]
		if err == nil {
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
		return fmt.Sprintf("the result may lack rows that were written to %s after a transaction that is still open; millstream txn ls "+
			"shows it; try again when it has ended", input)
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
