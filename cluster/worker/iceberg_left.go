package worker

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/cluster/internal/lake"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/topology/connect"
)

// warnOfLeftTables is for an iceberg-sink none of whose topics exists. No task opens the plugin then, which otherwise warns of the tables
// that it no longer writes. Every status calls it, so it reads only settings that need no prepare.
func (w *Worker) warnOfLeftTables(metadata *placement.Table, d *defined, s *report.Status) {
	plugin, linked := w.plugin(d.Plugin)
	if d.Plugin != iceberg.SinkName || !linked {
		return
	}
	sink := &setup{name: d.name, plugin: plugin, config: d.Config, owner: d.owner}
	if sink.readTopics(); len(sink.problems) > 0 || len(w.tasksByTopic(sink, 1)) > 0 {
		return
	}
	var left []iceberg.LeftTable
	dismissed := sink.config.List(iceberg.KeyDismissed)
	for _, e := range lake.Entries(metadata, d.name) {
		t := iceberg.LeftTable{Name: e.Name, UUID: e.UUID, NewestMs: e.NewestMs, Why: iceberg.WhyUnread(e.Topics)}
		if !e.Removing && !e.Unreadable && !t.IsAccepted(dismissed) {
			left = append(left, t)
		}
	}
	warnings := iceberg.LeftWarnings(d.name, left)
	s.Warnings, s.Degraded.Warnings = append(s.Warnings, warnings...), s.Degraded.Warnings+int64(len(warnings))
}

// deletedInputsID accepts all deletions, since some users delete a topic each day.
var deletedInputsID = iceberg.WarningID("deleted topics")

// warnsOfDeletedInputs holds for an iceberg-sink, whose tables must have every record. Nobody knows where a deleted topic has ended.
func (d *defined) warnsOfDeletedInputs() bool {
	return d.Plugin == iceberg.SinkName && !slices.Contains(connect.Config(d.Config).List(iceberg.KeyDismissed), deletedInputsID)
}

func (w *Worker) warnOfDeletedInputs(metadata *placement.Table, d *defined, s *report.Status) {
	if !d.warnsOfDeletedInputs() {
		return
	}
	deleted := slices.DeleteFunc(slices.Collect(maps.Keys(d.Inputs)), func(name string) bool { return metadata.Topics[name] != nil })
	if deleted = w.subscribed(d, deleted); len(deleted) > 0 {
		s.Degraded.Warnings++
		s.Warnings = append(s.Warnings, fmt.Sprintf("topic %.300s was deleted, so the tables lack any records that the sink had not read by "+
			"then: send those again if you have them. Then leave the topic out of topics or topics.regex, or, to accept this and all later "+
			"deletions, add %s to %s", strings.Join(deleted, ", "), deletedInputsID, iceberg.KeyDismissed))
	}
}
