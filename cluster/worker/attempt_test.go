//go:build node || integration

package worker_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/state/serde/registered"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Goal: records pass a source, a topic and a sink once each, whatever is done to the connectors or to their node.
// Method: one more number after each of pause, stop, restart, other settings and a new start.
func TestSteering(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.far.last.Store(2)
		w.create("in", "class=Numbers topic=n")
		w.create("out", "class=list topics=n tasks.max=2")
		w.taken("1 2")
		w.is("out", "RUNNING RUNNING RUNNING")
		w.equal(w.far.opened.Load(), "1") // the second connector has not disturbed the first
		w.equal(w.json(w.api().Topics(w.ctx, w.who, "in")), `{"topics":["n"]}`)
		w.ok(w.api().ResetTopics(w.ctx, w.who, "in"))
		w.equal(w.json(w.api().Topics(w.ctx, w.who, "in")), `{"topics":[]}`)

		w.ok(w.api().Pause(w.ctx, w.who, "in"))
		w.is("in", "PAUSED PAUSED")
		w.far.last.Store(3)
		w.equal(w.status("in").Tasks[0].Records, "2")
		w.start()
		w.is("in", "PAUSED PAUSED")
		w.holds("n", "1 2")
		w.ok(w.api().Resume(w.ctx, w.who, "in"))
		w.taken("1 2 3")

		w.ok(w.api().Stop(w.ctx, w.who, "out"))
		w.is("out", "STOPPED")
		w.equal(w.json(w.api().Tasks(w.ctx, w.who, "out")), "[]")
		s, err := w.api().Restart(w.ctx, w.who, "in", report.Restart{IncludeTasks: true})
		w.equal(fmt.Sprint(s.Tasks[0].State, " ", err), "RESTARTING <nil>")
		w.becomes(func() any { return w.far.opened.Load() }, "3")
		w.ok(w.api().RestartTask(w.ctx, w.who, "in", 0))
		w.becomes(func() any { return w.far.opened.Load() }, "4")
		w.refused(w.api().RestartTask(w.ctx, w.who, "in", 1), fault.ResourceNotFound)
		w.refused(failed(w.api().TaskStatus(w.ctx, w.who, "in", -1)), fault.ResourceNotFound)

		w.ok(w.put("in", settings("class=Numbers topic=n"))) // the same
		w.ok(w.patch("in", "say", "n"))
		w.becomes(func() any { return w.far.opened.Load() }, "5")
		w.far.last.Store(4)
		w.ok(w.patch("out", "tasks.max", "1"))
		w.is("out", "STOPPED")
		w.ok(w.api().Resume(w.ctx, w.who, "out"))
		w.taken("1 2 3 n4")
		w.start()
		w.far.last.Store(5)
		w.far.ends.Store(true)
		w.taken("1 2 3 n4 n5")
		w.becomes(func() any { return w.status("in").Tasks[0].Finished }, "true")
		w.has(w.json(w.api().List(w.ctx, w.who, true, true)), `"name":"in"`, `"say":"n"`, `"guarantee":"exactly once"`, `"type":"sink"`)
		w.equal(w.m.ListApps(), "[]")
	})
}

