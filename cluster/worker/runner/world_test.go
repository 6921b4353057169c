//go:build node || integration

package runner_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const longEnough = 2 * time.Minute

var (
	member runner.Port // real, and shared by all tests
	serial atomic.Int64
	who    = caller.Local("test")

	errCrash = errors.New("crash")
	errBad   = errors.New("bad record")
)

func TestMain(m *testing.M) {
	if err := withMember(m); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func withMember(tests *testing.M) error {
	m, err := cluster.Start(context.Background(), cluster.Config{})
	if err != nil {
		return err
	}
	// A node gives its inner port to its own parts only, and these tests have to stand between it and an attempt.
	member = *(*broker.Inner)(reflect.ValueOf(m).Elem().FieldByName("cluster").Addr().UnsafePointer())
	tests.Run()
	return m.Close()
}

// world is one connector. Its topic has its name.
type world struct {
	testing.TB
	name   string
	id     record.ProducerID // of task 0
	epochs [3]record.ProducerEpoch
	epoch  uint64
}

func newWorld(t testing.TB, partitions int, settings ...string) *world {
	if t, ok := t.(*testing.T); ok {
		t.Parallel()
	}
	n := serial.Add(1)
	w := &world{TB: t, name: fmt.Sprintf("c%dx", n), id: record.ProducerID(1<<40 + 10*n)}
	if partitions > 0 {
		w.create(w.name, partitions, settings...)
	}
	return w
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) call(put func(deadline time.Time, done func(error))) {
	w.Helper()
	response, err := caller.Await(w.Context(), func(done func(error)) { put(time.Now().Add(longEnough), done) })
	w.must(errors.Join(response, err))
}

func (w *world) until(what string, so func() bool) {
	w.Helper()
	clustertest.Await(w.TB, what, so)
}

func (w *world) create(topic string, partitions int, settings ...string) {
	wish := broker.NewTopic{Name: topic, Partitions: int32(partitions), Replicas: -1, Configs: map[string]*string{}}
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		wish.Configs[key] = &value
	}
	w.call(func(d time.Time, done func(error)) {
		member.CreateTopics(who, []broker.NewTopic{wish}, false, d, func(a []broker.CreatedTopic) { done(a[0].Err) })
	})
}

func (w *world) grow(partitions int32) {
	w.call(func(d time.Time, done func(error)) {
		member.CreatePartitions(who, []broker.MorePartitions{{Topic: w.name, Count: partitions}}, false, d,
			func(a []broker.TopicResult) { done(a[0].Err) })
	})
}

func (w *world) remake() {
	w.call(func(d time.Time, done func(error)) {
		member.DeleteTopics(who, []broker.TopicRef{{Name: w.name}}, d, func(a []broker.DeletedTopic) { done(a[0].Err) })
	})
	w.create(w.name, 1)
}

// lying is a record in a topic.
type lying struct {
	record.Record
	partition record.Partition
}

func (r lying) header(key string) (values string) {
	for _, h := range r.Headers {
		if h.Key == key {
			values += string(h.Value)
		}
	}
	return values
}

// read returns all of a topic, uncommitted too, partition by partition.
func (w *world) read(topic string) (all []lying) {
	w.Helper()
	t, ok := member.Table().Topic(topic)
	for p := 0; ok && p < len(t.Partitions); p++ {
		for from, end := record.Offset(0), record.Offset(1); from < end; {
			part := broker.FetchPartition{
				Topic: topic, Partition: record.Partition(p), From: from, MaxBytes: 1 << 20, Epoch: record.NoEpoch, LastEpoch: record.NoEpoch,
			}
			a, err := caller.Await(w.Context(), func(done func(broker.Fetched)) {
				member.Fetch(broker.Fetch{Partitions: []broker.FetchPartition{part}, MaxBytes: 1 << 20}, done)
			})
			w.must(err)
			w.must(a.Partitions[0].Err)
			for _, b := range a.Partitions[0].Batches {
				for r, err := range record.Batch(bytes.Clone(b)).Records(0) {
					w.must(err)
					all = append(all, lying{r, part.Partition})
				}
				from = record.Batch(b).LastOffset() + 1
			}
			end = a.Partitions[0].HighWatermark
			a.Release()
		}
	}
	return all
}

func (w *world) deadLetters() []lying { return w.read(runner.DeadLetterTopic(w.name)) }

// text converts strings, and fails for one.
type text struct {
	bad string
	err error
}

func (c text) Append(dst []byte, _ string, v data.Value) ([]byte, error) {
	if c.err != nil && v.Tree == c.bad {
		return nil, c.err
	}
	return append(dst, v.Tree.(string)...), nil
}

func (c text) Decode(_ string, b []byte) (data.Value, error) {
	if c.err != nil && string(b) == c.bad {
		return data.Value{}, c.err
	}
	return data.Text(string(b)), nil
}

// place places all tasks anew.
func (w *world) place(p connect.Plugin, tasks int) (attempts []runner.Attempt) {
	w.epoch++
	var producers []host.Producer
	for i := range tasks {
		w.epochs[i]++
		producers = append(producers, host.Producer{ID: w.id + record.ProducerID(i), Epoch: w.epochs[i]})
	}
	for i := range tasks {
		attempts = append(attempts, runner.Attempt{
			Port: member, Plugin: p, Task: connect.Task{Connector: w.name, Number: i, Count: tasks}, Key: text{}, Value: text{},
			Topics: []string{w.name}, Epoch: w.epoch, Producer: producers[i], Peers: append(producers[:i:i], producers[i+1:]...),
			Progress: &runner.Progress{},
		})
	}
	return attempts
}

