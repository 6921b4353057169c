package sampler

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/observe/live"
	"github.com/millstream-io/millstream/proto/record"
)

// recordHistory samples once in each step, so that a page shows history when it is opened.
func (l *Sampler) recordHistory(ctx context.Context) {
	const step = live.StepMs * time.Millisecond
	timer := time.NewTimer(step)
	defer timer.Stop()
	for {
		// In the middle of a step, where neither a late timer nor a slow node makes it miss one.
		past := time.Duration(l.c.Now().UnixMilli()+live.StepMs/2) % live.StepMs * time.Millisecond
		timer.Reset(step - past)
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
			_ = l.refreshHistory(ctx) // fails only when the node closes
		}
	}
}

// History is the last hour of a topic, a group or another of live's kinds; the caller owns it. Error: the end of ctx.
func (l *Sampler) History(ctx context.Context, kind, name string) (live.Series, error) {
	read := func() live.Series {
		l.hourMu.Lock()
		defer l.hourMu.Unlock()
		return l.hour.Of(kind, validName(name))
	}
	if s := read(); s.Full || s.Series["rate"] != nil || s.Series["cpu"] != nil {
		return s, nil
	}
	err := l.refreshHistory(ctx) // what is new would otherwise have no rate for two steps
	return read(), err
}

// refreshHistory takes a sample, unless the last is younger than cacheTime.
func (l *Sampler) refreshHistory(ctx context.Context) error {
	return l.sampled.use(ctx, l.sampleHistory, func(*struct{}) bool { return true })
}

// sampleHistory feeds the hour and the lags of partitions from one round of reports.
func (l *Sampler) sampleHistory(ctx context.Context, _ *struct{}) {
	soon, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	parts := []*live.Part{l.part(soon)}
	reports := map[record.MemberID]live.NodeSample{l.c.Self: {Part: parts[0]}}
	for _, a := range l.c.Fanout.Ask(soon, l.others(), LiveReport, nil) {
		if p := new(live.Part); readReport(a, p) == nil {
			parts, reports[a.Member] = append(parts, p), live.NodeSample{Part: p}
		} else {
			reports[a.Member] = live.NodeSample{Lost: true}
		}
	}
	if ctx.Err() != nil { // the caller has left, which says nothing about the nodes
		return
	}
	s := (&watch{l: l}).sampleOf(reports)
	l.hourMu.Lock()
	l.hour.Note(s)
	l.hourMu.Unlock()
	stored, _ := l.storedGroups(soon) // as in lagsPart: the metrics must not depend on which sample was the last
	parts[0] = &live.Part{Logs: parts[0].Logs, Groups: stored}
	note := func(_ context.Context, h *live.History) { h.Note(s.AtMs, s.Topics, parts) }
	_ = l.lags.use(ctx, note, func(*live.History) bool { return true }) // the caller sees the end of ctx too
}