// Goal: offsets can be read, and changed while a connector is stopped; a connector that is recreated starts over unless they were
// kept. Method: what arrives in the topic and at the sink after each change.
func TestPositions(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.far.last.Store(2)
		w.create("in", "class=numbers topic=n")
		w.create("out", "class=list topics=n")
		w.taken("1 2")
		w.refused(failed(w.api().ResetOffsets(w.ctx, w.who, "in")), fault.InvalidRequest, "STOPPED")
		alter := func(name string, partition, offset map[string]any) error {
			w.ok(w.api().Stop(w.ctx, w.who, name))
			defer func() { w.ok(w.api().Resume(w.ctx, w.who, name)) }()
			return failed(w.api().AlterOffsets(w.ctx, w.who, name, report.Offsets{Offsets: []report.Offset{{Partition: partition, Offset: offset}}}))
		}
		offsets := func(name string) func() any { return func() any { return w.json(w.api().Offsets(w.ctx, w.who, name)) } }
		w.becomes(offsets("in"), `{"offsets":[{"partition":{"where":"n"},"offset":{"at":"2.0.0"}}]}`)
		w.becomes(offsets("out"), `{"offsets":[{"partition":{"kafka_partition":0,"kafka_topic":"n"},"offset":{"kafka_offset":2}}]}`)
		w.refused(alter("in", map[string]any{"where": "n"}, map[string]any{"at": "1.2.3.4"}), fault.InvalidRequest, "three numbers")
		w.refused(alter("out", map[string]any{"kafka_topic": "n", "kafka_partition": 0.5}, nil), fault.InvalidRequest, "kafka_partition")
		w.ok(alter("out", map[string]any{"kafka_topic": "n", "kafka_partition": 0.0}, map[string]any{"kafka_offset": "1"}))
		w.taken("1 2 2")
		w.ok(alter("in", map[string]any{"where": "n"}, map[string]any{"at": "1"}))
		w.taken("1 2 2 2")

		w.remove("out", true)
		w.remove("in", true)
		w.refused(failed(w.api().Get(w.ctx, w.who, "in")), fault.ResourceNotFound)
		w.far.last.Store(3)
		w.create("in", "class=numbers topic=n")
		w.create("out", "class=list topics=n")
		w.taken("1 2 2 2 3")
		w.equal(w.far.forgotten.Load(), "0")

		w.remove("out", false)
		w.far.away.Store(true)
		w.has(w.remove("in", false), "stays there: no answer")
		w.far.away.Store(false)
		w.equal(slices.Contains(w.topics(), "connect-in-positions"), "false")
		w.create("in", "class=numbers topic=n")
		w.holds("n", "1 2 2 3 1 2 3")
		w.ok(w.api().Stop(w.ctx, w.who, "in"))
		w.ok(failed(w.api().ResetOffsets(w.ctx, w.who, "in")))
		w.equal(fmt.Sprint(offsets("in")(), w.far.forgotten.Load()), `{"offsets":[]}2`)
		w.create("out", "class=list topics=n")
		w.taken("1 2 2 2 3 1 2 2 3 1 2 3")
	})
}

// Goal: while the other side is away for ten minutes, tasks stay RUNNING and say since when and why, are tried less and less often,
// and lose nothing; a panic is such an error too. Method: fake time.
func TestOtherSideAway(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.far.last.Store(1)
		w.create("in", "class=numbers topic=n")
		w.create("out", "class=list topics=n")
		w.taken("1")
		since := time.Now()
		w.far.away.Store(true)
		w.far.last.Store(2)
		w.produce("n", "by hand")
		<-time.After(10 * time.Minute)
		for _, name := range []string{"in", "out"} {
			w.is(name, "RUNNING RUNNING")
			task := w.status(name).Tasks[0]
			if after := task.FailingSince.Sub(since); after < 0 || after > time.Second || task.Retries < 20 || task.Retries > 40 {
				t.Errorf("%s fails since %v, and was tried %d times", name, after, task.Retries)
			}
			w.has(task.LastError, "no answer")
		}
		w.far.panics.Store(true)
		w.far.away.Store(false)
		<-time.After(time.Minute)
		w.has(w.status("in").Tasks[0].LastError, "panic")
		w.far.panics.Store(false)
		w.taken("1 by hand 2")
		w.equal(w.status("in").Tasks[0].FailingSince.IsZero() && w.status("out").Tasks[0].FailingSince.IsZero(), "true")
	})
}

// fragile is a source of numbers that panics once in Read, after it has advanced past records that it never returns.
type fragile struct {
	*numbers
	armed *atomic.Bool
}

func (f fragile) Read(ctx context.Context) ([]connect.Record, error) {
	records, err := f.numbers.Read(ctx)
	if len(records) > 0 && f.armed.Swap(false) {
		panic("lost its place")
	}
	return records, err
}