func (w *world) attempt(p connect.Plugin) runner.Attempt { return w.place(p, 1)[0] }

// running is an attempt in the background.
type running struct {
	cancel func()
	wait   func() error
}

func (w *world) start(l runner.Attempt) running {
	ctx, cancel := context.WithTimeout(context.Background(), longEnough)
	ended := make(chan error, 1)
	go func() { ended <- runner.Run(ctx, l) }()
	r := running{cancel, sync.OnceValue(func() error { return <-ended })}
	w.Cleanup(func() { _ = r.stop() })
	return r
}

func (r running) stop() error {
	r.cancel()
	return r.wait()
}

func (w *world) run(l runner.Attempt) error { return w.start(l).wait() }

func (w *world) ends(l runner.Attempt, want error) {
	w.Helper()
	if err := w.run(l); !errors.Is(err, want) {
		w.Fatalf("the attempt ends with %v, not %v", err, want)
	}
}

// between stands between an attempt and the node.
type between struct {
	runner.Port
	produce func(broker.Produce, func(broker.Produced))
}

func (b between) Produce(p broker.Produce, done func(broker.Produced)) { b.produce(p, done) }

func refusing(refuse func(broker.Produce) bool) runner.Port {
	return between{member, func(p broker.Produce, done func(broker.Produced)) {
		if refuse(p) {
			done(broker.Produced{Err: errCrash})
		} else {
			member.Produce(p, done)
		}
	}}
}

func hasPosition(p broker.Produce) bool { return bytes.Contains(p.Frame, []byte("position/")) }

// crashing has an attempt end at its first row that has a source offset.
func crashing(l runner.Attempt) runner.Attempt {
	l.Port = refusing(hasPosition)
	return l
}

// script is a source that counts: the value of record n of Where w is "w-n". Tasks share the Wheres by their numbers.
type script struct {
	topic       string
	wheres, to  int
	endless     bool // it waits instead of finishing
	atLeastOnce bool
	change      func(n int, r *connect.Record)

	mu      sync.Mutex
	acked   map[string]uint64
	stored  map[connect.Position]connect.Place
	written int
}

func (s *script) plugin() connect.Plugin {
	p := connect.Plugin{Name: "script", Source: func(t connect.Task) connect.Source { return &counter{script: s, task: t} }}
	if p.Guarantee = connect.ExactlyOnce; s.atLeastOnce {
		p.GuaranteeOf = func(connect.Config) connect.Guarantee { return connect.AtLeastOnce }
	}
	return p
}

func (w *world) script(wheres, to int) *script {
	return &script{topic: w.name, wheres: wheres, to: to, acked: map[string]uint64{}, stored: map[connect.Position]connect.Place{}}
}

func (s *script) heard(where string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return int(s.acked[where])
}

type counter struct {
	*script
	task connect.Task
	at   map[string]connect.Position
}

func (c *counter) Open(_ context.Context, from connect.Resume) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.at, c.written = from.Positions, len(from.Written)
	return nil
}

func (c *counter) Read(ctx context.Context) (records []connect.Record, err error) {
	for i := c.task.Number; i < c.wheres; i += c.task.Count {
		where := strconv.Itoa(i)
		first := int(c.at[where].At[0]) + 1
		for n := first; n <= min(c.to, first+500); n++ {
			c.at[where] = connect.Position{Where: where, At: connect.Mark{uint64(n)}}
			r := connect.Record{Topic: c.topic, Value: data.Text(where + "-" + strconv.Itoa(n)), Position: c.at[where]}
			if c.change != nil {
				c.change(n, &r)
			}
			records = append(records, r)
		}
	}
	if len(records) > 0 {
		return records, nil
	}
	if !c.endless {
		return nil, io.EOF
	}
	wait, cancel := context.WithTimeout(ctx, 10*time.Millisecond)
	defer cancel()
	<-wait.Done()
	return nil, nil
}

func (c *counter) Acked(_ context.Context, up []connect.Position) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range up {
		c.acked[p.Where] = p.At[0]
	}
	return nil
}

func (c *counter) Stored(p connect.Position, at connect.Place) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stored[p] = at
}

func (c *counter) Figures() map[string]int64 { return map[string]int64{"lag_bytes": 7} }

func (c *counter) Close() error { return nil }

func keyed(n int, r *connect.Record) { r.Key = data.Text(r.Position.Where + "/" + strconv.Itoa(n%17)) }

// census counts the values that are there, and how many of them are repeats.
func census(all []lying) (values, repeats int) {
	seen := map[string]bool{}
	for _, r := range all {
		seen[string(r.Value)] = true
	}
	return len(seen), len(all) - len(seen)
}

func (w *world) has(topic string, values, repeats int) {
	w.Helper()
	if v, r := census(w.read(topic)); v != values || r != repeats {
		w.Fatalf("%s has %d values and %d repeats, not %d and %d", topic, v, r, values, repeats)
	}
}
