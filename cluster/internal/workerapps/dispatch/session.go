package dispatch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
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

// session serves one worker. The dispatcher's lock guards pool, credits and report; the rest belongs to the goroutine of Serve.
type session struct {
	Registration
	d      *Dispatcher
	stream Stream
	log    *slog.Logger
	out    chan *apiv1.WorkResponse

	pool    *pool
	credits credits
	report  app.Worker

	ending          error // with which the stream ends after a drain
	heard, beat     time.Time
	sample          cpuSample
	messages, bytes int // that count against the limits of a tick
}

// Serve sends batches to a worker until it has drained or is lost, and returns the error that ends its stream.
func (d *Dispatcher) Serve(ctx context.Context, r Registration, stream Stream) (err error) {
	now := time.Now()
	s := &session{
		Registration: r, d: d, stream: stream, heard: now, beat: now,
		log:    d.o.Logger.With("app", r.App, "worker", r.Name, "version", r.Version),
		out:    make(chan *apiv1.WorkResponse, r.InFlight+3), // also the registration, a heartbeat and a drain
		report: app.Worker{Name: r.Name, Version: r.Version, Runtime: r.Runtime, Node: d.o.Self, ConnectedMs: d.o.Now().UnixMilli()},
	}
	s.credits = credits{limit: r.InFlight, send: s.sendBatch, account: d.o.Memory.Account(stream.Client())}
	s.meter(Use{}) // connecting again does not avoid the quota
	s.send(&apiv1.WorkResponse{Kind: &apiv1.WorkResponse_Registered{Registered: r.Response}})
	if err := s.join(); err != nil {
		return err
	}
	defer func() {
		if lost := s.leave(err); lost > 0 {
			s.log.Warn("worker lost", "batches", lost, "err", err)
		} else {
			s.log.Info("worker disconnected", "err", err)
		}
	}()
	s.log.Info("worker connected", "runtime", r.Runtime)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return s.run(ctx, stream)
}

// send does not block. The channel is full only if a worker guesses the ids of batches that it has not read, and it then times out.
func (s *session) send(m *apiv1.WorkResponse) {
	select {
	case s.out <- m:
	default:
	}
}

// sendBatch is called with the dispatcher's lock.
func (s *session) sendBatch(j *job) {
	s.send(&apiv1.WorkResponse{Kind: &apiv1.WorkResponse_Batch{Batch: j.Batch}})
	s.meter(Use{Read: int(j.bytes)})
}

// meter charges the quotas. A worker that is over one gets no further batch. Its results are still read, because a delay there would
// count against the timeout of its batches. The caller holds the dispatcher's lock, once the session has joined.
func (s *session) meter(use Use) {
	if throttleTime := s.stream.Meter(use); throttleTime > 0 {
		s.credits.throttledUntil = time.Now().Add(throttleTime)
	} else {
		s.credits.throttledUntil = time.Time{}
	}
}

func (s *session) run(ctx context.Context, stream Stream) (err error) {
	received := make(chan message)
	reading := stream.Spawn(func() error { return read(ctx, stream, received) })
	writing := stream.Spawn(func() error { return write(ctx, stream, s.out) })
	ticker := time.NewTicker(tickInterval)
	defer ticker.Stop()
	retired, closing := s.Retired, stream.Closing()
	var graceOver <-chan time.Time
	for err == nil {
		if s.drained() {
			return s.ending
		}
		next := received
		if s.messages >= messagesPerTick || s.bytes >= bytesPerTick {
			next = nil
		}
		select {
		case m := <-next:
			err = s.take(m)
		case <-ticker.C:
			err = s.tick(time.Now())
		case <-retired:
			retired = nil
			s.drain(s.Reason())
		case <-closing:
			closing, graceOver = nil, time.After(closingGrace)
			s.drain(errClosing)
		case <-graceOver:
			err = errClosing
		case err = <-reading:
		case err = <-writing:
		}
	}
	if errors.Is(err, io.EOF) {
		return s.ending
	}
	return err
}

var errClosing = fault.New(fault.Closing, "the node is closing").WithHint("connect again, or to another node")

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

