//go:build node || integration

package security

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/proto/access"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/query"
)

// An account saves up one second's worth. So one use of overdraft bytes leaves a debt, however slow the machine is.
const (
	quotaRate = 100_000
	overdraft = 125_000
	trifle    = 10
	debt      = (overdraft - quotaRate) * time.Second / quotaRate
)

// spender is a user who may read and write everything, and has a topic of the same name.
type spender struct {
	*client.Client
	t    *testing.T
	w    *world
	name string
}

// spend moves a value of some bytes through the listener, and returns when it has arrived.
type spend func(bytes int)

func (w *world) newSpender(t *testing.T, name string) spender {
	w.addTopic(t, name)
	w.allow(t, name, access.Topic, "*", access.Read, access.Write)
	w.allow(t, name, access.Group, "*", access.Read)
	return spender{w.goClient(t, remote.WithTLS(w.certificateOf(t, name))), t, w, name}
}

// noise is a record that no compression makes smaller. Its key is its size.
func noise(topic string, bytes int) client.Record {
	r := client.Record{Topic: topic, Key: []byte(strconv.Itoa(bytes)), Value: make([]byte, bytes)}
	_, _ = rand.Read(r.Value) // it never fails
	return r
}

func (s spender) produces() spend {
	return func(bytes int) {
		_, err := s.Produce(within(s.t), noise(s.name, bytes))
		check(s.t, err)
	}
}

// polls writes each record from inside when the last one is read, so that no response has two.
func (s spender) polls(poll func(context.Context) ([]client.Record, error)) spend {
	return func(bytes int) {
		ctx, r := within(s.t), noise(s.name, bytes)
		_, err := s.w.Client().Produce(ctx, r)
		check(s.t, err)
		check(s.t, awaitValue(ctx, poll, string(r.Value)))
	}
}

func (s spender) fetches() spend {
	k := s.Consumer()
	s.t.Cleanup(k.Close)
	check(s.t, k.Assign(within(s.t), s.name, client.FromEarliest()))
	return s.polls(k.Poll)
}

func (s spender) consumes() spend {
	g, err := s.Group(within(s.t), s.name, []string{s.name}, client.WithStart(client.FromEarliest()))
	check(s.t, err)
	return s.polls(g.Poll)
}

func (s spender) takes() spend {
	q := s.Queue(s.name, s.name)
	check(s.t, q.Ensure(within(s.t), client.QueueConfig{}))
	return s.polls(func(ctx context.Context) ([]client.Record, error) {
		taken, err := q.Take(ctx, 1)
		if err != nil {
			return nil, err
		}
		return []client.Record{taken[0].Record}, q.Ack(ctx, taken...)
	})
}

// queries runs an application that keeps a row of each size, and has the user read those by their keys.
func (s spender) queries(read func(ctx context.Context, g query.Get) (value []byte, err error)) spend {
	b := topology.NewBuilder(s.name)
	topology.From(b, topology.NewTopic(s.name, serde.String, serde.Bytes)).ToTable(topology.KV("s", serde.String, serde.Bytes))
	topo, err := b.Build()
	check(s.t, err)
	ended := make(chan error, 1)
	go func() { ended <- s.w.Run(s.t.Context(), topo) }()
	s.t.Cleanup(func() { check(s.t, <-ended) })
	ctx, gets, look := within(s.t), map[int]query.Get{}, time.NewTicker(5*time.Millisecond)
	defer look.Stop()
	for _, bytes := range []int{overdraft, trifle} {
		r := noise(s.name, bytes)
		_, err := s.w.Client().Produce(ctx, r)
		check(s.t, err)
		gets[bytes] = query.Get{Target: query.Target{App: s.name, Store: "s"}, Row: r.Key, Owner: r.Key}
	}
	for ; ; <-look.C {
		got, err := s.w.QueryRow(ctx, gets[trifle]) // it fails while the application starts
		if got.Found {
			break
		}
		if ctx.Err() != nil {
			s.t.Fatalf("the last row is not in the store: %v", err)
		}
	}
	return func(bytes int) {
		if value, err := read(within(s.t), gets[bytes]); err != nil || len(value) < bytes {
			s.t.Fatalf("%d bytes of a row of %d: %v", len(value), bytes, err)
		}
	}
}

func (s spender) getsRow() spend {
	return s.queries(func(ctx context.Context, g query.Get) ([]byte, error) {
		got, err := s.QueryRow(ctx, g)
		return got.Value, err
	})
}

