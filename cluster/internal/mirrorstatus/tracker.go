package mirrorstatus

import (
	"math"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/mirror"
)

const (
	// trendTime is how often a Tracker keeps the lags. A gain covers one to two such intervals.
	trendTime = 10 * time.Second
	// minTrendTime is the shortest interval that says anything about a gain.
	minTrendTime = 2 * time.Second
)

// Report is the progress of one task. It is immutable, and its JSON travels between nodes.
type Report struct {
	mirror.Progress
	// Gains has, by topic, the offsets per second by which the lag shrinks. That is less than the rate of a source that grows.
	Gains map[string]float64 `json:"gains,omitempty"`
}

// Lag returns the task's lag in records, or -1 unless all of it is known.
func (r *Report) Lag(now time.Time) (lag int64) {
	for _, t := range r.Topics {
		if t.State == mirror.StatePromoted || t.State == mirror.StateStopped {
			continue
		}
		if t.Checked.IsZero() || isStale(t, now) {
			return -1
		}
		lag += t.LagRecords
	}
	return lag
}

// Warnings returns the task's warning of topics that are not copied until a user acts: those that have stopped, and those that cannot
// even be created. It is for the views of connectors, which show no topics.
func (r *Report) Warnings(mirrorName string, exists func(topic string) bool) []string {
	var names []string
	for _, t := range r.Topics {
		if t.State == mirror.StateStopped || t.State == mirror.StateWaiting && !exists(t.Name) {
			names = append(names, t.Name)
		}
	}
	if names == nil {
		return nil
	}
	slices.Sort(names)
	return []string{named("topic", slices.Compact(names), 0) + notCopied(mirrorName)}
}

// TopicWarnings returns, by topic, one warning for its readers. Groups, ACLs, settings and other topics are no concern of theirs.
func (r *Report) TopicWarnings() map[string]string {
	all := map[string]string{}
	for _, t := range r.Topics {
		switch {
		case t.BeyondCut > 0:
			all[t.Name] = "the source has records of topic " + t.Name + " beyond the cut, which are not here"
		case t.State == mirror.StateStopped:
			all[t.Name] = "topic " + t.Name + " is stopped: " + withPronoun(t.Name, t.Reason)
		}
	}
	for topic, warning := range r.Doubts {
		if all[topic] == "" {
			all[topic] = warning
		}
	}
	return all
}

func notCopied(mirrorName string) string {
	return ": not copied; `millstream mirror status " + mirrorName + "` says why"
}

// Tracker follows the progress of one task attempt. The zero value is ready.
type Tracker struct {
	samples [2]sample // the older first
	copied  map[string]Copied
}

// Copied counts records and their bytes.
type Copied struct{ Records, Bytes int64 }

type sample struct {
	at   time.Time
	lags map[string]knownLag
}

// knownLag is the lag of those partitions of a topic whose end has been seen.
type knownLag struct {
	partitions int
	records    int64
}

// Observe takes the progress over. more is what has been copied since the last call; it does not fall when a topic goes.
func (k *Tracker) Observe(now time.Time, p mirror.Progress) (r *Report, more Copied) {
	lags, copied := map[string]knownLag{}, map[string]Copied{}
	for i := range p.Topics {
		t := &p.Topics[i]
		t.OffsetsPerSecond, t.BytesPerSecond = finite(t.OffsetsPerSecond), finite(t.BytesPerSecond)
		copied[t.Name] = Copied{copied[t.Name].Records + t.CopiedRecords, copied[t.Name].Bytes + t.CopiedBytes}
		if !t.Checked.IsZero() && t.State != mirror.StatePromoted {
			lags[t.Name] = knownLag{lags[t.Name].partitions + t.Partitions, lags[t.Name].records + t.LagRecords}
		}
	}
	for name, is := range copied {
		more.Records += max(0, is.Records-k.copied[name].Records)
		more.Bytes += max(0, is.Bytes-k.copied[name].Bytes)
	}
	k.copied = copied
	r = &Report{Progress: p, Gains: k.gains(now, lags)}
	if now.Sub(k.samples[1].at) >= trendTime || len(k.samples[1].lags) == 0 {
		k.samples = [2]sample{k.samples[1], {now, lags}}
	}
	return r, more
}

// gains compares a lag only with one of the same partitions: one that joins adds lag although the source has not grown.
func (k *Tracker) gains(now time.Time, lags map[string]knownLag) map[string]float64 {
	gains := map[string]float64{}
	for name, is := range lags {
		for _, s := range k.samples {
			was, took := s.lags[name], now.Sub(s.at)
			if was.partitions == is.partitions && took >= minTrendTime && is.records > 0 {
				gains[name] = float64(was.records-is.records) / took.Seconds()
				break
			}
		}
	}
	return gains
}

// finite keeps a rate that JSON cannot encode from hiding the reports of a whole node.
func finite(rate float64) float64 {
	if math.IsNaN(rate) || math.IsInf(rate, 0) {
		return 0
	}
	return max(0, rate)
}
