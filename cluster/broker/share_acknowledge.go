package broker

import (
	"cmp"
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
)

// ShareAcknowledge implements Shares.
func (b *Broker) ShareAcknowledge(a ShareAcknowledge, done func(ShareAcknowledged)) {
	g, err := b.shareGroup(a.Group)
	if err != nil {
		done(ShareAcknowledged{Err: err})
		return
	}
	holder, mayRenew := a.holder(), b.Table().GroupConfig(a.Group).Share.Renew
	locks := make([]time.Duration, len(a.Partitions))
	concurrently(len(a.Partitions), func(i int, done func(error)) {
		p := a.Partitions[i]
		var refused error
		if !mayRenew && slices.ContainsFunc(p.Ranges, func(r queue.Acknowledgement) bool { return r.Outcome == queue.Working }) {
			p.Ranges, refused = nil, fault.New(fault.InvalidRecordState, "members of share group %.300q may not renew locks", a.Group).
				WithHint("set %s=true on the group", config.KeyShareRenew)
		}
		request := stream.Acknowledge{Group: g, Holder: holder, Ranges: p.Ranges, Release: a.Release}
		askStream(b, At{TopicID: p.Topic, Partition: p.Partition}, request, func(r stream.Acknowledged, err error) {
			locks[i] = r.LockDuration
			done(cmp.Or(err, refused))
		})
	}, func(errs []error) {
		done(ShareAcknowledged{Errs: errs, LockDuration: cmp.Or(cmp.Or(locks...), g.Settings.LockDuration)})
	})
}
