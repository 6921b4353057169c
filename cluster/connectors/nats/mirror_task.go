package nats

import (
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/millstream-io/millstream/cluster/connectors/internal/positions"
	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/cluster/internal/mirrorstatus"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	// maxTurns is how many streams a task copies at a time, and turnBytes what each of them may hold.
	maxTurns  = 8
	turnBytes = 8 * pageBytes
	// pollsPerSecond is about how often a task asks for all of its idle streams together.
	pollsPerSecond = 200
)

// mirrorTask runs a follower for each of its streams. They write through the mirror.Target, so Read returns only their source offsets.
type mirrorTask struct {
	connection
	task connect.Task
	site *site

	ctx     context.Context // of the followers; its cause is why they have ended
	stop    context.CancelCauseFunc
	running sync.WaitGroup

	positions *positions.Writer
	turns     chan struct{}
	limiter   *rate.Limiter // nil: no limit
	listing   atomic.Pointer[listing]
}

// listing is the result of the last look at the source's streams. It is immutable.
type listing struct {
	followers map[string]*follower
	warnings  []string
	complete  bool // the source has responded at least once
}

func (m *mirrorTask) Open(ctx context.Context, from connect.Resume) (err error) {
	if m.site, err = newSite(m.task, from); err != nil {
		return err
	}
	if m.ctx, m.stop, err = m.site.connect(ctx, &m.connection); err != nil {
		return err
	}
	turns := int64(maxTurns)
	if m.task.Hold != nil {
		turns = min(turns, max(1, m.task.Hold(0)/turnBytes))
	}
	m.positions, m.turns = positions.NewWriter(m.task, from), make(chan struct{}, turns)
	m.limitRate(m.task.Count)
	m.listing.Store(&listing{})
	m.spawn(func(ctx context.Context) {
		for m.list(ctx); backoff.Sleep(ctx, m.task.Config.Duration(keyRefresh)) == nil; m.list(ctx) {
		}
	})
	return nil
}

func (m *mirrorTask) spawn(run func(context.Context)) {
	m.running.Go(func() {
		defer func() {
			if reason := recover(); reason != nil {
				m.task.Logger.Error("connector panicked", "err", fmt.Sprint(reason), "stack", string(debug.Stack()))
				m.stop(fmt.Errorf("panic in the mirror (the node's log has the stack): %v", reason))
			}
		}()
		run(m.ctx)
	})
}

// list starts the followers that are missing. Once all topics are promoted, a new stream of the source is only named.
func (m *mirrorTask) list(ctx context.Context) {
	was, topics := m.listing.Load(), m.site.topics()
	is := &listing{followers: map[string]*follower{}, complete: was.complete}
	maps.Copy(is.followers, was.followers)
	follow := func(name string) {
		if is.followers[name] == nil && m.has(name) {
			is.followers[name] = &follower{mirrorTask: m, name: name}
			m.spawn(is.followers[name].run)
		}
	}
	for _, t := range topics {
		follow(t.Name)
	}
	names, err := m.site.source.names(ctx)
	if is.complete = is.complete || err == nil; err != nil {
		is.warnings = append(is.warnings, "the streams of the source cannot be listed: "+err.Error())
	}
	finished := len(topics) > 0 && !slices.ContainsFunc(topics, mirror.Topic.Mirrored)
	for _, name := range names {
		_, wasPromoted := m.site.stored[promotedMark+name]
		switch {
		case !m.has(name) || !m.site.hasStream(name) || is.followers[name] != nil || wasPromoted:
		case finished && !slices.Contains(m.site.listed, name):
			is.warnings = append(is.warnings, fmt.Sprintf("stream %s has appeared at the source after the promotion, and is not copied; "+
				"move its clients, or list it in %s", name, keyListed))
		default:
			follow(name)
		}
	}
	for _, name := range m.site.listed {
		if _, exists := m.site.target.Logs.Topic(name); err == nil && m.has(name) && !exists && !slices.Contains(names, name) {
			is.warnings = append(is.warnings, "the source has no stream "+name)
		}
	}
	m.listing.Store(is)
}