func (s spender) scansRows() spend {
	return s.queries(func(ctx context.Context, g query.Get) ([]byte, error) {
		page, err := s.QueryPage(ctx, query.Scan{Target: g.Target, Lo: g.Row, Hi: fmt.Appendf(nil, "%s\x00", g.Row)})
		if len(page.Rows) != 1 {
			return nil, cmp.Or(err, fmt.Errorf("a page of %d rows", len(page.Rows)))
		}
		return page.Rows[0].Value, err
	})
}

// getsRows makes the call itself: the Go client does so only while others are under way.
func (s spender) getsRows() spend {
	rows := apiv1.NewRowsClient(s.w.grpcConn(s.t, s.w.certificateOf(s.t, s.name)))
	return s.queries(func(ctx context.Context, g query.Get) (value []byte, err error) {
		stream, err := rows.GetRows(ctx, &apiv1.GetRowsRequest{
			Target: &apiv1.StoreTarget{App: g.App, Store: g.Store}, Keys: []*apiv1.RowKey{{Row: g.Row, Owner: g.Owner}},
		})
		for err == nil {
			var part *apiv1.GetRowsResponse
			part, err = stream.Recv()
			for _, a := range part.GetAnswers() {
				value = a.GetRow().GetValue()
			}
		}
		if errors.Is(err, io.EOF) {
			return value, nil
		}
		return nil, err
	})
}

// pauses is how many the quotas have asked for, by limit. A limit without any is left out.
func (w *world) pauses() map[string]string {
	page, counts := httptest.NewRecorder(), map[string]string{}
	w.MetricsHandler().ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/", nil))
	for line := range strings.SplitSeq(page.Body.String(), "\n") {
		if rest, ok := strings.CutPrefix(line, `millstream_security_throttles_total{limit="`); ok {
			if limit, count, _ := strings.Cut(rest, `"} `); count != "0" {
				counts[limit] = count
			}
		}
	}
	return counts
}

// holds fails unless one user is held back, by that limit alone, and the other not.
func (w *world) holds(t *testing.T, limit string, held, free spend) {
	free(overdraft)
	free(trifle)
	if got := w.pauses(); len(got) > 0 {
		t.Errorf("pauses of a user without a quota: %v", got)
	}

	begun := time.Now()
	for ctx := within(t); len(w.pauses()) == 0 && ctx.Err() == nil; { // on a slow machine a debt may pass without a pause
		held(overdraft)
		held(trifle)
	}
	if took, got := time.Since(begun), w.pauses(); took < debt || len(got) != 1 || got[limit] == "" {
		t.Errorf("held for %s with the pauses %v, want at least %s by %s alone", took, got, debt, limit)
	}
}

// Goal: the quota of a user holds in every way of writing and reading by gRPC, for that user and limit alone, until it is removed.
// Method: a use beyond the burst and a small one, which has to wait for the debt. Pauses are counted by node, so each way has its
// own. The controls are the same work by another user, and by the same one on the same connection once the limit is gone.
func TestGRPCQuotasHold(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		limit string
		way   func(spender) spend
	}{
		"Produce": {access.ProduceBytes, spender.produces}, "Fetch": {access.FetchBytes, spender.fetches},
		"Consume": {access.FetchBytes, spender.consumes}, "Take": {access.FetchBytes, spender.takes},
		"GetRow": {access.FetchBytes, spender.getsRow}, "GetRows": {access.FetchBytes, spender.getsRows},
		"ScanRows": {access.FetchBytes, spender.scansRows},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			admin, of := w.goClient(t, remote.WithPassword("admin", adminPassword)), access.Entity{User: access.Party{Name: "held"}}
			held, free := c.way(w.newSpender(t, "held")), c.way(w.newSpender(t, "free"))
			// The other limit stays to the end, so that the listener goes on asking the meter.
			both := map[string]float64{access.ProduceBytes: quotaRate, access.FetchBytes: quotaRate}
			check(t, admin.AlterQuotas(within(t), access.QuotaChange{Entity: of, Set: both}))
			w.holds(t, c.limit, held, free)

			check(t, admin.AlterQuotas(within(t), access.QuotaChange{Entity: of, Remove: []string{c.limit}}))
			held(trifle) // a stream may have been asking the meter while the limit went
			before := w.pauses()
			held(overdraft)
			held(trifle)
			if after := w.pauses(); !maps.Equal(before, after) {
				t.Errorf("without the limit, the pauses go from %v to %v", before, after)
			}
		})
	}
}
