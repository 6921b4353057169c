package grpc

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/internal/unsent"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/fault"
)

// callMemory is the memory of one call, unary or not. It lasts until both the handler has returned and the HTTP/2 stream has ended: gRPC
// keeps unsent messages after the handler.
type callMemory struct {
	c       *flow
	id      uint32
	method  string
	changed chan struct{} // holds a value after a change for which receive waits
	aborted chan struct{} // closed when the handler must return abortErr
	heldUp  atomic.Int64  // when a request has last waited for memory, in Unix nanoseconds; the largest value while it waits

	// open sets these.
	client    string
	user      string
	single    bool // the client sends one message
	placed    bool // it counts for Options.MaxStreams
	responses *unsent.Account

	// The connection's lock guards the rest.
	in, out             messageScanner
	announced           []int64         // the lengths of the requests that have begun to arrive, and are not admitted
	arrived, admitted   int64           // bytes since the stream began
	regular, restricted *budget.Account // for requests
	requests            *budget.Account // the one that has the last request
	request             int64           // charged for the last request
	waitingSince        time.Time       // see reviewWait; zero until that has seen the request
	receiving           bool            // the handler waits for the client
	unwritten           []int64         // what is charged for each response that is not written yet
	inputEnded          bool
	finished, ended     bool // the handler has returned; the HTTP/2 stream is closed
	abortErr            error
	cancelWait          context.CancelFunc // ends the wait of a unary call
	inWatch, outWatch   *budget.Watch      // nil while there is no slow transfer
	resetTimer          *time.Timer
}

type memoryKey struct{}

func memoryOf(ctx context.Context) *callMemory { return ctx.Value(memoryKey{}).(*callMemory) }

// open begins a call that has been authenticated. Unless it fails, the caller must call finish. Error: fault.ThrottlingQuotaExceeded.
func (s *callMemory) open(ctx context.Context, single bool) error {
	d, user := s.c.d, ""
	if p := principalOf(ctx); p != nil {
		user = p.Name
	}
	client, placed := budget.ClientName(user, s.c.address), !isStranger(ctx)
	if placed {
		if err := d.places.Take(client); err != nil {
			return err
		}
	}
	if user != "" {
		s.c.account.Rename(client)
	}
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	s.client, s.user, s.single, s.placed = client, user, single, placed
	s.regular, s.responses = d.o.Requests.Account(client), d.responses.Account(client)
	s.requests = s.regular
	return nil
}

// finish notes that the handler has returned.
func (s *callMemory) finish() {
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	s.finished = true
	s.releaseRequest()
	s.setReceiving(false)
	s.releaseIfDone()
}

// receive admits the next request, and then has gRPC read it into m. It blocks until the request has arrived.
func (s *callMemory) receive(ctx context.Context, m any, read func(any) error) error {
	whole, err := s.admit(ctx)
	if err != nil {
		return err
	}
	in := &incoming{s: s, message: m}
	if whole || !s.single { // the interceptor of a stream returns when it is aborted
		err = read(in)
	} else {
		select {
		case err = <-s.c.d.beside(s.method, func() error { return read(in) }):
		case <-s.aborted:
			return s.abortErr
		}
	}
	if !whole {
		s.c.mu.Lock()
		s.setReceiving(false)
		s.c.keepsUp = s.c.keepsUp || err == nil
		s.c.mu.Unlock()
	}
	if err != nil {
		return err
	}
	return in.refusal
}

// admit waits for the next request to begin, and for its memory. whole reports that reading it will not block.
func (s *callMemory) admit(ctx context.Context) (whole bool, err error) {
	length, begun, err := s.awaitRequest(ctx)
	if err != nil || !begun || length > MaxMessageBytes {
		return true, err // gRPC reports the end of the input, and a request that is too large
	}
	if length > preAuthRequestBytes && isStranger(ctx) {
		return false, fault.New(fault.InvalidRequest, "a request without credentials may have %d bytes, not %d", preAuthRequestBytes, length).
			WithHint("check the name of the service")
	}
	cost := 2*length + requestBytes // it is copied when it is decoded
	if err := s.takeRequest(ctx, cost); err != nil {
		return false, err
	}
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	if s.request = cost; s.finished || s.ended {
		s.releaseRequest()
		return false, context.Canceled
	}
	early := s.early()
	s.admitted += prefixBytes + length
	s.c.addEarly(s.early() - early)
	whole = s.hasArrived(s.admitted)
	s.setReceiving(!whole)
	if s.mayEndEarly() {
		s.c.scheduleReview()
	}
	return whole, nil
}

