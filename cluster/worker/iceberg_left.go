package worker

import (
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/cluster/internal/lake"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/partition/placement"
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
