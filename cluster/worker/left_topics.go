package worker

import (
	"context"
	"slices"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/statements"
)

// recordReset keeps the list of a connector's topics, which is deleted with its offsets. It may never write some of them again.
func (w *Worker) recordReset(ctx context.Context, d *defined) error {
	if !w.capturesChanges(d) {
		return nil
	}
	var stored captureConnector
	var topics []string
	w.readStoredTables(d, &stored) // offsets that cannot be read are a reason for a reset
	for _, t := range stored.Tables {
		topics = append(topics, t.Topics...)
	}
	topics = slices.DeleteFunc(topics, func(topic string) bool { return !w.mayWrite(d, topic) })
	return statements.RecordDeletion(ctx, w.sqlEngine(), d.name, topics)
}

func (w *Worker) leftTopics() map[string]string { return statements.RecordedDeletions(w.sqlEngine()) }

// withoutRecaptured removes the accepted former topics that have a table again.
func withoutRecaptured(tables []capturestate.Table) []capturestate.Table {
	accepted := func(t capturestate.Table) bool { return t.Name == "" && len(t.Warnings) == 0 }
	if !slices.ContainsFunc(tables, accepted) {
		return tables
	}
	captured := map[string]bool{}
	for _, t := range tables {
		captured[t.Topic] = captured[t.Topic] || t.Name != ""
	}
	return slices.DeleteFunc(tables, func(t capturestate.Table) bool { return accepted(t) && captured[t.Topic] })
}