// awaitRequest releases the previous request, and returns the length of the next. begun is false at the end of the input.
func (s *callMemory) awaitRequest(ctx context.Context) (length int64, begun bool, err error) {
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	s.releaseRequest()
	defer s.setReceiving(false)
	for len(s.announced) == 0 {
		if s.inputEnded {
			return 0, false, nil
		}
		s.setReceiving(s.single) // a stream of requests may be idle
		s.c.mu.Unlock()
		select {
		case <-s.changed:
		case <-s.aborted:
			err = s.abortErr
		case <-ctx.Done():
			err = ctx.Err()
		}
		s.c.mu.Lock()
		if err != nil {
			return 0, false, err
		}
	}
	length, s.announced = s.announced[0], s.announced[1:]
	if s.requests = s.regular; !s.c.keepsUp && !s.hasArrived(s.admitted+prefixBytes+length) {
		if s.restricted == nil {
			s.restricted = s.c.d.o.Requests.Restricted(s.client)
		}
		s.requests = s.restricted
	}
	return length, true, nil
}

func (s *callMemory) takeRequest(ctx context.Context, cost int64) error {
	d := s.c.d
	if s.single && cost > budget.Allowance { // such a call must be able to end its waits when it is refused
		var cancel context.CancelFunc
		ctx, cancel = s.untilAborted(ctx)
		defer cancel()
		if d.payUp(ctx, whoOf(ctx), aWrite) != nil { // or it would hold the memory while it is throttled
			return s.cause(ctx)
		}
	}
	if s.requests.TakeNow(cost) {
		return nil
	}
	begun := d.o.Now()
	s.heldUp.Store(math.MaxInt64)
	waited, ok := s.requests.Take(ctx.Done(), cost)
	s.heldUp.Store(time.Now().UnixNano())
	if waited {
		d.o.Observer.Throttled(d.o.Now().Sub(begun))
	}
	if !ok {
		return s.cause(ctx)
	}
	return nil
}

// untilAborted returns a context that ends when the call is aborted. A call has one at a time.
func (s *callMemory) untilAborted(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	if s.cancelWait = cancel; s.abortErr != nil {
		cancel()
	}
	return ctx, cancel
}

// cause is the reason why a wait with ctx has ended.
func (s *callMemory) cause(ctx context.Context) error { return s.causeOf(ctx.Err()) }

// causeOf returns the reason why the call was aborted in place of an error that follows from that.
func (s *callMemory) causeOf(err error) error {
	select {
	case <-s.aborted:
		return s.abortErr
	default:
		return err
	}
}

// keepRequest takes over the charge of the last request, for work that outlasts the next receive or the handler. At most the given
// bytes stay charged, until release. release may be called twice, and reports whether this was the first time.
func (s *callMemory) keepRequest(most int64) (release func() bool) {
	s.c.mu.Lock()
	account, n := s.requests, min(s.request, most)
	s.request -= n
	s.releaseRequest()
	s.c.mu.Unlock()
	var released atomic.Bool
	return func() bool {
		first := released.CompareAndSwap(false, true)
		if first {
			account.Give(n)
		}
		return first
	}
}

// dropRequest releases the last request, which the handler no longer refers to.
func (s *callMemory) dropRequest() { s.keepRequest(0) }

// sending charges a response that gRPC gets next, until it is written.
func (s *callMemory) sending(m any) {
	n := sizeOf(m)
	s.responses.Force(n)
	s.queue(n)
}

// awaitSending is sending for a message of a stream. It blocks until there is memory for the encoded form.
func (s *callMemory) awaitSending(ctx context.Context, m any) error {
	n := sizeOf(m)
	if s.responses.Covers(n) {
		s.responses.Force(n)
	} else if !s.responses.Take(ctx.Done(), n) {
		return ctx.Err()
	}
	s.queue(n)
	return nil
}

func (s *callMemory) queue(charged int64) {
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	s.unwritten = append(s.unwritten, charged)
	s.c.scheduleReview()
}

// trySending is sending for a response that may be dropped. It reports false if there is no memory for it.
func (s *callMemory) trySending(m any) bool {
	n := sizeOf(m)
	if !s.responses.Admit(n) {
		return false
	}
	s.queue(n)
	return true
}

// sizeOf is the size of an encoded response without its raw batches, which their reader has charged.
func sizeOf(m any) int64 {
	switch m := m.(type) {
	case *wire.ReadAnswer:
		return int64(proto.Size(m.Response))
	case proto.Message:
		return int64(proto.Size(m))
	}
	return 0
}

func (s *callMemory) ofWorker() bool { return s.method == apiv1.Workers_Work_FullMethodName }

