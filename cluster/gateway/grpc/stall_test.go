package grpc

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	rpc "google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/fault"
)

const poolBytes = 8 << 20

// bubble is a gateway in fake time. All its clients have one address.
type bubble struct {
	*testing.T
	l                   *bufconn.Listener
	requests, responses *budget.Pool

	mu  sync.Mutex
	log bytes.Buffer
}

func (b *bubble) Write(line []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.log.Write(line)
}

func (b *bubble) logged(texts ...string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, text := range texts {
		if !strings.Contains(b.log.String(), text) {
			return false
		}
	}
	return true
}

func (b *bubble) check(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// after lets time pass.
func (b *bubble) after(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func inBubble(t *testing.T, port func(*testing.T) broker.Port, test func(*bubble)) {
	synctest.Test(t, func(t *testing.T) {
		b := &bubble{T: t, l: bufconn.Listen(32 << 10), requests: budget.NewPool(poolBytes), responses: budget.NewPool(poolBytes)}
		ctx, cancel := context.WithCancel(context.Background())
		done := make(chan error, 1)
		o, p := Options{Requests: b.requests, Responses: b.responses, Logger: slog.New(slog.NewTextHandler(b, nil))}, port(t)
		go func() { done <- Serve(ctx, b.l, p, o) }()
		t.Cleanup(func() {
			cancel()
			b.check(<-done)
			b.after(time.Minute) // gRPC's own goroutines
			if requests, responses := b.requests.Usage(5), b.responses.Usage(5); requests.Used+responses.Used != 0 {
				t.Errorf("still held: %+v, %+v", requests, responses)
			}
		})
		test(b)
	})
}

// endless is a port whose log has batches of this size without end, and which acknowledges writes at once.
func endless(batchBytes int) func(*testing.T) broker.Port {
	return func(t *testing.T) broker.Port {
		p := newFullPort(t, batchBytes)
		p.answer()
		return p
	}
}

// line is a client's connection. After its first free bytes in a direction, it moves step bytes a second; with step 0, nothing.
type line struct {
	net.Conn
	in, out pace
	closed  chan struct{}
	close   sync.Once
}

type pace struct {
	limited    bool
	free, step int
}

func (l *line) allow(p *pace, n int) int {
	if !p.limited {
		return n
	}
	for p.free <= 0 { // it is negative after a transfer on a closed line
		select {
		case <-time.After(time.Second):
			p.free = p.step
		case <-l.closed:
			return n
		}
	}
	return min(n, p.free)
}

func (l *line) Read(b []byte) (int, error) {
	n, err := l.Conn.Read(b[:l.allow(&l.in, len(b))])
	l.in.free -= n
	return n, err
}

func (l *line) Write(b []byte) (written int, err error) {
	for err == nil && written < len(b) {
		var n int
		n, err = l.Conn.Write(b[written:][:l.allow(&l.out, len(b)-written)])
		written, l.out.free = written+n, l.out.free-n
	}
	return written, err
}

func (l *line) Close() error {
	l.close.Do(func() { close(l.closed) })
	return l.Conn.Close()
}

func (b *bubble) client(in, out pace) apiv1.RecordsClient {
	return apiv1.NewRecordsClient(b.dial(in, out))
}

func (b *bubble) dial(in, out pace) *rpc.ClientConn {
	conn, err := rpc.NewClient("passthrough:node", rpc.WithTransportCredentials(insecure.NewCredentials()),
		rpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			c, err := b.l.DialContext(ctx)
			return &line{Conn: c, in: in, out: out, closed: make(chan struct{})}, err
		}),
		rpc.WithDefaultCallOptions(rpc.ForceCodecV2(wire.Codec())), rpc.WithStaticStreamWindowSize(64<<10), rpc.WithDisableRetry())
	b.check(err)
	b.Cleanup(func() { _ = conn.Close() })
	return conn
}

func (b *bubble) healthy() apiv1.RecordsClient { return b.client(pace{}, pace{}) }

func (b *bubble) fetch(c apiv1.RecordsClient, form apiv1.Form, credit uint64) apiv1.Records_FetchClient {
	f, err := c.Fetch(b.Context())
	b.check(err)
	b.check(f.Send(&apiv1.FetchRequest{Command: &apiv1.FetchRequest_Start{Start: &apiv1.FetchStart{
		Form: form, CreditBytes: credit, Partitions: []*apiv1.FetchPartition{{Topic: "t", From: &apiv1.Position{At: &apiv1.Position_Offset{}}}},
	}}}))
	return f
}

func (b *bubble) nextBatches(f apiv1.Records_FetchClient) *apiv1.Batches {
	b.Helper()
	for {
		m, err := f.Recv()
		b.check(err)
		if got := m.GetBatches(); got != nil {
			return got.Data
		}
	}
}