// Goal: a panic restarts only its own task, and no record is lost or repeated. Method: one of two sources panics with records in hand;
// later a converter panics while the task's settings are read, which is outside the runner.
func TestPanicLosesNothing(t *testing.T) {
	var inRead, inSetup atomic.Bool
	own := &far{}
	plugin := connect.Plugin{Name: "fragile", Guarantee: connect.ExactlyOnce, Keys: []connect.Key{{Name: "topic"}}}
	plugin.Source = func(t connect.Task) connect.Source { return fragile{&numbers{far: own, task: t}, &inRead} }
	formats := func(registered.Registry) []connect.Format {
		if inSetup.Swap(false) {
			panic("no formats")
		}
		return nil
	}
	withMember(t, cluster.Config{Connect: &worker.Config{Plugins: []connect.Plugin{plugin}, Formats: formats}}, func(w world) {
		own.last.Store(2)
		w.far.last.Store(1)
		w.create("steady", "class=numbers topic=s")
		w.create("fragile", "class=fragile topic=f")
		w.holds("s", "1")
		w.holds("f", "1 2")
		inSetup.Store(true)
		inRead.Store(true)
		own.last.Store(5)
		w.holds("f", "1 2 3 4 5")
		task := w.status("fragile").Tasks[0]
		w.equal(fmt.Sprint(task.State, " ", task.Retries, " ", own.opened.Load()), "RUNNING 2 2")
		w.has(task.LastError, "panic in the task")
		w.has(&w.log, "lost its place", "connector task panicked")
		w.far.last.Store(2)
		w.holds("s", "1 2")
		w.equal(fmt.Sprint(w.status("steady").Tasks[0].Retries, w.far.opened.Load()), "0 1")
	})
}

// Goal: a bad record is a dead letter, or fails its task until a restart or other settings. Method: errors.tolerance=none at first.
func TestFailedTask(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.produce("t", "bad")
		w.create("out", "class=list topics=t errors.tolerance=none tasks.max=2")
		failing := func() any {
			return slices.IndexFunc(w.status("out").Tasks, func(t report.TaskState) bool { return t.State == report.Failed }) >= 0
		}
		w.becomes(failing, "true")
		<-time.After(time.Minute)
		s, err := w.api().Restart(w.ctx, w.who, "out", report.Restart{IncludeTasks: true, OnlyFailed: true})
		w.has(w.json(s, err), `"state":"RESTARTING"`, `"state":"RUNNING"`, "refused with")
		w.becomes(failing, "true")
		w.has(w.json(w.status("out"), nil), `"trace":"the record at offset 0`)
		w.ok(w.patch("out", "errors.tolerance", "all"))
		w.produce("t", "good")
		w.taken("good")
		w.holds("connect-out-dead-letter", "bad")
		w.is("out", "RUNNING RUNNING RUNNING")
	})
}

// Goal: a webhook lets in whom its plugin does, only while it runs. Method: requests in each state.
func TestWebhook(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		post := func(name, password, body string) error {
			return failed(w.api().Receive(w.ctx, name, connect.Request{Query: map[string][]string{"password": {password}}, Body: []byte(body)}))
		}
		w.create("h", "class=hook topic=t password=sesame value.converter=string")
		w.create("in", "class=numbers topic=n")
		w.ok(post("h", "sesame", "a"))
		w.refused(post("h", "guess", "b"), fault.AuthenticationFailed)
		w.refused(post("h", "sesame", ""), fault.InvalidRecord, "no body for [hidden]")
		w.refused(post("in", "sesame", "b"), fault.ResourceNotFound)
		w.ok(w.api().Pause(w.ctx, w.who, "h"))
		w.refused(post("h", "sesame", "b"), fault.TaskNotRunning)
		w.ok(w.api().Resume(w.ctx, w.who, "h"))
		w.ok(w.patch("h", "password", "another"))
		w.refused(post("h", "sesame", "b"), fault.AuthenticationFailed)
		w.ok(post("h", "another", "c"))
		w.holds("t", "a c")
		w.is("h", "RUNNING RUNNING")
		w.equal(w.status("h").Tasks[0].Records, "2")
		w.equal(w.remove("h", false), "[]")
	})
}

// unusable is a converter for which no record will do.
type unusable struct{ connect.Converter }

func (unusable) Append([]byte, string, data.Value) ([]byte, error) { return nil, serde.ErrUnusable }

