package site

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

// Replaces reports whether the topic has been recreated since it had an ID. Without IDs that cannot be told.
func (t Topic) Replaces(id record.TopicID) bool { return !id.IsZero() && !t.ID.IsZero() && t.ID != id }

// Offsets is ListOffsets, but does not ask for partitions that the listing lacks or that have no leader: the client would retry those
// for seconds.
func (l Listing) Offsets(ctx context.Context, source *kgo.Client, parts []mirror.Partition) []Offsets {
	all := make([]Offsets, len(parts))
	var asked []mirror.Partition
	for i, p := range parts {
		switch t := l.Topics[p.Topic]; {
		case int(p.Number) >= len(t.Partitions):
			all[i].Err = cmp.Or[error](t.Err, kerr.UnknownTopicOrPartition)
		case t.Partitions[p.Number].Leader == NoLeader:
			all[i].Err = kerr.LeaderNotAvailable
		default:
			asked = append(asked, p)
		}
	}
	found := ListOffsets(ctx, source, asked)
	for i := range all {
		if all[i].Err == nil {
			all[i], found = found[0], found[1:]
		}
	}
	return all
}
