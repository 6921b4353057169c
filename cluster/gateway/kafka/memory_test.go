package kafka

import (
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
)

const (
	mib        = 1 << 20
	shareBytes = 48 * mib // of a node with a limit of 384 MiB
	// cutOffTime is how long a stalled client can keep memory that others need.
	cutOffTime = 3 * time.Second
)

// shares is a node's memory for requests and for responses.
type shares struct{ requests, responses *budget.Pool }

func newShares(each int64) shares { return shares{budget.NewPool(each), budget.NewPool(each)} }

func (s shares) set(o *Options) { o.Requests, o.Responses = s.requests, s.responses }
func (s shares) Used() int64    { return s.requests.Usage(0).Used + s.responses.Usage(0).Used }
func (s shares) Waiting() int   { return s.requests.Usage(0).Waiting + s.responses.Usage(0).Waiting }

func (s shares) options() (o Options) {
	s.set(&o)
	return o
}

// fill lets another client hold all of both shares.
func (s shares) fill() {
	s.requests.Account("other").Force(s.requests.Limit())
	s.responses.Account("other").Force(s.responses.Limit())
}

// logText is a log that a test may read while it is written.
type logText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logText) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// smallNode is a listener with little memory, in fake time. All its clients have one address, and no socket buffers.
type smallNode struct {
	shares
	t     *testing.T
	port  *memPort
	dial  func() *raw
	seen  *ledger
	log   *logText
	batch []byte // half a MiB
}

// withSmallNode runs a test, and checks that all memory is given back afterwards.
func withSmallNode(t *testing.T, security listener.Security, test func(n *smallNode)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		n := &smallNode{shares: newShares(shareBytes), t: t, port: newMemPort(), seen: &ledger{}, log: &logText{}}
		n.batch = testBatch(strings.Repeat("x", mib/2), 1)
		n.port.topic("t", 1)
		o := n.options()
		o.Observer, o.Security, o.Logger = n.seen, security, slog.New(slog.NewTextHandler(n.log, nil))
		var stop func()
		n.dial, stop = servePipes(t, n.port, o)
		defer func() {
			if stop(); !t.Failed() && n.Used() != 0 {
				t.Errorf("%d bytes are not given back", n.Used())
			}
		}()
		test(n)
	})
}

func (n *smallNode) produceRequest() kmsg.Request {
	return produceRequest(9, "t", record.TopicID{}, 0, n.batch)
}

func (n *smallNode) produce(r *raw, batches int) *raw {
	n.t.Helper()
	for range batches {
		if p := r.ask(n.produceRequest()).(*kmsg.ProduceResponse).Topics[0].Partitions[0]; p.ErrorCode != 0 {
			n.t.Fatalf("produce: %+v", p)
		}
	}
	return r
}

// greedyFetch has the limits of a client's defaults, as if the topic had many partitions.
func greedyFetch(from int64) *kmsg.FetchRequest {
	req := fetchRequest(12, "t", record.TopicID{}, from)
	req.MaxBytes, req.Topics[0].Partitions[0].PartitionMaxBytes, req.MaxWaitMillis = 50*mib, 50*mib, 500
	return req
}

// consume reads the batches from from to at least to, checks that none is missing, and returns the next offset.
func (n *smallNode) consume(r *raw, from, to int64) int64 {
	n.t.Helper()
	for polls := 0; from < to; polls++ {
		p := r.ask(greedyFetch(from)).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		if p.ErrorCode != 0 || polls > 1000 {
			n.t.Fatalf("error code %d at offset %d after %d polls", p.ErrorCode, from, polls)
		}
		for rest := p.RecordBatches; len(rest) > 0; from++ {
			b, after, err := record.Next(rest)
			if rest = after; err != nil || int64(b.BaseOffset()) != from {
				n.t.Fatalf("no batch at offset %d: %v", from, err)
			}
		}
	}
	return from
}

// freeze opens connections that each send some bytes, and then neither send nor read.
func (n *smallNode) freeze(connections int, sent []byte) {
	for range connections {
		r := n.dial()
		go func() { _, _ = r.nc.Write(sent) }() // it fails when the connection is closed
		synctest.Wait()
	}
}

func framesOf(count int, req kmsg.Request) []byte {
	return []byte(strings.Repeat(string(formatter.AppendRequest(nil, req, 1)), count))
}