func credit(n uint64) *apiv1.FetchRequest {
	return &apiv1.FetchRequest{Command: &apiv1.FetchRequest_CreditBytes{CreditBytes: n}}
}

func publish(ctx context.Context, c apiv1.RecordsClient, bytes int) error {
	_, err := c.Publish(ctx, &apiv1.PublishRequest{Topic: "t", Records: []*apiv1.Record{{Value: make([]byte, bytes)}}})
	return err
}

// Goal: a stream that is not read is reset with a status that clients retry, is logged, and frees what gRPC had queued. Other streams of
// its connection go on: an idle one, and one that holds back credit. Method: all three in each form, in fake time.
func TestUnreadStreamIsReset(t *testing.T) {
	for _, form := range []apiv1.Form{apiv1.Form_FORM_BATCHES, apiv1.Form_FORM_RECORDS} {
		inBubble(t, endless(50_000), func(b *bubble) {
			c := b.healthy()
			deaf, waiting := b.fetch(c, form, 1<<40), b.fetch(c, form, 1)
			idle, err := c.Produce(b.Context())
			b.check(err)
			next := b.nextBatches(waiting).NextOffset
			if b.after(budget.StallTimeout - time.Second); b.responses.Usage(0).Used < 50_000 || b.logged("cut off") {
				b.Fatalf("before the timeout: %+v", b.responses.Usage(0))
			}
			b.after(3 * time.Second)
			if u := b.responses.Usage(0); u.Used != 0 || u.CutOff != 1 || !b.logged("client cut off", "listener=grpc", "Records/Fetch", "bytes=") {
				b.Fatalf("%+v; log: %s", u, &b.log)
			}
			for err == nil {
				_, err = deaf.Recv()
			}
			if status.Code(err) != codes.Unavailable {
				b.Errorf("%s: ended with %v", form, err)
			}
			b.check(waiting.Send(credit(1 << 16)))
			if got := b.nextBatches(waiting).NextOffset; got != next+1 {
				b.Errorf("%s: offset %d follows %d", form, got, next)
			}
			b.check(idle.Send(rawRequest(1, batchOf(b, nil))))
			_, err = idle.Recv()
			b.check(err)
		})
	}
}

// Goal: fetched records do not wait in memory for credit, and none is skipped for that. Method: credit for one message of several, a
// pause, and credit for the rest.
func TestNothingIsHeldWithoutCredit(t *testing.T) {
	inBubble(t, endless(1000), func(b *bubble) {
		f, next := b.fetch(b.healthy(), apiv1.Form_FORM_RECORDS, 500), int64(0)
		for range 5 {
			for _, r := range b.nextBatches(f).Records {
				if next++; r.Offset != next-1 {
					b.Fatalf("offset %d in place of %d", r.Offset, next-1)
				}
			}
			if synctest.Wait(); b.responses.Usage(0).Used == 0 && next == 1 {
				b.Fatal("the batch is not held at first")
			}
			if b.after(2 * keepWithoutCredit); b.responses.Usage(0).Used != 0 {
				b.Fatalf("%+v", b.responses.Usage(0))
			}
			b.check(f.Send(credit(1009)))
		}
	})
}

// Goal: clients that do not read their sockets, or a byte a second, stay within the pool and are cut off, while others at their address
// write and read without waiting for that. Method: ten times as many as the pool has room for, in fake time.
func TestFrozenReaders(t *testing.T) {
	for _, step := range []int{0, 1} {
		inBubble(t, endless(700_000), func(b *bubble) {
			c := b.healthy()
			reader := b.fetch(c, apiv1.Form_FORM_BATCHES, 1)
			b.nextBatches(reader)
			const frozen = 40
			for range frozen {
				b.fetch(b.client(pace{true, 200, step}, pace{}), apiv1.Form_FORM_BATCHES, 1<<40)
			}
			synctest.Wait()
			if u := b.responses.Usage(0); u.Used > poolBytes/2 || u.Waiting < frozen-5 {
				b.Fatalf("%+v", u)
			}
			began := time.Now()
			b.check(publish(b.Context(), c, 100_000))
			b.check(reader.Send(credit(1 << 20)))
			if b.nextBatches(reader); time.Since(began) > 0 {
				b.Errorf("a healthy client has waited for %s", time.Since(began))
			}
			b.after(frozen * 3 * time.Second / 2)
			if u := b.responses.Usage(0); u.CutOff < frozen-5 || u.Waiting > 0 {
				b.Errorf("%+v", u)
			}
		})
	}
}

