package grpc

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// undescribed is a port that never responds to DescribeGroups.
type undescribed struct{ *heldPort }

func (undescribed) DescribeGroups(broker.Who, []string, time.Time, func([]broker.DescribedGroup)) {}

// Goal: a call that waits keeps a large request only until others need the memory. Method: a server stream, a Read and another unary
// call, in fake time; ten seconds in which nobody lacks memory are the control.
func TestWaitingCallsEndEarly(t *testing.T) {
	inBubble(t, func(*testing.T) broker.Port { return undescribed{newHeldPort()} }, func(b *bubble) {
		conn, long := b.dial(pace{}, pace{}), strings.Repeat("x", 100_000)
		watch, err := healthv1.NewHealthClient(conn).Watch(b.Context(), &healthv1.HealthCheckRequest{Service: long})
		b.check(err)
		_, err = watch.Recv()
		b.check(err)
		read, described := make(chan error, 1), make(chan error, 1)
		go func() {
			r := &apiv1.ReadRequest{MinBytes: 1, MaxWaitMs: 300_000, Partitions: []*apiv1.ReadPartition{{Topic: long}}}
			_, err := apiv1.NewRecordsClient(conn).Read(b.Context(), r)
			read <- err
		}()
		go func() {
			_, err := apiv1.NewGroupsClient(conn).DescribeGroups(b.Context(), &apiv1.DescribeGroupsRequest{Names: []string{long}})
			described <- err
		}()
		if b.after(10 * time.Second); b.requests.Usage(0).Used < 600_000 {
			b.Fatalf("%+v", b.requests.Usage(0))
		}
		defer b.requests.NoteWait()()
		if b.after(budget.Grace); b.requests.Usage(0).Used > 0 {
			b.Fatalf("%+v", b.requests.Usage(0))
		}
		b.check(<-read)
		_, err = watch.Recv()
		for _, err := range []error{err, <-described} {
			if !errors.Is(wire.RefusalOf(err), fault.ThrottlingQuotaExceeded) {
				b.Errorf("ended with %v", err)
			}
		}
	})
}

// Goal: a caller without credentials is not charged for more than may arrive. Method: a health check of 1 MiB.
func TestStrangersAreNotCharged(t *testing.T) {
	o := withTokens
	o.Requests = budget.NewPool(poolBytes)
	enterAt(t, o, func(e *entered) {
		ctx, cancel := context.WithTimeout(e.Context(), time.Second)
		defer cancel()
		_, err := healthv1.NewHealthClient(e.dial()).Check(ctx, &healthv1.HealthCheckRequest{Service: strings.Repeat("x", 1<<20)})
		if synctest.Wait(); !errors.Is(wire.RefusalOf(err), fault.InvalidRequest) || o.Requests.Usage(0).Used > budget.Allowance {
			e.Errorf("%v; %+v", err, o.Requests.Usage(0))
		}
	})
}

// Goal: credit for one record at a time does not keep a batch in memory, and skips none. Method: such credit, just within the limit.
func TestTricklingCredit(t *testing.T) {
	inBubble(t, func(t *testing.T) broker.Port {
		var records record.Builder
		for range 100 {
			if err := records.Append(&record.Record{Value: make([]byte, 1000)}); err != nil {
				t.Fatal(err)
			}
		}
		batch, err := records.Build(0, record.CodecGzip)
		if err != nil {
			t.Fatal(err)
		}
		return &fed{heldPort: newHeldPort(), batch: batch}
	}, func(b *bubble) {
		f, freed := b.fetch(b.healthy(), apiv1.Form_FORM_RECORDS, 1), 0
		for next := range int64(10) {
			if got := b.nextBatches(f).Records; len(got) != 1 || got[0].Offset != next {
				b.Fatalf("%d records in place of the one at offset %d", len(got), next)
			}
			if b.after(keepWithoutCredit * 9 / 10); b.responses.Usage(0).Used == 0 {
				freed++
			}
			b.check(f.Send(credit(1050)))
		}
		if freed != 5 {
			b.Errorf("the batch was freed %d times", freed)
		}
	})
}
