package jetstream

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// heldPort has the stream S of the subject s, and holds what is published until the test ends it. It is also the connection, and
// the router as far as a service without consumers needs one.
type heldPort struct {
	Port
	router.Sender
	leaderless atomic.Bool
	gone       chan struct{}

	mu      sync.Mutex
	ways    string // l for each batch that went to the log, i for each to the index
	held    []func(error)
	answers []string
	losses  []Loss
}

func holdPublishes(t *testing.T) (*heldPort, router.Session) {
	p := &heldPort{gone: make(chan struct{})}
	s := New(p, p, Options{Unstored: func(why Loss) { p.losses = append(p.losses, why) }})
	t.Cleanup(s.Close)
	return p, s.Open(p)
}

func (p *heldPort) MetadataVersion() uint64 { return 1 }
func (p *heldPort) Who() caller.Who         { return caller.Who{} }
func (p *heldPort) Gone() <-chan struct{}   { return p.gone }
func (p *heldPort) Hear(func([]byte))       {}

func (p *heldPort) ListQueues(_ broker.Who, _ time.Time, done func([]stream.Listed, error)) {
	done(nil, nil)
}

func (p *heldPort) Topics(broker.Who) []broker.Topic {
	c := config.Default()
	c.Stream = &config.Stream{Subjects: []string{"s"}, DuplicateWindow: time.Minute, AllowAtomic: true, AllowBatched: true}
	return []broker.Topic{{Name: "S", Partitions: make([]placement.Partition, 1), Config: &c}}
}

func (p *heldPort) Topic(who broker.Who, _ broker.TopicRef) (broker.Topic, error) {
	return p.Topics(who)[0], nil
}

func (p *heldPort) Leader(broker.Who, broker.TopicRef, record.Partition) broker.Leadership {
	if p.leaderless.Load() {
		return broker.Leadership{Known: true, Epoch: record.NoEpoch} // a guess
	}
	return broker.Leadership{Known: true}
}

func (p *heldPort) Produce(_ broker.Produce, done func(broker.Produced)) {
	p.hold("l", func(err error) { done(broker.Produced{Err: err}) })
}

func (p *heldPort) Publish(_ broker.At, q stream.Publish, done func(stream.Published, error)) {
	p.hold("i", func(err error) { done(stream.Published{Receipts: make([]stream.Receipt, len(q.Records))}, err) })
}

func (p *heldPort) hold(way string, end func(error)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ways, p.held = p.ways+way, append(p.held, end)
}

func (p *heldPort) Send(out []router.Outgoing) []int {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, o := range out {
		p.answers = append(p.answers, string(o.Header)+string(o.Payload))
	}
	return nil
}

// end waits until the reader can do no more, checks which ways batches have gone since the last time, and answers them.
func (p *heldPort) end(t *testing.T, want string, err error) {
	t.Helper()
	synctest.Wait()
	p.mu.Lock()
	ways, held := p.ways, p.held
	p.ways, p.held = "", nil
	p.mu.Unlock()
	if ways != want {
		t.Errorf("batches went %q, want %q", ways, want)
	}
	for _, end := range held {
		end(err)
	}
}

// offer is one read of messages; each is a header line, or empty.
func offer(c router.Session, headers ...string) {
	for _, h := range headers {
		m := nats.Message{Subject: []byte("s"), Reply: []byte("r")}
		if h != "" {
			m.Header = []byte("NATS/1.0\r\n" + h + "\r\n\r\n")
		}
		c.Publish(&m)
	}
	c.Flush()
}

const (
	withID        = "Nats-Msg-Id: 1"
	withCondition = "Nats-Expected-Last-Subject-Sequence: 0"
)

