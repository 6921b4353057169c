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

// The least uses, which ask what is owed of a quota. A client pays that before its next work, not after the last one: so no
// answer waits in memory, and giving a call up saves nothing.
var (
	aWrite = listener.Use{Produced: 1, Busy: 1}
	aRead  = listener.Use{Fetched: 1, Busy: 1}
	aCall  = listener.Use{Busy: 1}
)

// metered reports whether there is a quota at all.
func (d *door) metered() bool { return d.o.Security.Quotas != nil && d.o.Security.Quotas.Any() }

// used counts a use, which is paid for before the next.
func (d *door) used(who broker.Who, use listener.Use) {
	use.Deferred = true
	if d.metered() {
		d.o.Security.Quotas.Charge(who, use)
	}
}

// owed is how long who has to pause before a use of the kind of least.
func (d *door) owed(who broker.Who, least listener.Use) time.Duration {
	if !d.metered() || d.life.Err() != nil {
		return 0
	}
	return d.o.Security.Quotas.Charge(who, least)
}

// pay is listener.Pay at this door.
func (d *door) pay(stop <-chan struct{}, who broker.Who, least listener.Use, owed time.Duration) bool {
	return listener.Pay(stop, d.draining, owed, func() time.Duration { return d.owed(who, least) })
}

// payUp blocks until who may go on, or ctx ends.
func (d *door) payUp(ctx context.Context, who broker.Who, least listener.Use) error {
	if !d.pay(ctx.Done(), who, least, d.owed(who, least)) {
		return ctx.Err()
	}
	return nil
}

// meter holds a unary call to its quotas. DescribeCluster is free: clients tell by it whether a member is alive.
func (d *door) meter(ctx context.Context, method string, req any, call func(context.Context) (any, error)) (any, error) {
	if !d.metered() || !strings.HasPrefix(method, ownMethods) || method == apiv1.Topics_DescribeCluster_FullMethodName {
		return call(ctx)
	}
	who, least := whoOf(ctx), aCall
	switch req.(type) { // Read is charged by its reader
	case *apiv1.PublishRequest:
		least = aWrite
	case *apiv1.TakeRequest, *apiv1.GetRowRequest, *apiv1.ScanRowsRequest:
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

// work adds up how long one goroutine has worked for a client, without its waits. Nil measures nothing.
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

// take stops, and returns what has come together since it was called last.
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

// waits says that a call waits from now on, until what it returns is called.
func waits(ctx context.Context) (over func()) {
	if w, _ := ctx.Value(workKey{}).(*work); w.rest() {
		return w.begin
	}
	return func() {}
}

// answerOf is broker.Await, of which the asking is work and the rest is not.
func answerOf[A any](ctx context.Context, ask func(done func(A))) (A, error) {
	over := func() {}
	defer func() { over() }()
	return broker.Await(ctx, func(done func(A)) {
		ask(done)
		over = waits(ctx)
	})
}

// opened is opener.records, whose time counts for who: it may decompress.
func (d *door) opened(who broker.Who, o *opener, room int) ([]*apiv1.Record, int, error) {
	if d.metered() {
		begun := time.Now()
		defer func() { d.used(who, listener.Use{Busy: time.Since(begun)}) }()
	}
	return o.records(room)
}
