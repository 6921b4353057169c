//go:build node || integration

package host

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/host/assignor"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/query"
)

// Goal: a second copy takes half of the tasks while the others stay as they are, either copy answers for all rows, Kafka's tools
// see the assignments, and after a clean stop the other goes on long before the session is over; nothing is lost or repeated.
// Method: count words through all that, with a session that outlasts the test.
func TestTwoCopies(t *testing.T) {
	s := newScene(t)
	long := Config{SessionTimeout: 10 * time.Minute}
	first := s.start(long, s.wordCount())
	s.send(50)
	s.counted(first)
	alone := s.runs(first, 4)

	second := s.start(long, s.wordCount())
	for r := (app.Report{}); len(r.Tasks) < 2; r, _ = second.Report(s.app) {
		s.send(1)
	}
	s.runs(second, 2)
	for _, stays := range s.runs(first, 2).Tasks {
		if !slices.ContainsFunc(alone.Tasks, func(was app.Task) bool { return was.Task == stays.Task && was.Epoch == stays.Epoch }) {
			t.Errorf("task %s has begun again", stays.Task)
		}
	}
	s.counted(first)
	s.counted(second)
	for word, want := range s.sent {
		if n, ok, err := topology.Get(s.ctx, second, s.app, perWord, word, topology.WaitRunning()); n != want || !ok || err != nil {
			t.Errorf("%s: %d, %v, %v; want %d", word, n, ok, err, want)
		}
	}
	s.await(func() error {
		groups, err := kadm.NewClient(s.client).DescribeGroups(s.ctx, s.app)
		if read := groups.AssignedPartitions(); err != nil || len(read) != 2 || len(read[s.app+"-lines"]) != partitions {
			return fmt.Errorf("the group reads %v: %v", read, err)
		}
		return nil
	})

	s.send(50)
	s.must(first.stop())
	s.runs(second, 4)
	s.counted(second)
	s.saidOnce()
}

// Goal: a copy that is cut off from its group commits nothing once the other has its tasks, stops answering, and comes back with
// new task attempts; the other takes over from its standbys. Method: exactly once; the group goes on without it while it still
// has a lease.
func TestCopyThatIsCutOff(t *testing.T) {
	s, cut := newScene(t), new(atomic.Bool)
	topo := s.wordCount(topology.ExactlyOnce(), topology.Standbys(1))
	zombie, heir := s.start(Config{SessionTimeout: 6 * time.Second, cutOff: cut.Load}, topo), s.start(Config{}, topo)
	s.send(50)
	s.runs(heir, 2)
	before := s.runs(zombie, 2)
	s.counted(zombie)
	stateful := before.Tasks[1]
	if !slices.Contains(stateful.Standbys, heir.ID()) {
		t.Fatalf("nobody stands by: %+v", before)
	}

	cut.Store(true)
	_, err := kadm.NewClient(s.client).LeaveGroup(s.ctx, kadm.LeaveGroup(s.app).InstanceIDs(assignor.Instance(zombie.ID())))
	s.must(err)
	for r := (app.Report{}); len(r.Tasks) < 4; r, _ = heir.Report(s.app) {
		s.send(1)
	}
	s.send(50)
	s.counted(heir)
	s.await(func() error {
		_, _, err := topology.Get(s.ctx, zombie, s.app, perWord, "w1", topology.OnPartition(partitionOf(stateful.Task)))
		if err == nil || !strings.Contains(err.Error(), "no lease") {
			return fmt.Errorf("without its group it answers: %v", err)
		}
		return nil
	})

	cut.Store(false)
	s.runs(heir, 2)
	for _, is := range s.runs(zombie, 2).Tasks {
		if is.Epoch <= stateful.Epoch {
			t.Errorf("an old life is back: %+v", is)
		}
	}
	s.send(50)
	s.counted(zombie)
	s.saidOnce()
}

// Goal: an application moves out of a member and back with its counts; both at once are rejected, with the reason. Method: do
// that.
func TestMoveOutOfAMember(t *testing.T) {
	s := newScene(t)
	if s.member == nil {
		t.Skip("only a member runs applications")
	}
	inside, h := s.run(s.member.Run, s.wordCount()), s.open(Config{})
	s.send(50)
	s.counted(s.member)
	err := s.open(Config{patience: time.Millisecond}).Run(s.ctx, s.wordCount())
	if !errors.Is(err, fault.PolicyViolation) || !strings.Contains(err.Error(), "a node of the cluster") {
		t.Fatalf("beside the member: %v", err)
	}
	if _, err := h.Reset(s.ctx, s.app, true); !errors.Is(err, fault.NonEmptyGroup) {
		t.Fatalf("reset beside the member: %v", err)
	}
	s.must(inside())
	outside := s.run(h.Run, s.wordCount())
	s.send(50)
	s.counted(h)
	s.must(outside())
	s.run(s.member.Run, s.wordCount())
	s.send(50)
	s.counted(s.member)
	s.saidOnce()
}

