package health

import (
	"fmt"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/placement"
)

// uploads warns while tiered storage waits on a node, long before its disk is full.
func (j *checker) uploads(m *broker.Member, r placement.TieringReport) {
	if r.Problem == "" {
		return
	}
	backlog := ""
	if r.Waiting > 0 {
		backlog = fmt.Sprintf(" for %s (%.1fMiB not uploaded)", count(r.Waiting, "partition"), float64(r.LagBytes)/(1<<20))
	}
	j.say(Warning, "tiered storage", "check the object store and --object-store-url; records stay on the nodes until they are uploaded",
		"uploads or deletions wait on node %d%s: %s", m.ID, backlog, r.Problem)
}
