package worker

import (
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
)

// lossWarnings names the topics of a webhook that have unacknowledged losses. A webhook has no offsets that would show them.
// Transforms may route to any topic; its name is left out, since the reader of the status may not be allowed to see it.
func lossWarnings(table *placement.Table, topics []string, transforms bool) (warnings []string) {
	for _, name := range topics {
		t, ok := table.Topic(name)
		if ok && slices.ContainsFunc(meta.LossesOf(table, t.ID), func(l meta.Loss) bool { return !l.Acknowledged }) {
			warnings = append(warnings, fmt.Sprintf("topic %s may have lost accepted requests: have the senders repeat them, then "+
				"acknowledge the loss with `millstream cluster losses`", name))
		}
	}
	if transforms && warnings == nil && slices.ContainsFunc(meta.Losses(table), func(l meta.Loss) bool {
		t, ok := table.Topic(l.Name)
		return ok && !t.Internal && !l.Acknowledged
	}) {
		return []string{"`millstream cluster losses` lists a topic that may have lost records: if the transforms route to it, have the " +
			"senders repeat their requests; then acknowledge the loss"}
	}
	return warnings
}