// Goal: a group of ordinary consumers is left alone. Method: run an application of its name.
func TestGroupOfConsumers(t *testing.T) {
	s := newScene(t)
	consumer, err := kgo.NewClient(kgo.SeedBrokers(s.address), kgo.ConsumerGroup(s.app), kgo.ConsumeTopics(s.app+"-lines"))
	s.must(err)
	defer consumer.Close()
	s.send(1)
	s.must(consumer.PollFetches(s.ctx).Err())
	if err := s.open(Config{patience: time.Millisecond}).Run(s.ctx, s.wordCount()); err == nil ||
		!strings.Contains(err.Error(), "ordinary consumers") {
		t.Errorf("got %v", err)
	}
}

// Goal: a topology that does not fit is rejected before it makes a topic, and disturbs nobody; it runs after a reset, from the
// start, and its windows can be asked for. Method: count in windows under the same name.
func TestAnotherTopology(t *testing.T) {
	s := newScene(t)
	old, h := s.start(Config{}, s.wordCount()), s.open(Config{})
	s.send(20)
	s.counted(old)
	hourly, b := topology.WindowKV("hourly", serde.String, serde.Int64), topology.NewBuilder(s.app)
	topology.CountWindowed(s.words(b), topology.Tumbling(time.Hour).Grace(time.Hour), hourly)
	topo, err := b.Build()
	s.must(err)
	if err := h.Run(s.ctx, topo); !errors.Is(err, fault.PolicyViolation) || !strings.Contains(err.Error(), "store hourly is new") {
		t.Fatalf("beside the old one: %v", err)
	}
	if _, err := h.Reset(s.ctx, s.app, true); !errors.Is(err, fault.NonEmptyGroup) {
		t.Fatalf("reset while it runs: %v", err)
	}
	s.send(20)
	s.counted(old)
	s.must(old.stop())

	r, err := h.Reset(s.ctx, s.app, true)
	if s.must(err); len(r.Topics) != 2 || slices.Contains(r.Topics, s.app+"-hourly-changelog") {
		t.Fatalf("reset: %+v", r)
	}
	s.run(h.Run, topo)
	s.run(old.Run, topo)
	s.runs(old, 2)
	for word, want := range s.sent {
		s.await(func() error {
			var n int64
			for row, err := range topology.WindowRange(s.ctx, old, s.app, hourly, word, time.Unix(0, 0), time.Now().Add(time.Hour)) {
				if n += row.Value; err != nil {
					return err
				}
			}
			if n != want {
				return fmt.Errorf("%s: %d, want %d", word, n, want)
			}
			return nil
		})
	}
}

// Goal: a copy without Listen says what to set; rows of a task that has gone are deleted; a copy that starts again after a crash
// does not wait for its session, and keeps its tasks; one host runs several applications. Method: a crash is a stop that the
// group does not hear of, in a session that outlasts the test.
func TestDirOfACopy(t *testing.T) {
	s, cut := newScene(t), new(atomic.Bool)
	c := Config{Dir: t.TempDir(), SessionTimeout: 10 * time.Minute, StateCleanupDelay: time.Second, cutOff: cut.Load}
	first := s.start(c, s.wordCount())
	s.send(50)
	s.counted(first)
	second := s.start(Config{}, s.wordCount())
	s.runs(second, 2)
	had := s.runs(first, 2)
	_, _, err := topology.Get(s.ctx, second, s.app, perWord, "w1", topology.OnPartition(partitionOf(had.Tasks[1].Task)))
	if err == nil || !strings.Contains(err.Error(), "Config.Listen") || !strings.Contains(err.Error(), fmt.Sprint(first.ID())) {
		t.Errorf("a row of a copy that does not listen: %v", err)
	}
	s.await(func() error {
		if rows, err := first.states.List(); err != nil || len(rows) != 1 {
			return fmt.Errorf("rows: %+v, %v", rows, err)
		}
		return nil
	})

	cut.Store(true)
	s.must(first.Close())
	if err := first.stop(); !errors.Is(err, ErrClosed) || !errors.Is(first.Run(s.ctx, s.wordCount()), ErrClosed) {
		t.Errorf("closed: %v", err)
	}
	cut.Store(false)
	again := s.start(c, s.wordCount())
	if has := s.runs(again, 2); again.ID() != first.ID() ||
		has.Tasks[0].Task != had.Tasks[0].Task || has.Tasks[1].Task != had.Tasks[1].Task {
		t.Errorf("it had %+v, and has %+v", had, has)
	}
	s.send(50)
	s.counted(again)

	other := *s
	other.app += "b"
	other.run(again.Run, other.wordCount())
	other.counted(again)
	if err := again.Run(s.ctx, s.wordCount()); err == nil || !strings.Contains(err.Error(), "already") {
		t.Errorf("the same application twice: %v", err)
	}
}