// takes fails unless work is done within a fake time. Then it lets the node finish what is due, such as reporting a cut-off.
func (n *smallNode) takes(what string, most time.Duration, work func()) {
	n.t.Helper()
	began := time.Now()
	if work(); time.Since(began) > most {
		n.t.Fatalf("%s took %s, want at most %s", what, time.Since(began), most)
	}
	synctest.Wait()
}

func (n *smallNode) holdsAtMost(pool *budget.Pool, most int64) {
	n.t.Helper()
	if used := pool.Usage(0).Used; used > most {
		n.t.Fatalf("%d bytes are held, want at most %d", used, most)
	}
}

// Goal: a thousand consumers that do not read stay within the share, and keep out nobody at their address. Method: they send one fetch
// or several; writes, metadata and a consumer from before take no fake time, and a new consumer waits for one cut-off.
func TestFrozenConsumers(t *testing.T) {
	integration.Slow(t)
	for _, pipelined := range []int{1, 5} {
		withSmallNode(t, listener.Security{}, func(n *smallNode) {
			producer, consumer := n.produce(n.dial(), 40), n.dial()
			at := n.consume(consumer, 0, 1)
			n.freeze(1000, framesOf(pipelined, greedyFetch(0)))
			n.holdsAtMost(n.responses, shareBytes)
			n.takes("a write", 0, func() { n.produce(producer, 2); n.produce(n.dial(), 1) })
			n.takes("metadata", 0, func() { n.dial().ask(metadataRequest(9, nil, false)) })
			n.takes("a consumer from before", 0, func() { n.consume(consumer, at, 43) })
			n.takes("a new consumer", cutOffTime, func() {
				r := n.dial()
				if p := r.ask(greedyFetch(0)).(*kmsg.FetchResponse).Topics[0].Partitions[0]; len(p.RecordBatches) == 0 {
					n.t.Error("its first response has no records")
				}
				n.consume(r, 0, 43)
			})
			if log := n.log.String(); !strings.Contains(log, "client cut off") || !strings.Contains(log, "client_id=raw") {
				n.t.Errorf("the log is:\n%s", log)
			}
		})
	}
}

// Goal: consumers that freeze after they have kept up stay within the share too, and lose nothing. Method: a hundred read, fetch again
// and freeze; some are cut off, and one continues on a new connection.
func TestConsumersFreezeWhileCatchingUp(t *testing.T) {
	withSmallNode(t, listener.Security{}, func(n *smallNode) {
		producer, consumers := n.produce(n.dial(), 40), make([]*raw, 100)
		for i := range consumers {
			consumers[i] = n.dial()
			n.consume(consumers[i], 39, 40)
		}
		for _, r := range consumers {
			r.send(greedyFetch(1))
			synctest.Wait()
		}
		n.holdsAtMost(n.responses, shareBytes)
		n.takes("a write", 0, func() { n.produce(producer, 1) })
		n.takes("a consumer that continues", cutOffTime, func() { n.consume(n.dial(), 1, 41) })
		if causes := n.seen.causes(); len(causes) == 0 || causes[0] != CauseTimeout {
			n.t.Errorf("connections ended for %v", causes)
		}
	})
}

// Goal: a long poll holds next to nothing while it waits. Method: a thousand at the end of a topic.
func TestLongPollsHoldLittle(t *testing.T) {
	withSmallNode(t, listener.Security{}, func(n *smallNode) {
		req := greedyFetch(0)
		req.MaxWaitMillis = 60_000
		n.freeze(1000, framesOf(1, req))
		if !n.port.takenAre(0, 1000) || n.Used() > 1000*4*elementBytes {
			n.t.Fatalf("%d bytes are held", n.Used())
		}
	})
}

// Goal: half-sent requests stay within the share, and keep out nobody at their address. Method: a thousand of each kind; a producer from
// before takes no fake time, and a new one waits for one cut-off.
func TestHalfSentRequests(t *testing.T) {
	largest := framed(keyMetadata, 9, true, maxControl)
	for _, half := range [][]byte{
		framesOf(1, produceRequest(9, "t", record.TopicID{}, 0, make([]byte, 1_000_000)))[:20_000], append(largest, make([]byte, 20_000)...),
	} {
		withSmallNode(t, listener.Security{}, func(n *smallNode) {
			producer := n.produce(n.dial(), 1)
			n.freeze(1000, half)
			n.holdsAtMost(n.requests, shareBytes/2)
			n.takes("a producer from before", 0, func() { n.produce(producer, 10) })
			n.takes("metadata", 0, func() { n.dial().ask(metadataRequest(9, nil, false)) })
			n.takes("a new producer", cutOffTime, func() { n.produce(n.dial(), 10) })
			<-time.After(cutOffTime)
			if causes := n.seen.causes(); len(causes) == 0 || causes[0] != CauseTimeout || !strings.Contains(n.log.String(), "is incomplete") {
				n.t.Errorf("connections ended for %v; the log is:\n%s", causes, n.log)
			}
		})
	}
}

