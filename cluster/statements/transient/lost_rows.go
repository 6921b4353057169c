package transient

import (
	"cmp"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// coverSearchTime is how long a push query may wait at its start for a truncation that covers a table's lost records.
const coverSearchTime = 2 * time.Second

// noteLostRows warns of each table that a push query reads from its start, if deleted rows may have returned in it, or if it is captured
// and retention or a trim has deleted records there.
func (s *session) noteLostRows(g *plan.Graph) error {
	note := func(warning string, err error) error {
		if warning != "" {
			s.header.Notes = append(slices.Clip(s.header.Notes), "warning: "+warning)
			return cmp.Or(err, s.reject(warning))
		}
		return err
	}
	for _, in := range s.Sources {
		readsAll := func(n *plan.Node) bool {
			return n.Kind == "source" && n.Topic == in.Topic && n.Start != plan.StartLatest
		}
		if !in.Table || !slices.ContainsFunc(g.Nodes, readsAll) {
			continue
		}
		topics := scan.Scanner{
			Port: s.Port, Who: s.Who, Topics: s.watch.topics, Formats: s.Formats, SnapshotCommand: s.SnapshotCommand, Indexes: s.Indexes,
		}
		if err := note(topics.ReturnedRows(s.ctx, in)); err != nil {
			return err
		}
		if in.ValueFormat != source.DebeziumFormat {
			continue
		}
		if err := note(topics.LostRows(s.ctx, in, coverSearchTime)); err != nil {
			return err
		}
	}
	return nil
}
