package api

import (
	"cmp"
	"net/http"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/group"
)

// shareCounts is what the queue of a share group counts in one partition.
type shareCounts struct {
	InFlight int64 `json:"in_flight"`
	GivenUp  int64 `json:"given_up"`
	Dropped  int64 `json:"dropped"`
	Removed  int64 `json:"removed"`
}

func isShare(r broker.GroupReport) bool { return r.Kind == group.KindShare.String() }

func (c call) shareOffsets(name string) ([]broker.ShareOffset, error) {
	return broker.AwaitResult(c.Context(), func(done func([]broker.ShareOffset, error)) {
		c.Port.DescribeShareOffsets(c.Who, name, nil, c.Now().Add(lookupTimeout), done)
	})
}

// showShareGroup reports start offsets in place of committed offsets. Partitions are shared, so none names a member.
func (c call) showShareGroup(report broker.GroupReport) error {
	offsets, err := c.shareOffsets(report.Name)
	if err != nil {
		return err
	}
	g := shownGroup{GroupReport: report, Offsets: []shownOffset{}}
	for _, o := range offsets {
		shown := shownOffset{Topic: o.Topic, Partition: o.Partition, Committed: -1, End: -1, Lag: -1}
		if o.Err != nil {
			shown.Error = o.Err.Error()
		} else if o.Start >= 0 {
			shown.Committed, shown.End, shown.Lag = o.Start, o.End, o.Lag
			shown.shareCounts = &shareCounts{o.InFlight, o.GivenUp, o.Dropped, o.Removed}
			g.Lag += o.Lag
		}
		g.Offsets = append(g.Offsets, shown)
	}
	return c.JSON(http.StatusOK, g)
}

// startOffsets is committed for a share group.
func (c call) startOffsets(name string) (map[broker.PartitionName]broker.CommitOffset, error) {
	offsets, err := c.shareOffsets(name)
	starts := map[broker.PartitionName]broker.CommitOffset{}
	for _, o := range offsets {
		if err = cmp.Or(err, o.Err); o.Start >= 0 {
			starts[broker.PartitionName{Topic: o.Topic, Partition: o.Partition}] = broker.CommitOffset{Offset: o.Start}
		}
	}
	return starts, err
}

// setStartOffsets is commit for a share group.
func (c call) setStartOffsets(name string, moves []move) error {
	offsets := make([]broker.ShareOffset, len(moves))
	for i, m := range moves {
		offsets[i] = broker.ShareOffset{Topic: m.Topic, Partition: m.Partition, Start: m.To}
	}
	errs, err := broker.AwaitResult(c.Context(), func(done func([]error, error)) {
		c.Port.AlterShareOffsets(c.Who, name, offsets, c.by(), done)
	})
	return cmp.Or(err, cmp.Or(errs...))
}
