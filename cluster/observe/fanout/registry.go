package fanout

import (
	"context"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/pool"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// The limits of a fan-out request.
const (
	// MaxRequestBytes and MaxReportBytes bound the messages. A larger one fails with fault.RecordTooLarge, even on a single node.
	MaxRequestBytes = 1 << 20
	MaxReportBytes  = 16 << 20
	// DefaultTimeout is how long nodes may take if the context has no deadline.
	DefaultTimeout = 2 * time.Second

	maxWorking = 8    // reports that a node builds concurrently for other nodes
	maxWaiting = 256  // requests queued after those
	maxBlocked = 4096 // concurrent reports of OfferWaiting
)

// Reporter builds this node's report. It runs concurrently on any goroutine, and may block until ctx ends. It must not modify the
// request, and gives up ownership of the report. Nodes may run different builds: use JSON for both, and only add keys.
type Reporter func(ctx context.Context, request []byte) (report []byte, err error)

// Response is one node's report, or its error. Err is the Reporter's own error with its fault code, or fault.Unreachable (the
// node is dead or away), fault.UnsupportedVersion (it has no report of that name), or fault.RequestTimedOut.
type Response struct {
	Member record.MemberID
	Report []byte
	Err    error
}

// Options configure a Registry. All fields are required.
type Options struct {
	Now    func() time.Time
	Logger *slog.Logger
}

// Registry holds the reporters of a node, and requests reports from all nodes. It is safe for concurrent use.
type Registry struct {
	o         Options
	reporters sync.Map // name → Reporter
	work      *pool.Pool
	waits     sync.Map        // the names of OfferWaiting
	blocked   *pool.Pool      // for those
	ctx       context.Context // ends with Close
	end       context.CancelFunc

	self   record.MemberID
	table  func() *placement.Table
	system *actors.System
}

// New returns an empty Registry. It starts nothing.
func New(o Options) *Registry {
	d := &Registry{o: o, work: pool.New(pool.Options{Size: maxWorking, Limit: maxWaiting})}
	d.blocked = pool.New(pool.Options{Size: maxBlocked, Limit: maxBlocked})
	d.ctx, d.end = context.WithCancel(context.Background())
	return d
}

// Offer registers r as the reporter for a name. It may be called at any time.
func (d *Registry) Offer(name string, r Reporter) { d.reporters.Store(name, r) }

// OfferWaiting is Offer for a reporter that waits for a client. It runs on separate workers, so that it delays no other report.
func (d *Registry) OfferWaiting(name string, r Reporter) {
	d.waits.Store(name, true)
	d.Offer(name, r)
}

// Open sets the id of this node. Call it once, before the first request. system reaches the other nodes; it is nil if none can
// join.
func (d *Registry) Open(self record.MemberID, table func() *placement.Table, system *actors.System) error {
	d.self, d.table, d.system = self, table, system
	if system == nil {
		return nil
	}
	system.Register(actors.Kind{Name: KindName, Restart: supervise.Task(), New: func(actors.Identity) actors.Actor { return handler{d} }})
	if _, err := system.Activate(KindName, handlerName, 1); err != nil {
		return fmt.Errorf("start the handler for reports: %w", err)
	}
	return nil
}

// Close cancels the reports in progress for other nodes, and waits for them.
func (d *Registry) Close() {
	d.end()
	d.work.Close()
	d.blocked.Close()
}

// AskAll queries all nodes concurrently, and returns their responses sorted by node. It blocks until all have responded or ctx
// ends; if ctx has no deadline, for DefaultTimeout at most. The request must not be modified afterwards.
func (d *Registry) AskAll(ctx context.Context, name string, request []byte) []Response {
	all := []record.MemberID{d.self}
	for id := range d.table().Members {
		all = append(all, id)
	}
	slices.Sort(all)
	return d.Ask(ctx, slices.Compact(all), name, request)
}

// Ask is AskAll for the given nodes. The responses are in the same order.
func (d *Registry) Ask(ctx context.Context, members []record.MemberID, name string, request []byte) []Response {
	if _, bounded := ctx.Deadline(); !bounded {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, DefaultTimeout)
		defer cancel()
	}
	deadline, _ := ctx.Deadline()
	q := reportRequest{Name: name, Request: request, Deadline: d.o.Now().Add(time.Until(deadline))}
	coming := make([]chan Response, len(members))
	for i, id := range members {
		coming[i] = make(chan Response, 1)
		if id != d.self {
			d.send(id, q, coming[i])
		}
	}
	for i, id := range members { // while the others work
		if id == d.self {
			report, err := d.report(ctx, q)
			coming[i] <- Response{id, report, err}
		}
	}
	answers := make([]Response, len(members))
	for i, id := range members {
		answers[i] = await(ctx, id, coming[i])
	}
	return answers
}

// await prefers an available response to the end of ctx, so that a slow node does not lose the responses of the nodes after it.
func await(ctx context.Context, id record.MemberID, coming <-chan Response) Response {
	select {
	case a := <-coming:
		return a
	case <-ctx.Done():
	}
	select {
	case a := <-coming:
		return a
	default:
		return Response{Member: id, Err: fault.New(fault.RequestTimedOut, "node %d has not responded in time: %w", id, ctx.Err())}
	}
}

// send queries another node. It does not block, and delivers exactly one response.
func (d *Registry) send(to record.MemberID, q reportRequest, response chan<- Response) {
	err := q.check()
	switch is := d.table().Members[to]; {
	case is == nil || d.system == nil:
		err = fault.New(fault.UnknownMember, "the cluster has no node %d", to)
	case is.Away: // it may be frozen, and would use up the deadline of every request
		err = fault.New(fault.Unreachable, "node %d is away", to)
	}
	if err != nil {
		response <- Response{Member: to, Err: err}
		return
	}
	d.system.On(to, KindName, handlerName, actors.AnyEpoch).Ask(q.Deadline, q, func(m any, err error) {
		r, _ := m.(reportResponse)
		response <- Response{to, r, err}
	})
}

// report builds this node's report. A panic fails only that report.
func (d *Registry) report(ctx context.Context, q reportRequest) (report []byte, err error) {
	r, offered := d.reporters.Load(q.Name)
	if !offered {
		return nil, fault.New(fault.UnsupportedVersion, "node %d has no report %q", d.self, q.Name).
			WithHint("retry when it has started, and all nodes run the same build")
	}
	if err := q.check(); err != nil {
		return nil, err
	}
	defer func() {
		if reason := recover(); reason != nil {
			d.o.Logger.Error("report panicked", "report", q.Name, "err", fmt.Sprint(reason), "stack", string(debug.Stack()))
			report, err = nil, fault.New(fault.Unknown, "report %q of node %d panicked", q.Name, d.self).WithHint("see its log")
		}
	}()
	if report, err = r.(Reporter)(ctx, q.Request); err != nil {
		return nil, err
	}
	if len(report) > MaxReportBytes {
		return nil, fault.New(fault.RecordTooLarge, "report %q of node %d has %d bytes, at most %d are sent",
			q.Name, d.self, len(report), MaxReportBytes)
	}
	return report, nil
}
