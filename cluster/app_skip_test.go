//go:build node || integration

package cluster_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// joined concatenates all values of a key, and panics at "panic!"; values decodes its input.
func joined(t *testing.T, values serde.Serde[string], opts ...topology.BuilderOption) *topology.Topology {
	t.Helper()
	b := topology.NewBuilder("skips", opts...)
	in := topology.From(b, topology.NewTopic("in", serde.String, values), topology.FromEarliest())
	topology.Aggregate(in.GroupByKey(), func() string { return "" }, func(_, v, all string) string {
		if v == "panic!" {
			panic("it is poison")
		}
		return all + v
	}, topology.KV("all", serde.String, serde.String)).ToStream().To(topology.NewTopic("out", serde.String, serde.String))
	return built(t, b)
}

// feedKey writes values with one key to partition 0 of "in".
func feedKey(t *testing.T, m *cluster.Member, values ...string) {
	t.Helper()
	for _, v := range values {
		r := client.Record{Topic: "in", Key: []byte("k"), Value: []byte(v)}
		if _, err := m.Client().Produce(testContext(t), r.At(0)); err != nil {
			t.Fatal(err)
		}
	}
}

func skipAt(t *testing.T, m *cluster.Member, at record.Offset, execute bool) app.Skip {
	t.Helper()
	s, err := m.SkipRecord(testContext(t), "skips", "in", 0, at, execute)
	if err != nil {
		t.Fatal(err)
	}
	if s.From != at || s.To != at+1 || s.Damage != "" || s.Done != execute {
		t.Fatalf("skipping %d: %+v", at, s)
	}
	return s
}

// Goal: an application that ended at a record, its first one or another, resumes after it after the command that its error names;
// a dry run changes nothing; the record is in the dead-letter topic, and the rows have everything else once. Method: records that
// cannot be decoded, under the policy Fail, a node that restarts in between.
func TestSkipWhereTheApplicationEnded(t *testing.T) {
	dir := t.TempDir()
	m := start(t, cluster.Config{DataDir: dir})
	makeTopics(t, m, 1, "in")
	feedKey(t, m, "decode!", "a", "b", "decode!", "c")
	fails := func(at record.Offset) {
		t.Helper()
		err := m.Run(testContext(t), joined(t, fussy{serde.String, &never}))
		if err == nil || !strings.Contains(err.Error(), fmt.Sprintf("`millstream app skip skips in/0@%d`", at)) {
			t.Fatalf("Run ended with %v", err)
		}
	}
	fails(0)
	if s := skipAt(t, m, 0, false); s.DeadLetter != "skips-dead-letter" || s.Committed != 0 || s.Running {
		t.Errorf("asked: %+v", s)
	}
	fails(0)
	skipAt(t, m, 0, true)
	fails(3)
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
	m = start(t, cluster.Config{DataDir: dir})
	skipAt(t, m, 3, true) // nothing has run since the start
	r := run(m, joined(t, fussy{serde.String, &never}))
	await(t, m, "out", "abc")
	if dead := await(t, m, "skips-dead-letter", "decode!"); string(dead[0].Key) != "k" {
		t.Errorf("dead letter %+v", dead[0])
	}
	for at, code := range map[record.Offset]fault.Code{0: fault.InvalidRequest, 5: fault.OffsetOutOfRange} {
		if _, err := m.SkipRecord(testContext(t), "skips", "in", 0, at, true); fault.CodeOf(err) != code {
			t.Errorf("skipping %d: %v", at, err)
		}
	}
	stopRun(t, r)
	if _, err := m.SkipRecord(testContext(t), "typo", "in", 0, 0, false); fault.CodeOf(err) != fault.UnknownApp {
		t.Errorf("an application that nobody knows: %v", err)
	}
}

// Goal: a record that is skipped while the application runs costs nothing but itself, whatever its task is doing: it has panicked
// and waits for its next attempt, is stopped because it panicked too often, or waits to try the record again.
// Method: fake time; one task that is poisoned, beside another that keeps the application running.
func TestSkipWhileTheApplicationRuns(t *testing.T) {
	for name, state := range map[string]app.TaskState{
		"crashing": app.TaskRestarting, "stopped": app.TaskFailed, "retrying": app.TaskRunning,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { skipInState(t, state) })
		})
	}
}

func skipInState(t *testing.T, state app.TaskState) {
	m := clustertest.Start(t, cluster.Config{DataDir: t.TempDir()})
	makeTopics(t, m, 2, "in")
	poison := "panic!"
	if state == app.TaskRunning {
		poison = "decode!"
	}
	feedKey(t, m, "a", poison, "b")
	r := run(m, joined(t, fussy{serde.String, &never}, topology.OnError(topology.RetryAfter(time.Hour).Always)))
	for tick := time.Tick(time.Second); ; {
		<-tick
		a, err := m.AppReport("skips")
		if err == nil && len(a.Tasks) == 2 && a.Tasks[0].State == state {
			break
		}
	}
	skipAt(t, m, 1, true)
	await(t, m, "out", "ab")
	synctest.Wait() // the task has also reported to its host
	if a, err := m.AppReport("skips"); err != nil || a.Tasks[0].State != app.TaskRunning {
		t.Errorf("behind the record: %+v, %v", a, err)
	}
	stopRun(t, r)
}