// Goal: large responses to small requests, and many small ones, are bounded too. Method: connections that do not read ask for the
// metadata of 20,000 partitions, or pipeline the smallest request.
func TestUnreadListings(t *testing.T) {
	integration.Slow(t)
	for connections, sent := range map[int][]byte{
		150: framesOf(1, metadataRequest(9, nil, false)), 300: framesOf(500, &kmsg.ApiVersionsRequest{}),
	} {
		withSmallNode(t, listener.Security{}, func(n *smallNode) {
			for i := range 20 {
				n.port.topic(fmt.Sprint("wide", i), 1000)
			}
			n.freeze(connections, sent)
			n.holdsAtMost(n.responses, shareBytes+shareBytes/4+int64(connections)*budget.Allowance)
			if !n.responses.Contended() {
				n.t.Fatalf("only %d bytes are charged", n.Used())
			}
			n.takes("a write", 0, func() { n.produce(n.dial(), 1) })
			n.takes("the metadata of a topic", 0, func() { n.dial().ask(metadataRequest(9, []string{"t"}, false)) })
			n.takes("all metadata", 2*cutOffTime, func() {
				if got := n.dial().ask(metadataRequest(9, nil, false)).(*kmsg.MetadataResponse); len(got.Topics) != 21 {
					n.t.Errorf("%d topics", len(got.Topics))
				}
			})
		})
	}
}

// Goal: a client that is slow but moves is cut off only while others need its memory, and the log then names its user. Method: it sends
// a request and reads a response at 8 KiB a second, with and without TLS; then again, while another client holds both shares.
func TestSlowClients(t *testing.T) {
	const step = 8 << 10
	serverTLS, clientTLS := testTLS(t)
	for _, config := range []*tls.Config{nil, serverTLS} {
		withSmallNode(t, (&wordLogins{}).entrance(config), func(n *smallNode) {
			dial := func() *raw {
				r := n.dial()
				if config != nil {
					secure := clientTLS("")
					secure.InsecureSkipVerify = true // the fake time is before the certificate's
					r = r.secured(secure)
				}
				r.logIn("ann")
				return r
			}
			send := func(r *raw) (err error) {
				for rest := framesOf(1, n.produceRequest()); len(rest) > 0 && err == nil; <-time.After(time.Second) {
					_, err = r.nc.Write(rest[:min(step, len(rest))])
					rest = rest[min(step, len(rest)):]
				}
				return err
			}
			read := func(r *raw) (err error) {
				for i := 0; i < len(n.batch)/step && err == nil; i++ {
					<-time.After(time.Second)
					_, err = io.CopyN(io.Discard, r.r, step)
				}
				return err
			}
			r := dial()
			if err := send(r); err != nil {
				n.t.Fatalf("a slow request: %v", err)
			}
			r.answer()
			r.send(greedyFetch(0))
			if err := read(r); err != nil {
				n.t.Fatalf("a slow response: %v", err)
			}
			listener.Abort(r.nc)

			producer, consumer := dial(), dial()
			consumer.send(greedyFetch(0))
			synctest.Wait()
			for _, pool := range []*budget.Pool{n.requests, n.responses} {
				other := pool.Account("other")
				other.Force(shareBytes / 2)
				defer other.Release()
				defer pool.NoteWait()()
			}
			if u := n.responses.Usage(2); u.Holders[1].Client != "User:ann" {
				n.t.Errorf("the holders are %+v", u.Holders)
			}
			if send(producer) == nil || read(consumer) == nil || strings.Count(n.log.String(), "listener=kafka user=ann") != 2 {
				n.t.Errorf("they were not cut off; the log is:\n%s", n.log)
			}
		})
	}
}

// Goal: a request that can never fit is refused with the cause, and one just below is served. Method: Metadata with as many topics as a
// share of 4 MiB has room for, and one more.
func TestRequestThatCannotFit(t *testing.T) {
	log, names := &logText{}, slices.Repeat([]string{"t"}, 5*mib/elementBytes+1)
	synctest.Test(t, func(t *testing.T) { // the first request overfills the share, so a client that is slow in real time would be cut off
		o := newShares(4 * mib).options()
		o.Logger = slog.New(slog.NewTextHandler(log, nil))
		dial, stop := servePipes(t, newMemPort(), o)
		defer stop()
		r := dial()
		r.ask(metadataRequest(8, names[1:], false))
		r.send(metadataRequest(8, names, false))
		r.closed()
	})
	if !strings.Contains(log.String(), "this node has memory for 10240") {
		t.Errorf("the log is:\n%s", log)
	}
}

