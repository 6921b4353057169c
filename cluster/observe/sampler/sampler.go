package sampler

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/health"
	"github.com/millstream-io/millstream/cluster/internal/jobs"
	"github.com/millstream-io/millstream/cluster/internal/repair"
	"github.com/millstream-io/millstream/cluster/internal/streams"
	"github.com/millstream-io/millstream/cluster/observe"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker"

	"github.com/millstream-io/millstream/cluster/observe/fanout"
	"github.com/millstream-io/millstream/cluster/observe/live"
	"github.com/millstream-io/millstream/cluster/observe/traffic"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// The fan-out reports that nodes request from each other for the feed.
const (
	LiveReport   = "live"   // a live.Part
	lagsReport   = "lags"   // only its logs and groups
	ActorsReport = "actors" // live.Actors
)

const (
	// cacheTime is how long lags and actors are cached.
	cacheTime = time.Second
	// reportTimeout is how long other nodes may take to report them.
	reportTimeout = time.Second
)

// queryTimeout bounds a query to a local state machine.
const queryTimeout = 30 * time.Second

// Config is what a Sampler reads of its node.
type Config struct {
	Self      record.MemberID
	ClusterID string
	Metadata  record.ReplicaID // this node's replica of the metadata log

	Table     func() *placement.Table
	Spans     func(record.ReplicaID, []state.Span) ([]state.Span, error) // see state.LogStore
	Replicas  func() broker.LocalReplicas
	Directory broker.Directory
	Broker    *broker.Broker
	Cluster   broker.Port // like Broker, and forwards to other nodes
	Caller    broker.Who  // for requests to Broker
	System    *actors.System
	Fanout    *fanout.Registry
	Metrics   *observe.Metrics
	Traffic   *traffic.Table

	Apps     func() []app.Report
	Jobs     func() []jobs.Sampled // that this node coordinates
	Connect  *worker.Worker        // nil without connectors
	Status   func() *live.Part     // a new Part with only FreeBytes, Reasons, Notes and Damaged
	Warnings func() []string       // of the cluster's health

	FailingQueries func() []string    // their ids; it may be nil
	SQL            *statements.Engine // it may be nil

	Streams *streams.Host // it may be nil

	FailedWrites     func() []repair.FailedWrite // it may be nil
	BackupAdvisories func() []health.Check       // it may be nil

	ReplicaKinds []string // the actor kinds that are named after a replica's id
	HideErrors   bool     // clients authenticate, so a connector's errors are for its owner only
	KeepHistory  bool     // record the history in the background

	Now func() time.Time
}

// Sampler is the source of a node's live feed, and reports to the feeds of other nodes. It is safe for concurrent use. Before Start,
// only Degraded, Advisories and Close may be called.
type Sampler struct {
	c          Config
	started    atomic.Bool
	began      time.Time
	layouts    layouts
	groupCache groupCache
	shareCache shareCache
	sizes      sizes

	sampled recent[struct{}] // spaces the samples of hour
	hourMu  sync.Mutex       // never held while waiting for a node
	hour    live.Hour

	lags       recent[live.History]
	actors     recent[[]live.Actors]
	end        context.CancelFunc // of the background work; nil before Start
	background sync.WaitGroup
}

// New returns a Sampler that counts the node's uptime from now.
func New() *Sampler {
	l := &Sampler{began: time.Now(), shareCache: shareCache{of: map[string]*shareProgress{}}}
	l.lags.turn, l.actors.turn = make(chan struct{}, 1), make(chan struct{}, 1)
	l.sampled.turn, l.sizes.wanted = make(chan struct{}, 1), make(chan struct{}, 1)
	l.sizes.last.Store(&measuredSizes{})
	return l
}