// Goal: canceling a call does not hide what gRPC still holds of it while the socket is not read. Method: one such call, in fake time.
func TestCanceledCallsStayCharged(t *testing.T) {
	inBubble(t, endless(900_000), func(b *bubble) {
		c := b.client(pace{true, 200, 0}, pace{})
		ctx, cancel := context.WithCancel(b.Context())
		time.AfterFunc(time.Second, cancel)
		if _, err := c.Read(ctx, &apiv1.ReadRequest{Partitions: []*apiv1.ReadPartition{{Topic: "t"}}}); status.Code(err) != codes.Canceled {
			b.Fatal(err)
		}
		if b.after(time.Second); b.responses.Usage(0).Used < 900_000 {
			b.Errorf("%+v", b.responses.Usage(0))
		}
		if b.after(budget.StallTimeout); b.responses.Usage(0).Used > 0 || !b.logged("Records/Read") {
			b.Errorf("%+v", b.responses.Usage(0))
		}
	})
}

// Goal: deadlines count progress, not size. Method: a request and a response that each take three times the timeout, in fake time.
func TestSlowTransfersFinish(t *testing.T) {
	inBubble(t, endless(900_000), func(b *bubble) {
		slow, began := pace{true, 1000, 10_000}, time.Now()
		b.check(publish(b.Context(), b.client(pace{}, slow), 900_000))
		b.nextBatches(b.fetch(b.client(slow, pace{}), apiv1.Form_FORM_BATCHES, 1))
		if took := time.Since(began); took < 5*budget.StallTimeout || b.logged("cut off") {
			b.Errorf("after %s: %s", took, &b.log)
		}
	})
}

// Goal: half a request holds memory only until others need it, its client gets a retriable error, and small requests pass meanwhile.
// Method: more senders than the pool has room for stop after 10 kB, in calls and in streams, in fake time.
func TestHalfRequests(t *testing.T) {
	inBubble(t, endless(1), func(b *bubble) {
		const senders, bytes = 20, 380_000
		ended := make(chan error, senders)
		for i := range senders {
			c := b.client(pace{}, pace{true, 10_000, 0})
			go func() {
				if i%2 == 0 {
					ended <- publish(b.Context(), c, bytes)
					return
				}
				p, err := c.Produce(b.Context())
				if err == nil && p.Send(rawRequest(1, make([]byte, bytes))) == nil {
					_, err = p.Recv()
				}
				ended <- err
			}()
		}
		synctest.Wait()
		if u := b.requests.Usage(0); u.Used > poolBytes/2 || u.Used < 2*bytes || u.Waiting == 0 {
			b.Fatalf("%+v", u)
		}
		began := time.Now()
		if b.check(publish(b.Context(), b.healthy(), 100)); time.Since(began) > 0 {
			b.Errorf("a small request has waited for %s", time.Since(began))
		}
		for range senders {
			if err := wire.RefusalOf(<-ended); !errors.Is(err, fault.RequestTimedOut) {
				b.Errorf("ended with %v", err)
			}
		}
		if synctest.Wait(); !b.logged("Records/Publish", "Records/Produce", "memory that others need") {
			b.Errorf("log: %s", &b.log)
		}
	})
}

// Goal: large requests from many at once stay within the pool, including what gRPC reads ahead, and wait instead of failing. On one
// connection some may be refused with the cause, and the others finish. Method: ten times the pool at a port that is slow to respond.
func TestLargeRequestsWait(t *testing.T) {
	for _, shared := range []bool{false, true} {
		var port *heldPort
		inBubble(t, func(*testing.T) broker.Port { port = newHeldPort(); return port }, func(b *bubble) {
			const senders, bytes = 40, 2 << 20
			var sent atomic.Int64
			ended, c := make(chan error, senders), b.healthy()
			for range senders {
				if !shared {
					c = b.healthy()
				}
				go func(c apiv1.RecordsClient) {
					err := publish(b.Context(), c, bytes)
					if err == nil {
						sent.Add(1)
					}
					ended <- err
				}(c)
			}
			b.after(5 * time.Second)
			if u := b.requests.Usage(0); u.Used > poolBytes || port.held() > poolBytes/bytes || port.held() == 0 {
				b.Errorf("%d requests at the port; %+v", port.held(), u)
			}
			port.answer()
			for range senders {
				if err := wire.RefusalOf(<-ended); err != nil && (!shared || !errors.Is(err, fault.ThrottlingQuotaExceeded)) {
					b.Errorf("shared %v: %v", shared, err)
				}
			}
			if sent.Load() == 0 || b.logged("cut off") {
				b.Errorf("%d have finished; log: %s", sent.Load(), &b.log)
			}
		})
	}
}

// Goal: a request is refused before decoding makes it sixty times as large. Method: empty records; a few of them are the control.
func TestDecodingIsCharged(t *testing.T) {
	inBubble(t, endless(1), func(b *bubble) {
		for records, want := range map[int]codes.Code{10_000: codes.OK, 200_000: codes.ResourceExhausted} {
			_, err := b.healthy().Publish(b.Context(), &apiv1.PublishRequest{Topic: "t", Records: make([]*apiv1.Record, records)})
			if synctest.Wait(); status.Code(err) != want {
				b.Errorf("%d records: %v", records, err)
			}
		}
	})
}