// Goal: a record that fails ends Run with advice that works for a job. Method: follow it.
func TestRecordThatFails(t *testing.T) {
	s := newScene(t)
	numbers, b := topology.NewTopic(s.app+"-lines", serde.String, serde.Int64), topology.NewBuilder(s.app)
	seen := make(chan int64, 1)
	topology.From(b, numbers).ForEach(func(_ string, n int64) { seen <- n })
	topo, err := b.Build()
	s.must(err)
	bad := &kgo.Record{Topic: s.app + "-lines", Value: []byte("bad")}
	s.must(s.client.ProduceSync(s.ctx, bad).FirstErr())
	h := s.open(Config{})
	advice := fmt.Sprintf("set the offset of group %s in %s/%d to 1", s.app, bad.Topic, bad.Partition)
	if err := h.Run(s.ctx, topo); err == nil || !strings.Contains(err.Error(), advice) {
		t.Fatalf("got %v", err)
	}
	var behind kadm.Offsets
	behind.AddOffset(bad.Topic, bad.Partition, 1, -1)
	s.must(kadm.NewClient(s.client).CommitAllOffsets(s.ctx, s.app, behind))
	s.run(h.Run, topo)
	for range partitions {
		s.must(s.client.ProduceSync(s.ctx, &kgo.Record{Topic: bad.Topic, Value: make([]byte, 8)}).FirstErr())
		select {
		case <-seen:
		case <-s.ctx.Done():
			t.Fatal("it has not gone on")
		}
	}
}

// Goal: copies without a Dir get one each, and the same again; one that is named is not shared. Method: take them.
func TestDefaultDir(t *testing.T) {
	root := t.TempDir()
	for _, name := range []string{"XDG_CACHE_HOME", "HOME", "LocalAppData"} {
		t.Setenv(name, root)
	}
	take := func() *dataDir {
		h, err := lockDataDir("", "shop")
		if err != nil || !strings.HasPrefix(h.dir, root) {
			t.Fatal(h, err)
		}
		return h
	}
	first, second := take(), take()
	if _, err := lockDataDir(second.dir, ""); !errors.Is(err, fault.StorageError) || first.id == second.id {
		t.Errorf("ids %d and %d; a directory in use: %v", first.id, second.id, err)
	}
	err := errors.Join(first.lock.Release(), second.lock.Release(), os.WriteFile(filepath.Join(second.dir, idFile), []byte("\x00"), 0o600))
	again, mended := take(), take()
	if err = errors.Join(err, again.lock.Release(), mended.lock.Release()); err != nil || again.id != first.id || mended.id == 0 {
		t.Errorf("id %d after %d, and %d after damage: %v", again.id, first.id, mended.id, err)
	}
}

// Goal: every fault of a configuration is named, and a session that the cluster rejects too; the end of ctx before the start is
// none, but for a bounded run. Method: have them.
func TestConfig(t *testing.T) {
	s := newScene(t)
	bad := Config{Address: "a:1,b", Advertise: "x:1", Workers: -1, SessionTimeout: 1, SASL: SASL{Mechanism: "GSSAPI"}}
	err := Run(s.ctx, bad, s.wordCount())
	for _, field := range []string{"Address", "Advertise", "Workers", "SessionTimeout", "SASL"} {
		if !errors.Is(err, fault.InvalidConfig) || !strings.Contains(err.Error(), "Config."+field) {
			t.Errorf("%s is not named in %v", field, err)
		}
	}
	for _, name := range []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"} {
		if m := (SASL{Mechanism: strings.ToLower(name)}).mechanism(); m == nil || m.Name() != name {
			t.Errorf("%s is %v", name, m)
		}
	}
	c := Config{Address: s.address, Dir: t.TempDir(), SessionTimeout: 45 * time.Minute}
	if err := Run(s.ctx, c, s.wordCount()); !errors.Is(err, fault.InvalidSessionTimeout) ||
		!strings.Contains(err.Error(), "Config.Session") {
		t.Errorf("a long session: %v", err)
	}
	ended, cancel := context.WithCancel(s.ctx)
	cancel()
	s.must(Run(ended, c, s.wordCount()))
	bounded := s.wordCount(topology.UntilEnd())
	for _, err := range []error{Run(ended, c, bounded), s.open(Config{}).Run(ended, bounded)} {
		if !errors.Is(err, context.Canceled) {
			t.Errorf("a bounded run that has not begun: %v", err)
		}
	}
}

