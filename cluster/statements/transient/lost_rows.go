package transient

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// coverSearchTime is how long a push query may wait at its start for a truncation that covers a table's lost records.
const coverSearchTime = 2 * time.Second

// noteLostRows warns of each captured table that a push query reads from its start, if retention or a trim has deleted records there.
func (s *session) noteLostRows(g *plan.Graph) error {
	for _, in := range s.Sources {
		readsAll := func(n *plan.Node) bool {
			return n.Kind == "source" && n.Topic == in.Topic && n.Start != plan.StartLatest
		}
		if !in.Table || in.ValueFormat != source.DebeziumFormat || !slices.ContainsFunc(g.Nodes, readsAll) {
			continue
		}
		topics := scan.Scanner{Port: s.Port, Who: s.Who, Topics: s.watch.topics, Formats: s.Formats, SnapshotCommand: s.SnapshotCommand}
		warning, err := topics.LostRows(s.ctx, in, coverSearchTime)
		if err != nil {
			return err
		}
		if warning != "" {
			s.header.Notes = append(slices.Clip(s.header.Notes), "warning: "+warning)
		}
	}
	return nil
}
