package grpc

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	rpc "google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/proto/access"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// tokens takes the token "good" for a minute, and "slow" after five seconds.
type tokens struct{ listener.Authenticator }

func (tokens) Token(_ context.Context, _ listener.Origin, token string) (*caller.Principal, error) {
	switch token {
	case "slow":
		<-time.After(5 * time.Second)
	case "good":
	default:
		return nil, fault.New(fault.AuthenticationFailed, "wrong")
	}
	return &caller.Principal{Name: token, Expires: time.Now().Add(time.Minute)}, nil
}

func (tokens) Check(p *caller.Principal) error {
	if time.Now().After(p.Expires) {
		return fault.New(fault.AuthenticationFailed, "expired")
	}
	return nil
}

// counted is a listener that counts what is read of its connections.
type counted struct {
	*bufconn.Listener
	read atomic.Int64
}

type countedConn struct {
	net.Conn
	l *counted
}

func (l *counted) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return countedConn{c, l}, err
}

func (c countedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.l.read.Add(int64(n))
	return n, err
}

// fed is a port that has a batch for each reader of partition 0, and lets everybody read until it is shut.
type fed struct {
	*heldPort
	batch []byte
	shut  atomic.Bool
}

func (p *fed) Fetch(f broker.Fetch, done func(broker.Fetched)) func() {
	got := broker.Fetched{Release: func() {}}
	for _, q := range f.Partitions {
		got.Partitions = append(got.Partitions, broker.FetchedPartition{HighWatermark: 9})
		if q.Partition == 0 {
			got.Partitions[len(got.Partitions)-1].Batches = [][]byte{p.batch}
		}
	}
	done(got)
	return func() {}
}

func (p *fed) Authorize(broker.Who, access.Operation, access.Resource) error {
	if p.shut.Load() {
		return fault.TopicDenied
	}
	return nil
}

// entered is a listener with authentication, in fake time.
type entered struct {
	*testing.T
	l    *counted
	port *fed
}

func enterAt(t *testing.T, o Options, test func(e *entered)) {
	synctest.Test(t, func(t *testing.T) {
		e := &entered{T: t, l: &counted{Listener: bufconn.Listen(1 << 20)}, port: &fed{heldPort: newHeldPort()}}
		e.port.answer()
		var b record.Builder
		e.must(b.Append(&record.Record{Value: make([]byte, 3000)}))
		var err error
		e.port.batch, err = b.Build(0, record.CodecNone)
		e.must(err)
		done := make(chan error, 1)
		go func() { done <- Serve(t.Context(), e.l, e.port, o) }()
		t.Cleanup(func() { e.must(<-done) })
		test(e)
	})
}

func (e *entered) must(err error) {
	e.Helper()
	if err != nil {
		e.Fatal(err)
	}
}

func (e *entered) dial() *rpc.ClientConn {
	conn, err := rpc.NewClient("passthrough:door", rpc.WithTransportCredentials(insecure.NewCredentials()),
		rpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return e.l.DialContext(ctx) }))
	e.must(err)
	e.Cleanup(func() { e.must(conn.Close()) })
	return conn
}

func (e *entered) bearing(token string) context.Context {
	return metadata.AppendToOutgoingContext(e.Context(), wire.Authorization, "Bearer "+token)
}

func publishing(bytes int) *apiv1.PublishRequest {
	return &apiv1.PublishRequest{Topic: "t", Records: []*apiv1.Record{{Value: make([]byte, bytes)}}}
}

var withTokens = Options{Security: listener.Security{Authenticator: tokens{}}, MaxStreams: 40}