// Goal: a webhook does not blame the sender, who would give its records up, for what is wrong with the connector. Method: a converter
// that takes no record, with either tolerance; the control is a record that is bad itself.
func TestWebhookThatTakesNoRecord(t *testing.T) {
	format := connect.Format{Name: "unusable"}
	format.New = func(connect.Config, bool) (connect.Converter, []connect.Problem) { return unusable{}, nil }
	c := &worker.Config{Formats: func(registered.Registry) []connect.Format { return []connect.Format{format} }}
	withMember(t, cluster.Config{Connect: c}, func(w world) {
		post := func(name, text string) error {
			w.create(name, "class=hook topic=t password=sesame "+text)
			return failed(w.api().Receive(w.ctx, name, connect.Request{Query: map[string][]string{"password": {"sesame"}}, Body: []byte("a")}))
		}
		for _, tolerance := range []string{"all", "none"} {
			w.refused(post(tolerance, "value.converter=unusable errors.tolerance="+tolerance), fault.TaskNotRunning)
			w.has(w.status(tolerance).Tasks[0].LastError, serde.ErrUnusable.Error())
		}
		w.refused(post("control", "value.converter=long errors.tolerance=none"), fault.InvalidRecord)
	})
}

// Goal: a node without the plugin describes a connector, keeps its secrets, and can delete it. Method: a start without plugins.
func TestPluginGone(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.far.last.Store(1)
		w.create("in", "class=numbers topic=n password=sesame")
		w.holds("n", "1")
		w.config.Connect = &worker.Config{}
		w.start()
		w.is("in", "RUNNING UNASSIGNED")
		w.becomes(func() any { return w.status("in").Tasks[0].Reason }, "it waits for a node that has the plugin numbers")
		w.has(w.json(w.api().Get(w.ctx, w.who, "in")), `"password":"[hidden]"`, `"type":"source"`)
		w.ok(w.api().Stop(w.ctx, w.who, "in"))
		edit := []report.Offset{{Partition: map[string]any{"where": "n"}, Offset: map[string]any{"at": "7"}}}
		w.has(w.json(w.api().AlterOffsets(w.ctx, w.who, "in", report.Offsets{Offsets: edit})), "may not move the source")
		w.has(w.remove("in", false), "does not have the plugin")
		w.equal(slices.Contains(w.topics(), "connect-in-positions"), "false")
	})
}

// hoarder is a sink that gathers records, and fails when it is to make them durable.
type hoarder struct {
	list
	has bool
}

func (h *hoarder) Write(context.Context, []connect.Record) error {
	h.has = true
	return nil
}

func (h *hoarder) Held(context.Context) (map[connect.Partition]record.Offset, error) {
	if h.has {
		return nil, errors.New("no answer")
	}
	return nil, nil
}

// Goal: what the next attempt has to do again is no progress: the task is tried less and less often, and says since when it
// fails.
// Method: for a minute of fake time, each attempt of one sink filters a record before it fails, and each of another gathers two.
func TestWorkInVainIsNoProgress(t *testing.T) {
	hoard := connect.Plugin{Name: "hoard", Sink: func(connect.Task) connect.Sink { return &hoarder{} }}
	withMember(t, cluster.Config{Connect: &worker.Config{Plugins: []connect.Plugin{hoard}}}, func(w world) {
		w.produce("t", "kept")
		w.ok(failed(w.m.Client().Produce(w.ctx, client.Record{Topic: "t"})))
		w.far.away.Store(true)
		since := time.Now()
		w.create("filters", "class=list topics=t transforms=f transforms.f.type=Filter transforms.f.predicate=p "+
			"predicates=p predicates.p.type=RecordIsTombstone")
		w.create("gathers", "class=hoard topics=t")
		<-time.After(time.Minute)
		for _, name := range []string{"filters", "gathers"} {
			w.becomes(func() any { return w.status(name).Tasks[0].FailingSince.IsZero() }, "false")
			if task := w.status(name).Tasks[0]; task.FailingSince.Sub(since) > 2*time.Second || task.Retries > 15 {
				t.Errorf("%s fails since %v, and was tried %d times", name, task.FailingSince.Sub(since), task.Retries)
			}
		}
	})
}