// Goal: batches of both ways are never in flight together, and after a condition all go to the index for a while. Method: hold
// the responses, in fake time.
func TestWaysTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c := holdPublishes(t)
		go func() { offer(c, "", ""); offer(c, "", withID, ""); offer(c, "") }()
		p.end(t, "ll", nil)
		p.end(t, "ii", nil)
		offer(c, "")
		p.end(t, "l", nil)
		for _, header := range []string{withCondition, ""} {
			offer(c, header)
			p.end(t, "i", nil)
		}
		<-time.After(conditionWindow)
		offer(c, "")
		p.end(t, "l", nil)
	})
}

// Goal: a reader waits while too much is in flight, and no longer than its connection lives. Method: offer more batches than fit.
func TestReaderWaitsForRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c := holdPublishes(t)
		const fit = maxSessionBytes / minBatchBytes
		go func() {
			for range 2*fit + 1 {
				offer(c, "")
			}
		}()
		p.end(t, strings.Repeat("l", fit), nil)
		synctest.Wait()
		close(p.gone)
		p.end(t, strings.Repeat("l", fit), nil)
	})
}

// Goal: a client is told to publish again by itself only where that cannot double a message. Method: take the leader away before
// and while batches are in flight.
func TestLeaderChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c := holdPublishes(t)
		p.leaderless.Store(true)
		time.AfterFunc(leaderWait/2, func() { p.leaderless.Store(false) })
		offer(c, withID, "", withID+"\r\n"+withCondition)
		p.end(t, "i", fault.New(fault.NotLeader, "moved"))
		p.leaderless.Store(true)
		began := time.Now()
		offer(c, "")
		offer(c, "")
		p.end(t, "", nil)
		again := string(noResponders)
		unknown := `{"error":{"code":503,"err_code":10008,"description":"JetStream system temporarily unavailable: moved"},"stream":"S","seq":0}`
		if !slices.Equal(p.answers, []string{again, unknown, unknown, again, again}) || time.Since(began) != leaderWait {
			t.Errorf("after %v: %q", time.Since(began), p.answers)
		}
		p.leaderless.Store(false)
		offer(c, withID)
		p.end(t, "i", nil)
		p.leaderless.Store(true) // the next election is waited for again
		time.AfterFunc(leaderWait/2, func() { p.leaderless.Store(false) })
		offer(c, withID)
		p.end(t, "i", nil)
	})
}

// Goal: a publish that is lost is counted where nobody is told, and only there. Method: each way to lose one, beside one with a reply.
func TestUnstoredPublishes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c := holdPublishes(t)
		both := func(header string) {
			c.Publish(&nats.Message{Subject: []byte("s"), Header: []byte("NATS/1.0\r\n" + header + "\r\n\r\n")})
			offer(c, header)
		}
		both("a: b")
		p.end(t, "l", nil)
		both("Nats-Incr: 1")
		both("a: b")
		p.end(t, "l", fault.New(fault.DiskFull, "full"))
		both(withID)
		p.end(t, "i", fault.New(fault.NotLeader, "moved"))
		p.leaderless.Store(true)
		both("a: b")
		if !slices.Equal(p.losses, []Loss{LossRefused, LossRefused, LossUnavailable, LossUnavailable}) {
			t.Error(p.losses)
		}
	})
}

// Goal: the tree finds what a look at every subject finds. Method: subjects that share their first tokens, so that it has to go back.
func TestMatcher(t *testing.T) {
	streams := map[string]*streamView{}
	for _, filter := range []string{"a", "a.b", "a.*.c", "*.b.d", "b.c.>", "*.*.*.e.f"} {
		streams[filter] = &streamView{name: filter, config: &config.Stream{Subjects: []string{filter}}}
	}
	m := newMatcher(streams)
	for _, subject := range []string{"a", "b", "a.b", "a.b.c", "a.b.d", "a.b.e", "b.c", "b.c.d.e", "a.b.c.e.f", "a.b.c.e.f.g", "x.b.d"} {
		var want *streamView
		for filter, st := range streams {
			if nats.Match(filter, subject) {
				want = st
			}
		}
		if got := m.find([]byte(subject)); got != want {
			t.Errorf("%s: %v, want %v", subject, got, want)
		}
	}
}