// Goal: before authentication little is read of a connection, and yet a large first message is no mistake. Method: 900 KB with a
// wrong token, and with one that takes five seconds to check, beside more calls than an unauthorized client may begin.
func TestLittleIsReadBeforeTheLogin(t *testing.T) {
	enterAt(t, withTokens, func(e *entered) {
		_, err := apiv1.NewRecordsClient(e.dial()).Publish(e.bearing("wrong"), publishing(900_000))
		if <-time.After(listener.AuthTimeout); status.Code(err) != codes.Unauthenticated || e.l.read.Swap(0) > preAuthBytes {
			e.Errorf("with a wrong token: %v", err)
		}
		records, ended := apiv1.NewRecordsClient(e.dial()), make(chan error)
		for range 2 * preAuthCalls {
			go func() {
				_, err := records.Publish(e.bearing("slow"), publishing(30_000))
				ended <- err
			}()
		}
		if <-time.After(4 * time.Second); e.l.read.Load() > preAuthBytes {
			e.Errorf("%d bytes are read while the token is checked", e.l.read.Load())
		}
		for range 2 * preAuthCalls {
			e.must(<-ended)
		}
		if e.l.read.Load() < 900_000 {
			e.Errorf("only %d bytes are counted in all", e.l.read.Load())
		}
	})
}

// Goal: unauthenticated clients get health, but few calls of it, no place of others, and no more time than a pending connection gets.
// Method: more watchers than the listener has places, then a call with an authentication.
func TestStrangersGetHealth(t *testing.T) {
	enterAt(t, withTokens, func(e *entered) {
		var last healthv1.Health_WatchClient
		for range withTokens.MaxStreams {
			health := healthv1.NewHealthClient(e.dial())
			for i := range preAuthChecks + 1 {
				w, err := health.Watch(e.Context(), &healthv1.HealthCheckRequest{})
				e.must(err)
				if _, err = w.Recv(); (err == nil) != (i < preAuthChecks) {
					e.Fatalf("watch %d: %v", i, err)
				} else if err == nil {
					last = w
				}
			}
		}
		begun := time.Now()
		_, err := apiv1.NewRecordsClient(e.dial()).Publish(e.bearing("good"), publishing(1))
		e.must(err)
		if _, err := last.Recv(); err == nil || time.Since(begun) > listener.AuthTimeout {
			e.Errorf("a stranger's watch ends after %s: %v", time.Since(begun), err)
		}
	})
}

// Goal: a silent stream ends with its authentication, and says that it had one. Method: a token of a minute. The control is a
// wrong one.
func TestStreamEndsWithItsLogin(t *testing.T) {
	enterAt(t, withTokens, func(e *entered) {
		records := apiv1.NewRecordsClient(e.dial())
		for token, lasts := range map[string]time.Duration{"wrong": 0, "good": time.Minute + listener.RecheckInterval} {
			begun := time.Now()
			s, err := records.Produce(e.bearing(token))
			e.must(err)
			_, err = s.Recv()
			if over := len(s.Trailer()[wire.LoginOver]) > 0; status.Code(err) != codes.Unauthenticated || time.Since(begun) != lasts ||
				over != (token == "good") {
				e.Errorf("%s: after %s: %v, %v", token, time.Since(begun), err, s.Trailer())
			}
		}
	})
}

var bothPartitions = &apiv1.ReadRequest{Partitions: []*apiv1.ReadPartition{{Topic: "t"}, {Topic: "t", Partition: 1}}}

// Goal: what a read has found is not handed out when the permission is gone by then, and no other partition is skipped for it.
// Method: a port that answers Fetch and refuses Authorize; partition 1 has records that did not fit the response.
func TestReadAsksAgainAfterItsWait(t *testing.T) {
	enterAt(t, withTokens, func(e *entered) {
		records := apiv1.NewRecordsClient(e.dial())
		for _, shut := range []bool{false, true} {
			e.port.shut.Store(shut)
			a, err := records.Read(e.bearing("good"), bothPartitions)
			e.must(err)
			if first := a.Partitions[0]; errors.Is(wire.Refusal(first.Error), fault.TopicDenied) != shut || (len(first.Data.Records) == 0) != shut ||
				a.Partitions[1].Data.NextOffset != 0 {
				e.Errorf("shut %v: %v", shut, a)
			}
		}
	})
}