// cutOffReader ends a call whose client does not read.
func (s *callMemory) cutOffReader(stall budget.Stall) {
	s.cutOff(stall, fault.New(fault.RequestTimedOut, "the responses are not read: %w", stall).WithHint("read the stream, or give less credit"))
	if repeatable(s.method) {
		s.c.reset(s)
	} else {
		s.c.disconnect()
	}
}

// cutOffSender ends a call whose client does not send the rest of a request.
func (s *callMemory) cutOffSender(stall budget.Stall) {
	s.cutOff(stall, fault.New(fault.RequestTimedOut, "the request has not arrived: %w", stall).WithHint("retry, and check the network"))
}

func (s *callMemory) cutOff(stall budget.Stall, err error) {
	s.c.d.o.Observer.Stuck(s.method)
	s.c.d.cutOffs.Add(listener.CutOff{User: s.user, Remote: s.c.RemoteAddr().String(), Method: s.method, Held: stall.Held, Why: stall})
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	s.abort(err)
}

// The methods below need the connection's lock.

func (s *callMemory) early() int64 { return max(0, s.arrived-s.admitted) }

// incomplete reports whether a part of an admitted request is still to come.
func (s *callMemory) incomplete() bool { return s.arrived < s.admitted }

// hasArrived reports whether gRPC can read the request that ends at this byte without waiting. It also reads the end of a single one.
func (s *callMemory) hasArrived(end int64) bool {
	return s.arrived >= end && (s.inputEnded || !s.single)
}

func (s *callMemory) receivedData(piece []byte, ends bool) {
	early, announced := s.early(), len(s.announced)
	s.in.scan(piece, &s.announced)
	if len(s.announced) > announced && s.admitted > 0 && !s.ofWorker() {
		s.responses.MarkReading() // a further request, such as credit; a worker's heartbeats say nothing about its reading
	}
	s.arrived += int64(len(piece))
	s.c.addEarly(s.early() - early)
	s.inWatch.Moved(len(piece))
	if s.inputEnded = s.inputEnded || ends; ends || len(s.announced) > announced {
		notify(s.changed)
	}
}

func (s *callMemory) wroteData(piece []byte) {
	s.outWatch.Moved(len(piece))
	n := min(s.out.scan(piece, nil), len(s.unwritten))
	for _, charged := range s.unwritten[:n] {
		s.waitingSince = time.Time{}
		if charged > 0 {
			s.responses.Give(charged)
		}
	}
	if s.unwritten = s.unwritten[n:]; len(s.unwritten) == 0 {
		s.outWatch.End()
		s.outWatch = nil
	}
}

func (s *callMemory) setReceiving(is bool) {
	if s.receiving = is && !s.finished; s.receiving {
		s.c.scheduleReview()
		notify(s.c.roomChanged)
		return
	}
	s.inWatch.End()
	s.inWatch = nil
}

// review begins to watch the transfers that are in progress.
func (s *callMemory) review() {
	s.reviewWait()
	if s.receiving && s.inWatch == nil {
		s.inWatch = s.requests.Watch(s.c.d.o.StallTimeout, s.cutOffSender).Receiving(s.c.socket)
		s.inWatch.Begin()
	}
	if len(s.unwritten) > 0 && s.outWatch == nil {
		timeout := s.c.d.o.StallTimeout
		if s.ofWorker() { // it may read its next batch only when it has handled the last
			timeout *= 2
		}
		s.outWatch = s.responses.Watch(timeout, s.cutOffReader).Probe(s.c.probeBlockedWrites())
		s.outWatch.Begin()
	}
}

func (s *callMemory) abort(err error) {
	if s.abortErr != nil {
		return
	}
	s.abortErr = err
	close(s.aborted)
	if s.cancelWait != nil {
		s.cancelWait()
	}
}

// end notes that the HTTP/2 stream is closed, so gRPC holds nothing of it.
func (s *callMemory) end() {
	if s.ended {
		return
	}
	delete(s.c.streams, s.id)
	s.ended = true
	s.c.addEarly(-s.early())
	notify(s.c.roomChanged)
	s.setReceiving(false)
	s.outWatch.End()
	s.outWatch = nil
	if s.resetTimer != nil {
		s.resetTimer.Stop()
		s.c.resetting.Add(-1)
	}
	s.releaseIfDone()
}

func (s *callMemory) releaseRequest() {
	s.requests.Give(s.request)
	s.request, s.waitingSince = 0, time.Time{}
}

func (s *callMemory) releaseIfDone() {
	if !s.finished || !s.ended {
		return
	}
	s.responses.Close()
	if s.placed {
		s.c.d.places.Give(s.client)
	}
}