func (s *session) join() error {
	d := s.d
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.sessions[s.App]) >= maxWorkers {
		return fault.New(fault.ThrottlingQuotaExceeded, "application %q has %d workers on this node, which is the limit", s.App, maxWorkers).
			WithHint("connect to another node, or stop a worker")
	}
	if d.pools[s.Generation] == nil {
		d.pools[s.Generation] = &pool{memory: d.o.Memory.Limit()}
	}
	s.pool, d.sessions[s.App] = d.pools[s.Generation], append(d.sessions[s.App], s)
	s.pool.workers = append(s.pool.workers, &s.credits)
	d.announce()
	d.wake()
	step(s.pool)
	return nil
}

// leave gives the worker's batches back, and returns their number.
func (s *session) leave(why error) int {
	d := s.d
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.sessions[s.App] = slices.DeleteFunc(d.sessions[s.App], func(o *session) bool { return o == s }); len(d.sessions[s.App]) == 0 {
		delete(d.sessions, s.App)
	}
	if s.pool.remove(&s.credits); len(s.pool.workers) == 0 {
		delete(d.pools, s.Generation)
	}
	s.credits.account.Release()
	d.announce()
	step(s.pool)
	for _, j := range s.credits.inFlight {
		j.done(Response{Lost: s.describeLoss(why)})
	}
	return len(s.credits.inFlight)
}

// describeLoss returns "" for a loss that no batch can have caused.
func (s *session) describeLoss(why error) string {
	if stall, ok := errors.AsType[budget.Stall](why); ok && stall.Contended { // it may only have been busy
		return ""
	}
	switch fault.CodeOf(why) {
	case fault.Closing, fault.AuthenticationFailed, fault.ThrottlingQuotaExceeded:
		return ""
	case fault.RequestTimedOut, fault.InvalidRequest:
		return fmt.Sprintf("worker %s was disconnected: %s", s.Name, fault.WordsOf(why).Message)
	}
	return fmt.Sprintf("worker %s has exited or lost its connection", s.Name)
}

// drain stops the batches for the worker. reason is nil if the worker has asked for that.
func (s *session) drain(reason error) {
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	if s.credits.draining {
		return
	}
	s.credits.draining, s.ending = true, reason
	s.send(&apiv1.WorkResponse{Kind: &apiv1.WorkResponse_Drain{Drain: &apiv1.WorkerDrain{Reason: wire.ErrorOf(reason)}}})
	s.d.announce()
	step(s.pool)
}

func (s *session) drained() bool {
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	return s.credits.draining && len(s.credits.inFlight) == 0
}

// excuse starts the timeouts anew at a time until which the node has not read the worker's stream. The caller holds the lock.
func (s *session) excuse(until time.Time) {
	if until.After(s.heard) {
		s.heard = until
	}
	if jobs := s.credits.inFlight; len(jobs) > 0 && until.After(jobs[0].started) {
		jobs[0].started = until
	}
}

// tick checks the timeouts, and sends heartbeats and announcements.
func (s *session) tick(now time.Time) error {
	s.messages, s.bytes = 0, max(0, s.bytes-bytesPerTick)
	if now.Sub(s.beat) > HeartbeatInterval-tickInterval/2 && len(s.out) == 0 {
		s.beat = now
		s.send(&apiv1.WorkResponse{Kind: &apiv1.WorkResponse_Heartbeat{Heartbeat: &apiv1.WorkerHeartbeat{}}})
	}
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	s.excuse(s.stream.HeldUp())
	if j := s.credits.overdue(now); j != nil {
		return fault.New(fault.RequestTimedOut, "a batch of actor type %s has had no result for %s", j.Batch.Type, j.Timeout).
			WithHint("look for a handler that hangs, or raise the timeout of the type")
	}
	if len(s.credits.inFlight) == 0 && now.Sub(s.heard) > SessionTimeout {
		return fault.New(fault.RequestTimedOut, "the worker has sent nothing for %s", SessionTimeout).
			WithHint("send a heartbeat every %s", HeartbeatInterval)
	}
	if !s.credits.throttledUntil.IsZero() { // one throttle time is capped, and the quota may have changed
		s.meter(Use{})
	}
	if now.Sub(s.d.announced) >= announceInterval {
		s.d.announce()
	}
	step(s.pool)
	return nil
}
