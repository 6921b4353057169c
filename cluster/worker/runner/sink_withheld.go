package runner

// An open transaction withholds all later records of its partition from a sink, also the committed ones of other producers. The rule is
// that of a mirror: a short transaction does not show, a lasting one counts as lag, and one that outlasts every timeout is a warning.

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

// hangingTime is the longest timeout that a transaction may have by default.
const lastingTime, hangingTime = 2 * time.Second, 15 * time.Minute

// withheld is what a partition's last fetch has shown of an open transaction. It is zero without one.
type withheld struct {
	stable, end record.Offset // the last stable offset and the high watermark
	since       time.Time     // the first fetch with that last stable offset
	age         time.Duration // at the last one
}

func (w *withheld) note(a broker.FetchedPartition, now func() time.Time) {
	switch {
	case a.LastStable >= a.HighWatermark:
		*w = withheld{}
	case w.since.IsZero() || w.stable != a.LastStable:
		*w = withheld{stable: a.LastStable, end: a.HighWatermark, since: now()}
	default:
		w.end, w.age = a.HighWatermark, now().Sub(w.since)
	}
}

// lag counts the offsets that are not done, with those behind a lasting transaction.
func (p *part) lag() int64 {
	end := p.end
	if p.withheld.age >= lastingTime {
		end = max(end, p.withheld.end)
	}
	return int64(max(0, end-p.done))
}

func (k *sink) withheldWarnings() (all []string) {
	for _, p := range k.parts {
		if w := p.withheld; w.age >= hangingTime {
			all = append(all, fmt.Sprintf("an open transaction has held %s/%d back at offset %d for over %v, so the target lacks all later "+
				"records, also committed ones. They are delivered when it has ended; `millstream txn ls` shows it",
				p.topic.Name, p.number, w.stable, w.age.Truncate(hangingTime)))
		}
	}
	return all
}
