package broker

import (
	"time"

	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// unrecordedGaps is how many restores and starts with accepted loss a lost log may have had that the metadata does not show.
const unrecordedGaps = 100

// TermBeforeRecovery returns the term from which a partition that continues with a survivor must count its gap. Unlike its replicas, the
// recorded losses still show an earlier recovery after a move.
func TermBeforeRecovery(t *placement.Table, tp record.TopicPartition, s meta.Survivor, now time.Time) uint64 {
	_, p, _ := t.Partition(tp)
	for _, l := range meta.LossesOf(t, tp.Topic) {
		if l.Partition == tp.Partition || l.Partition == meta.AllPartitions {
			s.Term = max(s.Term, l.Term)
		}
	}
	if s.Replica == 0 {
		s.Term = lostTerm(p, record.Epoch(s.Term))
	}
	return s.NewestTerm(p, now)
}

// lostTerm returns a term that a partition without any log has not reached, given the last epoch that was heard of, or 0. Tiered storage
// would take objects of a later term for those of another copy of the cluster.
func lostTerm(p placement.Partition, heard record.Epoch) uint64 {
	term := uint64(max(heard, 0))
	for _, r := range p.All() {
		term = max(term, r.RecoveredIn)
	}
	return term + unrecordedGaps*meta.TermGap
}
