//go:build node || integration

package cluster

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/expr"
)

var eventTimeSeeds = flag.Int("event-time-seeds", 4, "how many seeds TestEventTime runs")

// Goal: windows and joins give what a batch computation gives, over stored and live records, however the tasks are paced. Method: random
// pipelines in Go and in SQL on three nodes in fake time, with 1 or 6 partitions. Each partition has its own pace, and one stalls. In
// half of the runs nodes are cut off and restarted.
func TestEventTime(t *testing.T) {
	integration.Only(t)
	for seed := *firstSeed; seed < *firstSeed+*eventTimeSeeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			newEventRun(seed).on(t, func(run *eventRun) {
				if wrong := run.play(); wrong != "" {
					run.t.Errorf("%s\n%s\nagain: -first-seed=%d -event-time-seeds=1", run, wrong, seed)
				}
			})
		})
	}
}

// Goal: the comparison finds records that were dropped as late, and the status reports them. Method: the negative control; a run
// whose last records come first, and have closed all windows before the others come.
func TestEventTimeFindsLateRecords(t *testing.T) {
	integration.Only(t)
	run := newEventRun(1)
	run.faults, run.stored, run.endsFirst = false, false, true
	run.on(t, func(run *eventRun) {
		if wrong := run.play(); !strings.Contains(wrong, "is missing") || !strings.Contains(wrong, "last: late") {
			run.t.Errorf("%s\n%s", run, wrong)
		}
	})
}

// eventRun is one seed of TestEventTime.
type eventRun struct {
	*hosts
	pipeline
	seed, partitions      int
	stored, faults, final bool
	endsFirst             bool

	producer *client.Client
	pauses   [6]time.Duration // for each record, by partition
	stallAt  atomic.Int64     // counts the records of partition 0 down
}

func newEventRun(seed int) *eventRun {
	r := rand.New(rand.NewPCG(uint64(seed), 3))
	run := &eventRun{seed: seed, partitions: []int{1, 6, 6, 6}[r.IntN(4)], stored: r.IntN(3) > 0, faults: r.IntN(2) == 0}
	run.r, run.in, run.inSQL = r, randomEvents(r), seed%2 == 0
	for p := range run.pauses {
		run.pauses[p] = time.Duration(r.IntN(3)*r.IntN(10)) * time.Millisecond
	}
	run.stallAt.Store(1 + r.Int64N(60))
	return run
}

func (run *eventRun) String() string {
	text := fmt.Sprintf("%q; %d partitions, stored: %t, faults: %t", run.says, run.partitions, run.stored, run.faults)
	if run.inSQL {
		text += "\n" + strings.Join(run.statements, ";\n")
	}
	return text
}

func (run *eventRun) on(t *testing.T, f func(*eventRun)) {
	pace := sql.Func("pace", func(p int32) bool { run.wait(record.Partition(p)); return true })
	withHosts(t, uint64(run.seed), func(w *hosts) { run.hosts = w; f(run) }, func(_ int, c *Config) {
		c.DefaultPartitions, c.TaskWorkers, c.SQL = run.partitions, 64, &statements.Config{Functions: []expr.Function{pace}}
	})
}

// wait takes the time of one record.
func (run *eventRun) wait(p record.Partition) {
	if p == 0 && run.stallAt.Add(-1) == 0 {
		<-time.After(8 * time.Second) // much longer than an input has to be silent to be idle
	} else if run.pauses[p] > 0 {
		<-time.After(run.pauses[p])
	}
}

// play returns what is wrong with the result.
func (run *eventRun) play() string {
	run.options = []topology.BuilderOption{topology.ExactlyOnce()}
	run.pace = func(s eventStream) eventStream {
		return topology.TryFilter(s, func(_ context.Context, r topology.Record[string, event]) (bool, error) {
			run.wait(r.Partition)
			return r.Value.N >= 0, nil
		})
	}
	run.producer = run.connect(run.ctx, run.member(1))
	defer run.producer.Close()
	var want []windowSum
	want, run.final = run.compose()
	run.sql(fmt.Sprintf(`CREATE STREAM e (a VARCHAR, b VARCHAR, n BIGINT) WITH (PARTITIONS = %[1]d);
		CREATE STREAM f (a VARCHAR, b VARCHAR, n BIGINT) WITH (PARTITIONS = %[1]d);
		CREATE TABLE t (id VARCHAR PRIMARY KEY, b VARCHAR) WITH (PARTITIONS = %[1]d);
		CREATE TABLE u (id VARCHAR PRIMARY KEY, b VARCHAR) WITH (PARTITIONS = %[1]d);`, run.partitions))
	run.writeTables()
	if run.stored {
		run.writeStreams(func() {})
	}
	if run.begin(); run.endsFirst {
		run.writeEnds()
		<-time.After(time.Minute)
	}
	if run.stored {
		for range 3 {
			<-time.After(time.Duration(run.r.IntN(1500)) * time.Millisecond)
			run.fault()
		}
	} else {
		run.writeStreams(func() {
			if <-time.After(time.Duration(run.r.IntN(150)) * time.Millisecond); run.r.IntN(30) == 0 {
				run.fault()
			}
		})
	}
	for end := time.Now().Add(2 * time.Minute); time.Now().Before(end) && !slices.Equal(run.result(), want); {
		<-time.After(2 * time.Second)
	}
	<-time.After(5 * time.Second) // nothing more may come
	return run.judge(run.result(), want)
}