// has reports whether a stream is this task's.
func (m *mirrorTask) has(name string) bool {
	return int(crc32.ChecksumIEEE([]byte(name))%uint32(max(m.task.Count, 1))) == m.task.Number
}

// idleTime is how long a follower waits after some steps without progress.
func (m *mirrorTask) idleTime(steps int, unhurried bool) time.Duration {
	longest := 500*time.Millisecond + time.Duration(len(m.listing.Load().followers))*time.Second/pollsPerSecond
	if refresh := m.task.Config.Duration(keyRefresh); unhurried {
		return backoff.Policy{Min: min(refresh, 100*time.Millisecond), Max: refresh}.Delay(steps)
	}
	return backoff.Policy{Min: 5 * time.Millisecond, Max: longest}.Delay(steps)
}

// limitRate gives this task its share of the mirror's rate.
func (m *mirrorTask) limitRate(shares int) {
	if perSecond := m.task.Config.Int(keyRate); perSecond > 0 {
		share := max(perSecond/max(shares, 1), 1)
		m.limiter = rate.NewLimiter(rate.Limit(share), max(share/4, 1))
	}
}

func (m *mirrorTask) pageBudget() int {
	if m.limiter == nil {
		return pageBytes
	}
	return min(pageBytes, m.limiter.Burst())
}

// throttle waits for bytes that were fetched, so that a message of any size passes.
func (m *mirrorTask) throttle(ctx context.Context, bytes int) (err error) {
	for m.limiter != nil && bytes > 0 && err == nil {
		n := min(bytes, m.limiter.Burst())
		bytes, err = bytes-n, m.limiter.WaitN(ctx, n)
	}
	return err
}

func (m *mirrorTask) Read(ctx context.Context) ([]connect.Record, error) {
	if m.task.Hold != nil {
		m.task.Hold(int64(len(m.turns)) * turnBytes)
	}
	wait := time.NewTimer(messages.ReadWait)
	defer wait.Stop()
	select {
	case r := <-m.positions.Requests:
		return m.positions.Records(r), nil
	case <-wait.C:
		return nil, nil
	case <-m.ctx.Done():
		return nil, context.Cause(m.ctx)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (m *mirrorTask) Acked(_ context.Context, up []connect.Position) error {
	m.positions.Acked(up)
	return nil
}

func (m *mirrorTask) Close() error {
	if m.stop != nil {
		m.stop(nil)
	}
	m.close()
	m.running.Wait()
	return nil
}

func (m *mirrorTask) Warnings() []string {
	l := m.listing.Load()
	if l == nil {
		return nil
	}
	all := slices.Clone(l.warnings)
	for _, f := range l.followers {
		s := f.published.Load()
		if s == nil {
			continue
		}
		all = append(all, s.warnings...)
		if t, exists := m.site.target.Logs.Topic(f.name); exists && t.Mirrored() && s.drops.AtMost > 0 {
			all = append(all, mirrorstatus.DropWarning(f.name, s.drops)+
				"; against more, raise the limits at the source and keep its consumers running; the promotion ends this warning")
		}
	}
	slices.Sort(all)
	return all
}

// MirrorProgress implements mirror.Reporter.
func (m *mirrorTask) MirrorProgress() mirror.Progress {
	l := m.listing.Load()
	p := mirror.Progress{Copied: map[string]int64{}, FirstRefresh: !l.complete, Looked: m.task.Now()}
	for _, f := range l.followers {
		s := f.published.Load()
		if p.FirstRefresh = p.FirstRefresh || s == nil || !s.settled; s == nil || s.State == "" {
			continue
		}
		p.Topics = append(p.Topics, s.TopicProgress)
		p.Copied["consumers"] += int64(s.consumers)
		if t, ok := m.site.target.Logs.Topic(f.name); ok && t.Promotion != nil && s.looked.Before(p.Looked) {
			p.Looked = s.looked
		}
	}
	slices.SortFunc(p.Topics, func(a, b mirror.TopicProgress) int { return strings.Compare(a.Name, b.Name) })
	return p
}