// wideFetch begins a session of 1,000 partitions.
func (n *smallNode) wideFetch() *kmsg.FetchRequest {
	n.port.topic("wide", 1000)
	req := fetchRequest(12, "wide", record.TopicID{}, 0)
	req.SessionEpoch = epochBegin
	for t := &req.Topics[0]; len(t.Partitions) < 1000; {
		p := t.Partitions[0]
		p.Partition = int32(len(t.Partitions))
		t.Partitions = append(t.Partitions, p)
	}
	return req
}

// Goal: the sessions of all listeners take a quarter of the share of responses at most, one client leaves room for others, and fetch
// sessions leave room for share sessions. Method: many of both kinds with 1,000 partitions, at two listeners.
func TestSessionsCountInTheShare(t *testing.T) {
	withSmallNode(t, listener.Security{}, func(n *smallNode) {
		second, stop := servePipes(n.t, n.port, n.options())
		defer stop()
		share := &kmsg.ShareFetchRequest{Version: 1, GroupID: new("g"), MemberID: new("m"), Topics: make([]kmsg.ShareFetchRequestTopic, 1)}
		for p := range int32(1000) {
			share.Topics[0].Partitions = append(share.Topics[0].Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p})
		}
		before := int64(0)
		for _, req := range []kmsg.Request{n.wideFetch(), share} {
			for range 15 {
				n.dial().ask(req)
				second().ask(req)
			}
			synctest.Wait()
			if n.Used() < before+mib || n.Used() > shareBytes/4 || n.responses.Session("other").SessionRoom() < shareBytes/16 {
				n.t.Errorf("sessions hold %d bytes after api key %d", n.Used(), req.Key())
			}
			before = n.Used()
		}
	})
}

// Goal: a request that waits keeps its memory, and that of the requests after it, only until others need it. Method: waits of an hour,
// with listings after them or with padding; a minute in which nobody lacks memory is the control.
func TestLongWaitsEndEarly(t *testing.T) {
	poll, join := greedyFetch(0), joinRequest(3, "g", "")
	poll.MaxWaitMillis, join.RebalanceTimeoutMillis, join.SessionTimeoutMillis = 3_600_000, 3_600_000, 600_000
	listings, padded := framesOf(3, &kmsg.ListGroupsRequest{}), append(framesOf(1, poll), make([]byte, mib)...)
	binary.BigEndian.PutUint32(padded, uint32(len(padded)-4))
	for name, sent := range map[string][]byte{
		"fetches": slices.Concat(framesOf(50, poll), listings), "join": slices.Concat(framesOf(1, join), listings), "padding": padded,
	} {
		withSmallNode(t, listener.Security{}, func(n *smallNode) {
			n.dial().ask(join) // the next member waits for this one to join again
			r := n.dial()
			r.write(sent)
			go func() { _, _ = io.Copy(io.Discard, r.r) }()
			<-time.After(time.Minute)
			if synctest.Wait(); n.Used() < 3*listingBytes {
				n.t.Fatalf("%s: only %d bytes are held", name, n.Used())
			}
			defer n.requests.NoteWait()()
			defer n.responses.NoteWait()()
			<-time.After(cutOffTime)
			if synctest.Wait(); n.Used() > 0 || len(n.seen.causes()) > 0 {
				n.t.Errorf("%s: %d bytes are held; connections ended for %v", name, n.Used(), n.seen.causes())
			}
		})
	}
}

// Goal: a session can wait again after a long poll has ended early. Method: its next fetch has a new rest, and all partitions.
func TestSessionAfterAnEarlyEnd(t *testing.T) {
	s := &fetchSession{partitions: make([]sessionPartition, minPartitionsToPark)}
	for i := range s.partitions {
		s.partitions[i].place = &broker.Resting{}
	}
	fc, first := &fetchCall{c: &conn{s: &server{port: newMemPort()}}}, s.take()
	fc.ask(broker.Fetch{Rest: first}, s, discard)()
	if next := s.take(); next == nil || next == first || len(s.ask()) != minPartitionsToPark {
		t.Errorf("the rest is %p after %p, and %d partitions are active", next, first, len(s.active))
	}
}