func (run *eventRun) judge(got, want []windowSum) (wrong string) {
	for _, w := range want {
		if !slices.Contains(got, w) && len(wrong) < 300 {
			wrong += fmt.Sprintf("%v is missing\n", w)
		}
	}
	for i, g := range got {
		if (!slices.Contains(want, g) || i > 0 && got[i-1] == g) && len(wrong) < 600 {
			wrong += fmt.Sprintf("%v is too much\n", g)
		}
	}
	if wrong != "" {
		wrong += fmt.Sprintf("%d rows for %d\n", len(got), len(want))
	}
	for _, d := range run.member(1).sampler.Degraded(run.ctx) {
		wrong += fmt.Sprintf("%s is degraded: %s\n", d.Name, d.Degraded)
	}
	return wrong
}

func (run *eventRun) sql(text string) {
	_, err := run.member(1).SQL().Execute(run.ctx, statements.Request{Text: text})
	if err != nil {
		run.t.Fatalf("%s\n%v", run, err)
	}
}

func (run *eventRun) begin() {
	if run.inSQL {
		run.sql(strings.Join(run.statements, ";"))
		return
	}
	for n := 1; n <= 3; n++ {
		run.host(n)
	}
}

// host has a node run all applications.
func (run *eventRun) host(n int) {
	ctx, cancel := context.WithCancel(run.ctx)
	m, ended := run.member(n), make(chan error, len(run.apps))
	for _, topo := range run.apps {
		go func() { ended <- m.Run(ctx, topo) }()
	}
	run.runs[n] = func() (err error) {
		cancel()
		delete(run.runs, n)
		for range run.apps {
			if e := <-ended; e != nil {
				err = e
			}
		}
		return err
	}
}

// fault cuts a node off for longer than its lease, which its tasks do not outlive, or restarts it, which moves them.
func (run *eventRun) fault() {
	n := 2 + run.r.IntN(2)
	switch {
	case !run.faults:
	case run.r.IntN(2) == 0:
		run.cut(record.MemberID(n), true)
		<-time.After(placement.HostLease + 2*time.Second)
		run.slow(time.Millisecond)
	default:
		if !run.inSQL {
			run.ok(run.runs[n]())
		}
		run.trio.stop(n)
		if run.start(n); !run.inSQL {
			run.host(n)
		}
	}
}

func (run *eventRun) write(records []client.Record) {
	for _, r := range records {
		run.producer.ProduceAsync(run.ctx, r, func(d client.Delivery) {
			if d.Err != nil {
				run.t.Error(d.Err)
			}
		})
	}
	run.ok(run.producer.Flush(run.ctx))
}

func (run *eventRun) record(topic, key string, e event) client.Record {
	value, err := json.Marshal(e)
	run.ok(err)
	p := record.Partition(run.r.IntN(1 + run.r.IntN(run.partitions))) // the first ones have more
	return client.Record{Topic: topic, Partition: p, Key: []byte(key), Value: value, TimestampMs: e.ms}
}

// writeTables gives the rows times before the streams for Go, which goes by event time, and after them for SQL, which does not.
func (run *eventRun) writeTables() {
	var rows []client.Record
	ms := eventsBegin - minuteMs
	if run.inSQL {
		ms = time.Now().UnixMilli()
	}
	for i, table := range []map[string]string{run.in.t, run.in.u} {
		for _, key := range slices.Sorted(maps.Keys(table)) {
			rows = append(rows, run.record([]string{"t", "u"}[i], key, event{B: table[key], ms: ms}))
		}
	}
	run.write(rows)
}

// writeStreams writes half a minute of event time at once, so that a partition that is silent for a while misses no more than that.
func (run *eventRun) writeStreams(between func()) {
	left := [][]event{run.in.e, run.in.f}
	for until := eventsBegin; len(left[0])+len(left[1]) > 0; until += 30_000 {
		var records []client.Record
		for i, topic := range []string{"e", "f"} {
			for ; len(left[i]) > 0 && left[i][0].ms < until; left[i] = left[i][1:] {
				records = append(records, run.record(topic, "any", left[i][0]))
			}
		}
		if len(records) > 0 {
			run.write(records)
			between()
		}
	}
	run.writeEnds()
}

// writeEnds writes records that are two days later, and end all windows.
func (run *eventRun) writeEnds() {
	last := event{A: "last", N: -1, ms: eventsBegin + 2*1440*minuteMs}
	run.write([]client.Record{run.record("e", "any", last), run.record("f", "any", last)})
}

// result is the table in the topic "result". Of final results it has each record, so that a second one shows.
func (run *eventRun) result() []windowSum {
	k, table := run.member(1).Client().Consumer(client.ReadCommitted), map[string]windowSum{}
	defer k.Close()
	if err := k.Assign(run.ctx, "result", client.FromEarliest()); err != nil {
		return nil // it is not made yet
	}
	ends, err := k.Ends(run.ctx)
	for run.ok(err); !k.Reached(ends); {
		records, err := k.Poll(run.ctx)
		run.ok(err)
		for _, r := range records {
			key, row := string(r.Key), windowSum{}
			if run.final {
				key += fmt.Sprint("/", r.Partition, "@", r.Offset)
			}
			switch {
			case r.Value == nil:
				delete(table, key)
				continue
			case run.inSQL:
				run.ok(json.Unmarshal(r.Value, &row))
			default:
				_, err = fmt.Sscan(string(r.Key), &row.B, &row.Start)
				run.ok(err)
				row.N, err = serde.Int64.Decode(r.Value, serde.Info{})
				run.ok(err)
			}
			table[key] = row
		}
	}
	return sortedSums(slices.Collect(maps.Values(table)))
}
