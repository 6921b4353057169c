package runner

import (
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology/connect"
)

// A power cut can take records that a sink has written to its target, but not committed. If the sink has committed 100 and written 150,
// and the log is cut at 120, the committed offset shows no loss, and the target would skip 30 new records. So the sink first commits that
// it has fetched up to 150. The next attempt finds that its leader epoch ends before that, which no crash or election can cause.
//
// Invariant: a connect.Bookkeeper gets no record that a power cut can take until a committed lineage covers its offset and leader epoch.

// fetchedInterval is the least time between those commits while a sink keeps up with its topics.
const fetchedInterval = 10 * time.Millisecond

// commitFetched must precede the delivery of results. It commits at most once.
func (k *sink) commitFetched(results []fetchResult) error {
	if _, books := k.plugin.(connect.Bookkeeper); !books {
		return nil
	}
	due, lags := false, false
	for _, h := range results {
		if len(h.batches) > 0 && h.to > h.part.fetched && k.acknowledgesEarly(h.part) {
			h.part.fetched, due = h.to, true
		}
		due, h.part.newEpoch = due || h.part.newEpoch, false
		lags = lags || h.to < h.stable
	}
	if !due {
		return nil
	}
	return k.commitPaced(lags)
}

// commitPaced keeps fetchedInterval, unless the sink lags.
func (k *sink) commitPaced(lags bool) error {
	if wait := fetchedInterval - time.Since(k.fetchedAt); wait > 0 && !lags {
		_ = backoff.Sleep(k.attemptCtx, wait) // a task that is ending only commits sooner
	}
	k.fetchedAt = time.Now()
	return k.commit(k.calls, false)
}

// acknowledgesEarly reports whether flush.policy=interval is in effect for a partition, or was when the sink opened.
func (k *sink) acknowledgesEarly(p *part) bool {
	now, ok := k.Port.Table().TopicByID(p.topic.ID)
	return p.topic.Config.FlushMs > 0 && len(p.topic.Partitions[p.number].Replicas) == 1 ||
		ok && now.Config.FlushMs > 0 && len(now.Partitions[p.number].Replicas) == 1
}
