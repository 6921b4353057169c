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

// The limits of an inquiry.
const (
	// MaxRequestBytes and MaxReportBytes bound what travels. More is fault.RecordTooLarge, also on a member alone.
	MaxRequestBytes = 1 << 20
	MaxReportBytes  = 16 << 20
	// UsualTime is how long members may take where the context has no deadline.
	UsualTime = 2 * time.Second

	maxWorking = 8   // reports that a member makes for others at a time
	maxWaiting = 256 // and those that wait for their turn
)

// Reporter makes this member's report. It runs on any goroutine, several at a time, and may block until ctx ends. It must
// not change the request, and gives the report up. Members may run different builds: let both be JSON, and only add keys.
type Reporter func(ctx context.Context, request []byte) (report []byte, err error)

// Response is what one member has said: its report, or why there is none. Err is the Reporter's own with its fault code, or
// fault.Unreachable (dead, away), fault.UnsupportedVersion (it does not offer the name), fault.RequestTimedOut.
type Response struct {
	Member record.MemberID
	Report []byte
	Err    error
}

// Options configure a Desk. All have to be set.
type Options struct {
	Now    func() time.Time
	Logger *slog.Logger
}

// Registry is where a member offers its reports, and asks for those of all. It is safe for concurrent use.
type Registry struct {
	o         Options
	reporters sync.Map // name → Reporter
	work      *pool.Pool
	life      context.Context // ends with Close
	end       context.CancelFunc

	self   record.MemberID
	table  func() *placement.Table
	system *actors.System
}

// New makes a desk without reports. It starts nothing.
func New(o Options) *Registry {
	d := &Registry{o: o, work: pool.New(pool.Options{Size: maxWorking, Limit: maxWaiting})}
	d.life, d.end = context.WithCancel(context.Background())
	return d
}

// Offer has r answer for a name from now on. It may be called at any time.
func (d *Registry) Offer(name string, r Reporter) { d.reporters.Store(name, r) }

// Open says which member this is, once, before anybody asks. system leads to the others; it is nil where nobody can join.
func (d *Registry) Open(self record.MemberID, table func() *placement.Table, system *actors.System) error {
	d.self, d.table, d.system = self, table, system
	if system == nil {
		return nil
	}
	system.Register(actors.Kind{Name: KindName, Restart: supervise.Task(), New: func(actors.Identity) actors.Actor { return clerk{d} }})
	if _, err := system.Activate(KindName, clerkName, 1); err != nil {
		return fmt.Errorf("open the desk for reports: %w", err)
	}
	return nil
}

// Close ends the reports that are being made for other members, and waits for them.
func (d *Registry) Close() {
	d.end()
	d.work.Close()
}

// AskAll asks all members at the same time, and returns their answers ascending by member. It blocks until all have
// answered or ctx ends; without a deadline in ctx, for UsualTime at most. The request must not be changed afterwards.
func (d *Registry) AskAll(ctx context.Context, name string, request []byte) []Response {
	all := []record.MemberID{d.self}
	for id := range d.table().Members {
		all = append(all, id)
	}
	slices.Sort(all)
	return d.Ask(ctx, slices.Compact(all), name, request)
}

// Ask is AskAll for some members. The answers are in their order.
func (d *Registry) Ask(ctx context.Context, members []record.MemberID, name string, request []byte) []Response {
	if _, bounded := ctx.Deadline(); !bounded {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, UsualTime)
		defer cancel()
	}
	deadline, _ := ctx.Deadline()
	q := question{Name: name, Request: request, Deadline: d.o.Now().Add(time.Until(deadline))}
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

// await prefers an answer that is there to the end of ctx: a slow member must not cost those behind it theirs.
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
		return Response{Member: id, Err: fault.New(fault.RequestTimedOut, "member %d has not answered in time: %w", id, ctx.Err())}
	}
}

// send asks another member. It does not block, and exactly one answer comes.
func (d *Registry) send(to record.MemberID, q question, answer chan<- Response) {
	err := q.check()
	switch is := d.table().Members[to]; {
	case is == nil || d.system == nil:
		err = fault.New(fault.UnknownMember, "the cluster has no member %d", to)
	case is.Away: // it may be frozen, and would use up the deadline of every inquiry
		err = fault.New(fault.Unreachable, "member %d is away", to)
	}
	if err != nil {
		answer <- Response{Member: to, Err: err}
		return
	}
	d.system.On(to, KindName, clerkName, actors.AnyEpoch).Ask(q.Deadline, q, func(m any, err error) {
		r, _ := m.(reported)
		answer <- Response{to, r, err}
	})
}

// report makes this member's report. A panic costs that report only.
func (d *Registry) report(ctx context.Context, q question) (report []byte, err error) {
	r, offered := d.reporters.Load(q.Name)
	if !offered {
		return nil, fault.New(fault.UnsupportedVersion, "member %d has no report %q", d.self, q.Name).
			WithHint("retry when it has started, and all members run the same build")
	}
	if err := q.check(); err != nil {
		return nil, err
	}
	defer func() {
		if reason := recover(); reason != nil {
			d.o.Logger.Error("report panicked", "report", q.Name, "err", fmt.Sprint(reason), "stack", string(debug.Stack()))
			report, err = nil, fault.New(fault.Unknown, "report %q of member %d panicked", q.Name, d.self).WithHint("see its log")
		}
	}()
	if report, err = r.(Reporter)(ctx, q.Request); err != nil {
		return nil, err
	}
	if len(report) > MaxReportBytes {
		return nil, fault.New(fault.RecordTooLarge, "report %q of member %d has %d bytes, at most %d are sent",
			q.Name, d.self, len(report), MaxReportBytes)
	}
	return report, nil
}
