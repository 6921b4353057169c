package worker

import (
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
)

// lossWarnings names the topics of a webhook that have unacknowledged losses. A webhook has no offsets that would show them.
func lossWarnings(table *placement.Table, topics []string) (warnings []string) {
	for _, name := range topics {
		t, ok := table.Topic(name)
		if ok && slices.ContainsFunc(meta.LossesOf(table, t.ID), func(l meta.Loss) bool { return !l.Acknowledged }) {
			warnings = append(warnings, fmt.Sprintf("topic %s may have lost accepted requests: have the senders repeat them, then "+
				"acknowledge the loss with `millstream cluster losses`", name))
		}
	}
	return warnings
}