// thousand is a quota of 1000 bytes a second, written and read together.
type thousand struct{ paidAt atomic.Int64 }

func (*thousand) Any() bool { return true }

func (q *thousand) Charge(_ caller.Who, use listener.Use) time.Duration {
	if use.Produced+use.Fetched == 0 {
		return 0
	}
	now := time.Now().UnixNano()
	q.paidAt.Store(max(q.paidAt.Load(), now) + int64(use.Produced+use.Fetched)*int64(time.Millisecond))
	return min(time.Duration(q.paidAt.Load()-now), listener.MaxThrottleTime)
}

// Goal: every way of writing and reading is held to a quota, also where the debt is more than one pause, and whatever commands
// cut waits short. Method: four times 3000 bytes, or 30,000, at 1000 a second: the last one comes when three are paid for.
func TestQuotasPause(t *testing.T) {
	type way func(e *entered, records apiv1.RecordsClient) (once func() error)
	publish := func(bytes int) way {
		return func(e *entered, records apiv1.RecordsClient) func() error {
			return func() error { _, err := records.Publish(e.Context(), publishing(bytes)); return err }
		}
	}
	for name, c := range map[string]struct {
		way
		takes time.Duration
	}{
		"publish": {publish(3000), 9 * time.Second}, "publish much": {publish(30_000), 90 * time.Second},
		"read": {func(e *entered, records apiv1.RecordsClient) func() error {
			return func() error { _, err := records.Read(e.Context(), bothPartitions); return err }
		}, 9 * time.Second},
		"produce": {func(e *entered, records apiv1.RecordsClient) func() error {
			s, err := records.Produce(e.Context())
			e.must(err)
			return func() error {
				e.must(s.Send(&apiv1.ProduceRequest{Topic: "t", Partition: new(int32), Content: &apiv1.ProduceRequest_Batches{Batches: e.port.batch}}))
				_, err := s.Recv()
				return err
			}
		}, 9 * time.Second},
		"fetch": {(*entered).restlessFetch, 9 * time.Second},
	} {
		enterAt(t, Options{Security: listener.Security{Quotas: &thousand{}}}, func(e *entered) {
			once, begun := c.way(e, apiv1.NewRecordsClient(e.dial())), time.Now()
			for range 4 {
				e.must(once())
			}
			if took := time.Since(begun); took < c.takes || took > c.takes+time.Second {
				e.Errorf("%s takes %s, want %s", name, took, c.takes)
			}
		})
	}
}

// restlessFetch reads one batch at a time, and interrupts the question for each.
func (e *entered) restlessFetch(records apiv1.RecordsClient) func() error {
	s, err := records.Fetch(e.Context())
	e.must(err)
	e.must(s.Send(&apiv1.FetchRequest{Command: &apiv1.FetchRequest_Start{Start: &apiv1.FetchStart{
		Form: apiv1.Form_FORM_BATCHES, Partitions: []*apiv1.FetchPartition{{Topic: "t", From: &apiv1.Position{At: &apiv1.Position_Offset{}}}},
	}}}))
	return func() error {
		e.must(s.Send(&apiv1.FetchRequest{Command: &apiv1.FetchRequest_CreditBytes{CreditBytes: uint64(len(e.port.batch))}}))
		e.must(s.Send(&apiv1.FetchRequest{Command: &apiv1.FetchRequest_Add{}}))
		for {
			if a, err := s.Recv(); err != nil || a.GetBatches() != nil {
				return err
			}
		}
	}
}

// Goal: the time of a request is what the listener works, not what it waits. Method: a second of each, and of work again.
func TestWorkLeavesWaitsOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, w := withWork(t.Context())
		w.begin()
		_, err := answerOf(ctx, func(done func(bool)) {
			<-time.After(time.Second)
			time.AfterFunc(time.Minute, func() { done(true) })
		})
		if <-time.After(time.Second); err != nil || w.take() != 2*time.Second || w.take() != 0 {
			t.Errorf("%v, %+v", err, w)
		}
	})
}