// Start registers this node's reports with the fan-out registry.
func (l *Sampler) Start(c Config) {
	l.c = c
	c.Fanout.Offer(LiveReport, func(ctx context.Context, _ []byte) ([]byte, error) { return json.Marshal(l.part(ctx)) })
	c.Fanout.Offer(lagsReport, func(ctx context.Context, _ []byte) ([]byte, error) { return json.Marshal(l.lagsPart(ctx)) })
	c.Fanout.Offer(ActorsReport, func(context.Context, []byte) ([]byte, error) { return json.Marshal(l.ownActors()) })
	c.Fanout.Offer(degradedReport, func(context.Context, []byte) ([]byte, error) { return json.Marshal(l.degradedHere()) })
	c.Fanout.Offer(advisoriesReport, func(ctx context.Context, _ []byte) ([]byte, error) { return json.Marshal(l.advisoriesHere(ctx)) })
	var ctx context.Context
	ctx, l.end = context.WithCancel(context.Background())
	l.background.Go(func() { l.measureSizes(ctx) })
	if c.KeepHistory {
		l.background.Go(func() { l.recordHistory(ctx) })
	}
	l.started.Store(true)
}

// Close stops the background sampling and waits for it.
func (l *Sampler) Close() {
	if l.end != nil {
		l.end()
	}
	l.background.Wait()
}

func (l *Sampler) sampleLags(ctx context.Context, h *live.History) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	parts := []*live.Part{l.lagsPart(ctx)}
	for _, a := range l.c.Fanout.Ask(ctx, l.others(), lagsReport, nil) {
		if p := new(live.Part); readReport(a, p) == nil {
			parts = append(parts, p)
		}
	}
	h.Note(l.c.Now().UnixMilli(), l.layouts.ofTable(l.c.Table()).shapes, parts)
}

// Lags is the lag history of a group, which the caller owns. Errors: fault.GroupIDNotFound, the end of ctx.
func (l *Sampler) Lags(ctx context.Context, group string) (lags live.Lags, err error) {
	known := false
	err = l.lags.use(ctx, l.sampleLags, func(h *live.History) bool {
		lags, known = h.Of(validName(group))
		return known
	})
	if err == nil && !known {
		err = fault.New(fault.GroupIDNotFound, "no lags of group %.250q are known: it does not exist, or its coordinator is not there", group).
			WithHint("check the name with a group listing")
	}
	return lags, err
}

// OwnLags gives the lags of the groups that this node coordinates, for its metrics. It waits for reportTimeout at most.
func (l *Sampler) OwnLags() (all []observe.Lag) {
	table := l.c.Table()
	if table.Topics[config.OffsetsTopic] == nil {
		return nil
	}
	_ = l.lags.use(context.Background(), l.sampleLags, func(h *live.History) bool { // its context does not end
		for _, t := range h.Totals() {
			ofApp := table.Apps[t.Group] != nil
			all = append(all, observe.Lag{Group: t.Group, Kind: t.Kind, App: ofApp, Members: t.Members, Records: t.Records, Seconds: t.Seconds})
		}
		return true
	})
	return slices.CompactFunc(all, func(a, b observe.Lag) bool { return a.Group == b.Group }) // names that were not UTF-8 may coincide
}

// others lists all nodes but this one, ascending.
func (l *Sampler) others() (ids []record.MemberID) {
	for _, m := range l.c.Table().MembersByID() {
		if m.ID != l.c.Self {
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
		return fault.New(fault.UnsupportedVersion, "the report of node %d cannot be read: %w", a.Member, err)
	}
	return nil
}

// recent is a cached value that a caller renews at most once in cacheTime.
type recent[T any] struct {
	turn  chan struct{} // holds one token while the value is in use
	at    time.Time
	value T
}

// use passes the value to read, which reports whether it has found what it needs. If not, a value older than this call is
// renewed. Error: the end of ctx.
func (r *recent[T]) use(ctx context.Context, renew func(context.Context, *T), read func(*T) bool) error {
	asked := time.Now()
	select {
	case r.turn <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	defer func() { <-r.turn }()
	if asked.Sub(r.at) < cacheTime && (read(&r.value) || r.at.After(asked)) {
		return nil
	}
	began := time.Now()
	renew(ctx, &r.value)
	if ctx.Err() != nil { // an interrupted value must not be cached
		r.at = time.Time{}
		return context.Cause(ctx)
	}
	r.at = began
	read(&r.value)
	return nil
}
