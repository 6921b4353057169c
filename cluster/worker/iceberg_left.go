package worker

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/cluster/internal/lake"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/partition/placement"
)

// warnOfLeftTables is for an iceberg-sink none of whose topics exists. No task opens the plugin then, which otherwise warns of the tables
// that it no longer writes. The IDs are the plugin's, so that a table is accepted only once.
func (w *Worker) warnOfLeftTables(metadata *placement.Table, d *defined, s *report.Status) {
	plugin, linked := w.plugin(d.Plugin)
	if d.Plugin != iceberg.SinkName || !linked {
		return
	}
	sink := w.prepare(plugin, d.Config, w.formats)
	if sink.owner = d.owner; len(sink.problems) > 0 || len(w.tasksByTopic(sink, 1)) > 0 {
		return
	}
	for _, e := range lake.Entries(metadata, d.name) {
		id := fmt.Sprintf("%08x", crc32.ChecksumIEEE(fmt.Appendf(nil, "left %s%d", e.UUID, e.NewestMs)))
		if e.Removing || e.Unreadable || slices.Contains(sink.config.List("warnings.dismissed"), id) {
			continue
		}
		s.Degraded.Warnings++
		s.Warnings = append(s.Warnings, fmt.Sprintf("table %q is no longer written, because topic %.300s is deleted, or the sink no longer "+
			"reads it. Its readers get no new rows. Point the sink at it again, or move them and run `millstream connect stop %s`, "+
			"`millstream iceberg rm %s --yes` and `millstream connect resume %[3]s`; to keep it as it is, add %[5]s to warnings.dismissed",
			e.Name, strings.Join(e.Topics, ", "), d.name, capturestate.ShellWord(e.Name.String()), id))
	}
}
