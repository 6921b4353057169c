package grpc

import (
	"context"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
)

// The smallest uses, which query the throttle time of a quota. A client is throttled before its next work, not after the last, so
// no response waits in memory and canceling a call does not avoid it.
var (
	aWrite = listener.Use{Produced: 1, Busy: 1}
	aRead  = listener.Use{Fetched: 1, Busy: 1}
	aBatch = listener.Use{Produced: 1, Fetched: 1, Busy: 1} // of a worker
	aCall  = listener.Use{Busy: 1}
)

// metered reports whether any quota exists.
func (d *door) metered() bool { return d.o.Security.Quotas != nil && d.o.Security.Quotas.Any() }

// used charges a use. The client is throttled before its next one.
func (d *door) used(who broker.Who, use listener.Use) {
	use.Deferred = true
	if d.metered() {
		d.o.Security.Quotas.Charge(who, use)
	}
}

// owed is the throttle time of who before a use of the same kind as least.
func (d *door) owed(who broker.Who, least listener.Use) time.Duration {
	if !d.metered() || d.life.Err() != nil {
		return 0
	}
	return d.o.Security.Quotas.Charge(who, least)
}

// pay is listener.Throttle for this gateway.
func (d *door) pay(stop <-chan struct{}, who broker.Who, least listener.Use, owed time.Duration) bool {
	return listener.Throttle(stop, d.draining, owed, func() time.Duration { return d.owed(who, least) })
}

// payUp blocks until who is within its quota, or ctx ends.
func (d *door) payUp(ctx context.Context, who broker.Who, least listener.Use) error {
	if !d.pay(ctx.Done(), who, least, d.owed(who, least)) {
		return ctx.Err()
	}
	return nil
}

// meter applies quotas to a unary call. DescribeCluster is exempt, because clients use it to check that a node is alive.
func (d *door) meter(ctx context.Context, method string, req any, call func(context.Context) (any, error)) (any, error) {
	if !d.metered() || !strings.HasPrefix(method, ownMethods) || method == apiv1.Topics_DescribeCluster_FullMethodName {
		return call(ctx)
	}
	who, least := whoOf(ctx), aCall
	switch req.(type) { // Read is charged by its reader
	case *apiv1.PublishRequest, *apiv1.CallActorRequest, *apiv1.SendToActorRequest, *apiv1.ControlActorsRequest:
		least = aWrite
	case *apiv1.TakeRequest, *apiv1.GetRowRequest, *apiv1.ScanRowsRequest, *apiv1.GetActorStateRequest, *apiv1.ListActorsRequest,
		*apiv1.DescribeActorRequest, *apiv1.ListBlockedActorsRequest:
		least = aRead
	}
	if err := d.payUp(ctx, who, least); err != nil {
		return nil, err
	}
	if least == aWrite {
		d.used(who, listener.Use{Produced: proto.Size(req.(proto.Message))})
	}
	ctx, work := withWork(ctx)
	work.begin()
	answer, err := call(ctx)
	use := listener.Use{Busy: work.take()}
	if least == aRead && err == nil {
		use.Fetched = proto.Size(answer.(proto.Message))
	}
	d.used(who, use)
	return answer, err
}

// work measures how long one goroutine has worked for a client, without its waits. A nil work measures nothing.
type work struct {
	since time.Time // zero while it waits
	busy  time.Duration
}

type workKey struct{}

func withWork(ctx context.Context) (context.Context, *work) {
	w := &work{}
	return context.WithValue(ctx, workKey{}, w), w
}

func (w *work) begin() { w.since = time.Now() }

// take stops the clock, and returns the time measured since its last call.
func (w *work) take() time.Duration {
	w.rest()
	busy := w.busy
	w.busy = 0
	return busy
}

func (w *work) rest() (was bool) {
	if w == nil || w.since.IsZero() {
		return false
	}
	w.busy += time.Since(w.since)
	w.since = time.Time{}
	return true
}

// waits stops a call's work clock until the returned function is called.
func waits(ctx context.Context) (over func()) {
	if w, _ := ctx.Value(workKey{}).(*work); w.rest() {
		return w.begin
	}
	return func() {}
}

// answerOf is broker.Await. Sending the request counts as work; waiting for the response does not.
func answerOf[A any](ctx context.Context, ask func(done func(A))) (A, error) {
	over := func() {}
	defer func() { over() }()
	return broker.Await(ctx, func(done func(A)) {
		ask(done)
		over = waits(ctx)
	})
}

// opened is opener.records, with its time charged to who, because it may decompress.
func (d *door) opened(who broker.Who, o *opener, room int) ([]*apiv1.Record, int, error) {
	if d.metered() {
		begun := time.Now()
		defer func() { d.used(who, listener.Use{Busy: time.Since(begun)}) }()
	}
	return o.records(room)
}
