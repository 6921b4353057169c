package dispatch

// A session is the worker's side of the actor. It has three goroutines: a reader and a writer, which wait for the stream,
// and that of Serve, which decodes and checks what the worker sends. So the actor neither waits for a worker
// nor decodes its bytes.
//
//	stream → reader → Serve → result, drain, leave, tick → actor → out → writer → stream
//
// Example: a worker has one batch when a new version retires it. Serve sends drain, and the actor puts a WorkerDrain
// into out. The worker's result passes Serve and reaches the actor, which has no batch left there and responds to the
// join. Serve returns the reason of the drain.
//
// Special cases:
//   - Serve returns only after the join has its response, also when the stream breaks. By then the worker is unlisted
//     and its memory is free, and the actor calls the stream no more.
//   - A crash of the actor ends the stream with a retryable error. The next incarnation would not know the batches that
//     the worker has, and a worker drops them when it reconnects.
//   - Results do not count against the limits of a tick, because credits bound them.
//   - Time in which the reader waits for the node's memory is no silence of the worker: see Stream.HeldUp.

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/app"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/fault"
)

// The limits of a worker.
const (
	HeartbeatInterval = time.Second
	SessionTimeout    = 30 * time.Second // of a worker without batches; one with batches has their timeout
	MaxInFlight       = 64

	maxWorkers   = 256             // of one application on one node
	closingGrace = 2 * time.Second // for the results of a worker whose node is closing

	// After this many messages other than results, or their bytes, a worker's stream is not read until the next tick.
	tickInterval    = 250 * time.Millisecond
	messagesPerTick = 250
	bytesPerTick    = 1 << 20
)

// Stream is the connection to a worker. Recv and Send may block until the stream ends, which it does when Serve has returned.
type Stream interface {
	// Recv returns the next WorkRequest, still encoded.
	Recv() ([]byte, error)
	// Keep leaves the last request charged to the node's memory beyond the next Recv, until release is first called.
	Keep() (release func())
	// HeldUp is the last time at which Recv was waiting for the node's memory, or a time long ago.
	HeldUp() time.Time
	Send(*apiv1.WorkResponse) error
	// Spawn runs f on a goroutine that the stream's owner waits for. The channel gets its result.
	Spawn(f func() error) <-chan error
	// Closing is closed when the node begins to close.
	Closing() <-chan struct{}
	// Client is the name under which the worker's batches are charged: see budget.ClientName.
	Client() string
	// Meter charges a use to the quotas of the worker's user, and returns the throttle time. It does not block.
	Meter(Use) time.Duration
}

// Use is what a worker has cost.
type Use struct {
	Read, Written int           // bytes of batches, and of results
	Busy          time.Duration // spent on its messages
}

// Registration is a worker that has been admitted.
type Registration struct {
	App, Version, Name, Runtime string
	Generation                  uint64
	InFlight                    int
	Response                    *apiv1.WorkerRegistered

	// Retired is closed when the worker must drain. Reason then returns the error that ends its stream.
	Retired <-chan struct{}
	Reason  func() error
}

// session serves one worker. The actor uses it only as a connection.
type session struct {
	Registration
	actor  actors.Ref
	stream Stream
	log    *slog.Logger
	status status

	// The actor's side fills these, and none of them makes it wait.
	accepted chan struct{}
	out      chan *apiv1.WorkResponse // for the writer
	assigned chan *apiv1.WorkBatch    // the batches in out once more, to check their results
	ended    chan disconnected        // the response to the join

	// These belong to the goroutine of Serve.
	batches         []*apiv1.WorkBatch // taken from assigned, and without a result
	draining        bool
	drainReason     error
	heard, beat     time.Time
	sample          cpuSample
	messages, bytes int // that count against the limits of a tick
}

// Serve sends batches to a worker until it has drained or is lost, and returns the error that ends its stream.
func (d *Dispatcher) Serve(ctx context.Context, r Registration, stream Stream) error {
	now := time.Now()
	s := &session{
		Registration: r, actor: d.actor, stream: stream, heard: now, beat: now,
		log:      d.o.Logger.With("app", r.App, "worker", r.Name, "version", r.Version),
		accepted: make(chan struct{}),
		out:      make(chan *apiv1.WorkResponse, r.InFlight+3), // also the registration, a heartbeat and a drain
		assigned: make(chan *apiv1.WorkBatch, r.InFlight),
		ended:    make(chan disconnected, 1),
	}
	s.status.report.Store(&app.Worker{
		Name: r.Name, Version: r.Version, Runtime: r.Runtime, Node: d.o.Self, ConnectedMs: d.o.Now().UnixMilli(),
	})
	account := d.o.Memory.Account(stream.Client())
	d.ask(join{r, s, account, &s.status}, func(m any, err error) {
		if err != nil {
			account.Release() // an incarnation that has ended cannot, and it charges nothing more
			m = disconnected{joinError(err), int(s.status.inFlight.Load())}
		}
		s.ended <- m.(disconnected)
	})
	select {
	case <-s.accepted:
	case end := <-s.ended:
		return end.why
	}
	s.log.Info("worker connected", "runtime", r.Runtime)
	end := s.run(ctx)
	if end.batches > 0 {
		s.log.Warn("worker lost", "batches", end.batches, "err", end.why)
	} else {
		s.log.Info("worker disconnected", "err", end.why)
	}
	return end.why
}

