package cluster

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/observe"

	"github.com/millstream-io/millstream/cluster/observe/fanout"
	"github.com/millstream-io/millstream/cluster/observe/live"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// The reports that members ask of each other for the feed.
const (
	liveReport   = "live"   // a live.Part
	lagsReport   = "lags"   // only its logs and groups
	actorsReport = "actors" // live.Actors
)

const (
	// freshTime is how long the lags and the actors are good for all who ask.
	freshTime = time.Second
	// reportPatience is how long other members may take for those.
	reportPatience = time.Second
)

// lookout is the api.Source of a member, and what it tells the feeds of the others.
type lookout struct {
	m         *Member
	began     time.Time
	layouts   layouts
	standings standings

	lags    recent[live.History]
	actors  recent[[]live.Actors]
	end     context.CancelFunc // of keepLags; nil: it does not run
	keeping sync.WaitGroup
}

func newLookout(m *Member) *lookout {
	l := &lookout{m: m, began: time.Now()}
	l.lags.turn, l.actors.turn = make(chan struct{}, 1), make(chan struct{}, 1)
	return l
}

// open is the last step of the member's start: what it reads is set by then.
func (l *lookout) open() {
	l.m.inquiry.Offer(liveReport, func(ctx context.Context, _ []byte) ([]byte, error) { return json.Marshal(l.part(ctx)) })
	l.m.inquiry.Offer(lagsReport, func(ctx context.Context, _ []byte) ([]byte, error) { return json.Marshal(l.lagsPart(ctx)) })
	l.m.inquiry.Offer(actorsReport, func(context.Context, []byte) ([]byte, error) { return json.Marshal(l.ownActors()) })
	l.m.offerDegraded()
	if l.m.http != nil {
		var ctx context.Context
		ctx, l.end = context.WithCancel(context.Background())
		l.keeping.Go(func() { l.keepLags(ctx) })
	}
}

func (l *lookout) close() {
	if l.end != nil {
		l.end()
	}
	l.keeping.Wait()
}

// keepLags looks once in each step, so that who opens a page sees what was before. A cluster that never had a group has no timer.
func (l *lookout) keepLags(ctx context.Context) {
	for next := l.m.news.next(); l.m.table.Load().Topics[config.OffsetsTopic] == nil; next = l.m.news.next() {
		select {
		case <-ctx.Done():
			return
		case <-next:
		}
	}
	const step = live.StepMs * time.Millisecond
	timer := time.NewTimer(step)
	defer timer.Stop()
	for {
		// In the middle of a step, where neither a late timer nor a slow member makes it miss one.
		past := time.Duration(l.m.config.Now().UnixMilli()+live.StepMs/2) % live.StepMs * time.Millisecond
		timer.Reset(step - past)
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
			_ = l.lags.use(ctx, l.noteLags, func(*live.History) bool { return true }) // the member closes
		}
	}
}

func (l *lookout) noteLags(ctx context.Context, h *live.History) {
	ctx, cancel := context.WithTimeout(ctx, reportPatience)
	defer cancel()
	parts := []*live.Part{l.lagsPart(ctx)}
	for _, a := range l.m.inquiry.Ask(ctx, l.others(), lagsReport, nil) {
		if p := new(live.Part); readReport(a, p) == nil {
			parts = append(parts, p)
		}
	}
	h.Note(l.m.config.Now().UnixMilli(), l.layouts.ofTable(l.m.table.Load()).shapes, parts)
}

// Lags implements api.Source.
func (l *lookout) Lags(ctx context.Context, group string) (lags live.Lags, err error) {
	known := false
	err = l.lags.use(ctx, l.noteLags, func(h *live.History) bool {
		lags, known = h.Of(validName(group))
		return known
	})
	if err == nil && !known {
		err = fault.New(fault.GroupIDNotFound, "no lags of group %.250q are known: it does not exist, or its coordinator is not there", group).
			WithHint("check the name with a group listing")
	}
	return lags, err
}

// ownLags gives the lags of the groups that this node coordinates, for its metrics. It waits for reportPatience at most.
func (l *lookout) ownLags() (all []observe.Lag) {
	table := l.m.table.Load()
	if table.Topics[config.OffsetsTopic] == nil {
		return nil
	}
	_ = l.lags.use(context.Background(), l.noteLags, func(h *live.History) bool { // its context does not end
		for _, t := range h.Totals() {
			ofApp := table.Apps[t.Group] != nil
			all = append(all, observe.Lag{Group: t.Group, App: ofApp, Members: t.Members, Records: t.Records, Seconds: t.Seconds})
		}
		return true
	})
	return slices.CompactFunc(all, func(a, b observe.Lag) bool { return a.Group == b.Group }) // names that were not UTF-8 may coincide
}

// others are all members but this one, ascending.
func (l *lookout) others() (ids []record.MemberID) {
	for _, m := range l.m.table.Load().MembersByID() {
		if m.ID != l.m.id.member {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

func readReport(a fanout.Response, into any) error {
	if a.Err != nil {
		return a.Err
	}
	if err := json.Unmarshal(a.Report, into); err != nil {
		return fault.New(fault.UnsupportedVersion, "the report of member %d cannot be read: %w", a.Member, err)
	}
	return nil
}

// recent is a value that is renewed at most once in freshTime, by whoever needs it then.
type recent[T any] struct {
	turn  chan struct{} // holds one token while the value is in use
	at    time.Time
	value T
}

// use shows the value to read, which says whether it has found what it looks for. If not, a value from before this call is
// renewed for it. Error: the end of ctx.
func (r *recent[T]) use(ctx context.Context, renew func(context.Context, *T), read func(*T) bool) error {
	asked := time.Now()
	select {
	case r.turn <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	defer func() { <-r.turn }()
	if asked.Sub(r.at) < freshTime && (read(&r.value) || r.at.After(asked)) {
		return nil
	}
	began := time.Now()
	if renew(ctx, &r.value); ctx.Err() != nil { // what was cut short is good for nobody
		r.at = time.Time{}
		return context.Cause(ctx)
	}
	r.at = began
	read(&r.value)
	return nil
}
