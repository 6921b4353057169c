package group

import (
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Within names the open transaction that offset commits belong to: they take effect when it commits. The log accepts its first
// batch only once the coordinator of ID has this partition in the transaction; with Enlist the coordinator is asked to add it.
// ClientID is that of the committing client.
type Within struct {
	ID       string
	Producer record.ProducerID
	Epoch    record.ProducerEpoch
	Enlist   bool
	ClientID string
	Deadline time.Time // the sender's deadline; zero: the default for appends
}

func (w *Within) check() error {
	if w != nil && (w.ID == "" || w.Producer < 0 || w.Epoch < 0) {
		return fault.New(fault.InvalidRequest, "offsets in a transaction of id %q, producer %d, epoch %d", w.ID, w.Producer, w.Epoch).
			WithHint("name the transactional id, and the producer and epoch that were given for it")
	}
	return nil
}

// commitWithin appends the offset commits of a transaction. The log holds such a batch until it has queried the transaction's
// coordinator, and later appends overtake it. If a new generation overtook it, its members may already have fetched their offsets
// and found none unstable. So the sender is validated again at the end: it is rejected then, and aborts.
func (g *Coordinator) commitWithin(in CommitOffsets, frame []byte, atMs int64) {
	token := g.append(frame, func(err error) {
		if err == nil || fault.CodeOf(err) == fault.RequestTimedOut { // the offsets are in the log, or may be
			g.keep(in, atMs)
		}
		if err == nil && in.Generation >= 0 {
			if err := g.mayCommit(in); err != nil {
				g.refuse(in.Req, err)
				return
			}
		}
		g.committed(in.Req, err)
	})
	g.transacts[token] = true
	g.eff.Appends[len(g.eff.Appends)-1].Within = in.Within
}
