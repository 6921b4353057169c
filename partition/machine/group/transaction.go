package group

import (
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Within names the open transaction that positions belong to: they count when it commits. The log takes its first batch only
// once the coordinator of ID knows of this partition; with Enlist that is asked to note it. ClientID is of who commits.
type Within struct {
	ID       string
	Producer record.ProducerID
	Epoch    record.ProducerEpoch
	Enlist   bool
	ClientID string
	Deadline time.Time // until when its sender waits; zero: as long as for any append
}

func (w *Within) check() error {
	if w != nil && (w.ID == "" || w.Producer < 0 || w.Epoch < 0) {
		return fault.New(fault.InvalidRequest, "positions in a transaction of id %q, producer %d, epoch %d", w.ID, w.Producer, w.Epoch).
			WithHint("name the transactional id, and the producer and epoch that were given for it")
	}
	return nil
}

// commitWithin appends positions of a transaction. The log holds such a batch back until it has asked the transaction's
// coordinator, and later appends pass it. If a new generation did, its members may have read their positions already, and
// found none unstable. So the sender is checked again at the end: it is refused then, and aborts.
func (g *Coordinator) commitWithin(in CommitOffsets, frame []byte, atMs int64) {
	token := g.append(frame, func(err error) {
		if err == nil || fault.CodeOf(err) == fault.RequestTimedOut { // they are in the log, or may be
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
