package broker

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// LostMarkers is part of the meta.Loss.Detail of every log that continues with some of its records. What is lost cannot be read, so
// nobody knows whether it had a marker.
const LostMarkers = "if a tombstone or transaction marker is lost, earlier deleted or aborted records may be visible, " +
	"and committed ones hidden"

// lossOf describes what a partition gives up by continuing with a survivor. It has no ranges if no record can be lost.
func lossOf(p placement.Partition, leader record.MemberID, logs []ExaminedLog, r Recovered, s meta.Survivor) meta.Loss {
	l := meta.Loss{Cause: meta.LostByTopicRecover, Term: s.Term + meta.TermGap}
	var details []string
	if at := slices.IndexFunc(logs, func(l ExaminedLog) bool { return l.Replica == s.Replica }); at >= 0 {
		l.Ranges, details = slices.Clone(logs[at].Lost), []string{LostMarkers}
	}
	if r.Empty || len(r.Unread) > 0 && leader != s.Member {
		l.Ranges = append(l.Ranges, meta.LostRange{From: r.End, To: meta.OpenEnd})
	}
	for _, node := range r.Unread {
		details = append(details, fmt.Sprintf("node %d may have the records", node))
	}
	for _, replica := range p.All() {
		if replica.ID != s.Replica {
			l.Dropped = append(l.Dropped, replica.ID)
		}
	}
	l.Detail = strings.Join(details, "; ")
	return l
}

// recordLoss records a loss, unless it is empty. During an upgrade this node keeps it: a recovery cannot wait for the finish.
func (b *Broker) recordLoss(l meta.Loss, deadline time.Time, done func(error)) {
	t := b.Table()
	changes := meta.AddLosses(t, []meta.Loss{l})
	if len(l.Ranges) == 0 || len(changes) == 0 {
		done(nil)
		return
	}
	if meta.KnowLosses(t) != nil && b.c.KeepLoss != nil {
		b.c.KeepLoss(l, done)
		return
	}
	b.changeDefinitions(changes, deadline, func(err error) {
		if fault.CodeOf(err) == fault.ConditionFailed && b.c.Now().Before(deadline) {
			b.recordLoss(l, deadline, done)
			return
		}
		done(err)
	})
}