// Goal: the listener has so many connections open at most, and takes one that waits when another has ended. Method: a limit of one.
func TestListenerLimitsConnections(t *testing.T) {
	p, err := listen(Config{Listen: "127.0.0.1:0"}, 1)
	if err != nil {
		t.Fatal(err)
	}
	defer p.close()
	taken := make(chan net.Conn, 2)
	for range cap(taken) {
		c, err := net.Dial("tcp", p.address)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = c.Close() }()
		go func() {
			if c, err := p.listener.Accept(); err == nil {
				taken <- c
			}
		}()
	}
	first := <-taken
	select {
	case <-taken:
		t.Fatal("a second connection is taken beside the first")
	case <-time.After(50 * time.Millisecond):
	}
	if err := errors.Join(first.Close(), (<-taken).Close()); err != nil {
		t.Fatal(err)
	}
}

// Goal: the listener rejects a request that is malformed, too long, or for another copy. Method: post each.
func TestListener(t *testing.T) {
	s := newScene(t)
	h := s.open(Config{})
	for want, q := range map[fault.Code]any{
		fault.InvalidRequest: strings.Repeat("x", maxRequestBytes), fault.Unreachable: peerRequest[struct{}]{To: h.ID() + 1},
		fault.UnknownApp: peerRequest[struct{}]{To: h.ID()},
	} {
		var a peerResponse[struct{}]
		if s.must(h.peers.post(s.ctx, "http://"+h.peers.address+rowPath, q, &a)); a.Refusal == nil || !errors.Is(a.Refusal.Err(), want) {
			t.Errorf("want %s: %+v", want, a.Refusal)
		}
	}
	if err := h.peers.post(s.ctx, "http://"+h.peers.address, 1, new(int)); err == nil ||
		!strings.Contains(err.Error(), fmt.Sprint(http.StatusNotFound)) {
		t.Errorf("another path: %v", err)
	}
}

// Goal: what another program answers at the address of a copy is not taken for "no such row". Method: one that says some JSON.
func TestStrangerAtTheAddress(t *testing.T) {
	stranger := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(`{"ok":true}`)) }))
	defer stranger.Close()
	p, _ := listen(Config{}, maxConnections)
	defer p.close()
	_, err := askPeer[query.Got](t.Context(), p, place{"shop/0_0", 7, stranger.Listener.Addr().String()}, rowPath, query.Get{})
	if !errors.Is(err, fault.TaskNotRunning) {
		t.Errorf("got %v", err)
	}
}

// Goal: whatever is posted gets a response that can be read, and a scan travels as it is: no bound is not an empty one. Method: a
// copy that echoes the request.
func FuzzQuestion(f *testing.F) {
	f.Add([]byte(`{"To":1,"Query":{"App":"a","Store":"s","Kind":1,"Lo":"","Hi":null,"Of":"aw==","From":{"Partition":1,"After":"AA=="}}}`))
	f.Add([]byte(`{"To":2}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		var asked query.Scan
		echo := handlerFor(make(chan struct{}, 1), 1, func(_ context.Context, _ caller.Who, s query.Scan) (query.Scan, error) {
			asked = s
			return s, nil
		})
		w := httptest.NewRecorder()
		echo(w, httptest.NewRequest(http.MethodPost, pagePath, bytes.NewReader(body)))
		var a peerResponse[query.Scan]
		err := json.Unmarshal(w.Body.Bytes(), &a)
		if err != nil || !reflect.DeepEqual(a.Answer, asked) || (a.Refusal == nil) != (w.Code == http.StatusOK) {
			t.Fatalf("%d, %+v, %v; asked %+v", w.Code, a, err, asked)
		}
	})
}