var (
	errClosing    = fault.New(fault.Closing, "the node is closing").WithHint("connect again, or to another node")
	errRestarting = fault.New(fault.AppNotRunning, "the node's dispatcher has crashed, and is restarting").
			WithHint("connect again, or to another node")
)

// joinError translates the errors of the actor system for a worker, so that it reconnects.
func joinError(err error) error {
	switch fault.CodeOf(err) {
	case fault.LeaderNotAvailable:
		return errRestarting
	case fault.Closing, fault.NotLeader:
		return errClosing
	}
	return err
}

// run returns when the actor has disconnected the worker, or has crashed.
func (s *session) run(ctx context.Context) disconnected {
	// This is for a panic on this goroutine, which the gateway survives: the worker must not keep its batches. After a
	// return, the worker is disconnected already.
	defer s.actor.Tell(leave{conn: s})
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	received := make(chan message)
	reading := s.stream.Spawn(func() error { return read(ctx, s.stream, received) })
	writing := s.stream.Spawn(func() error { return write(ctx, s.stream, s.out) })
	ticker := time.NewTicker(tickInterval)
	defer ticker.Stop()
	retired, closing := s.Retired, s.stream.Closing()
	var graceOver <-chan time.Time
	var err error
	for err == nil {
		next := received
		if flooding := s.messages >= messagesPerTick || s.bytes >= bytesPerTick; flooding {
			next = nil
		}
		select {
		case end := <-s.ended:
			return end
		case m := <-next:
			err = s.take(m)
		case <-ticker.C:
			s.tick(time.Now())
		case <-retired:
			retired = nil
			s.drain(s.Reason())
		case <-closing:
			closing = nil
			graceOver = time.After(closingGrace)
			s.drain(errClosing)
		case <-graceOver:
			err = errClosing
		case err = <-reading:
		case err = <-writing:
		}
	}
	if errors.Is(err, io.EOF) { // the worker has closed its side, which is no error
		err = s.drainReason
	}
	s.actor.Tell(leave{s, err})
	return <-s.ended
}

// drain stops the batches for the worker. reason is nil if the worker has asked for that. The first reason counts.
func (s *session) drain(reason error) {
	if s.draining {
		return
	}
	s.draining = true
	s.drainReason = reason
	s.actor.Tell(drain{s, reason})
}

// tick renews the limits of a tick, sends heartbeats, and has the actor check the timeouts.
func (s *session) tick(now time.Time) {
	s.messages = 0
	s.bytes = max(0, s.bytes-bytesPerTick) // a large message uses up several ticks

	beatIsDue := now.Sub(s.beat) > HeartbeatInterval-tickInterval/2 // ticks are not exact
	if beatIsDue && len(s.out) == 0 {
		s.beat = now
		s.send(&apiv1.WorkResponse{Kind: &apiv1.WorkResponse_Heartbeat{Heartbeat: &apiv1.WorkerHeartbeat{}}})
	}
	heldUp := s.stream.HeldUp()
	if heldUp.After(s.heard) {
		s.heard = heldUp
	}
	s.actor.Tell(tick{conn: s, at: now, heard: s.heard, heldUp: heldUp})
}

func (s *session) accept() {
	s.send(&apiv1.WorkResponse{Kind: &apiv1.WorkResponse_Registered{Registered: s.Response}})
	close(s.accepted)
}

// sendBatch finds room in assigned: a batch there has a credit, which only a result frees, and takeResult empties it first.
func (s *session) sendBatch(b *apiv1.WorkBatch) {
	s.assigned <- b
	s.send(&apiv1.WorkResponse{Kind: &apiv1.WorkResponse_Batch{Batch: b}})
}

func (s *session) sendDrain(reason error) {
	s.send(&apiv1.WorkResponse{Kind: &apiv1.WorkResponse_Drain{Drain: &apiv1.WorkerDrain{Reason: wire.ErrorOf(reason)}}})
}

func (s *session) meter(use Use) time.Duration { return s.stream.Meter(use) }

// send does not block. The channel is full only if a worker guesses the ids of batches that it has not read, and it then times out.
func (s *session) send(m *apiv1.WorkResponse) {
	select {
	case s.out <- m:
	default:
	}
}

// message is an encoded WorkRequest.
type message struct {
	bytes []byte
	lease *Lease
}

func read(ctx context.Context, stream Stream, to chan<- message) error {
	for {
		b, err := stream.Recv()
		if err != nil {
			return err
		}
		m := message{b, newLease(stream, len(b))}
		select {
		case to <- m:
		case <-ctx.Done():
			m.lease.Release()
			return ctx.Err()
		}
	}
}

func write(ctx context.Context, stream Stream, from <-chan *apiv1.WorkResponse) error {
	for {
		select {
		case m := <-from:
			if err := stream.Send(m); err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
