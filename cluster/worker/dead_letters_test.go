//go:build node || integration

package worker_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cluster/worker/schemaconvert"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/topology/connect"
)

func (w world) resend(name string, r report.Resend) report.Resent {
	w.t.Helper()
	done, err := w.api().Resend(w.ctx, w.who, name, r)
	w.ok(err)
	return done
}

// Goal: a sink's dead letters return to their partitions once, unchanged, and the node remembers it. Method: records fail in a
// converter, which is then replaced; several requests send them at the same time, and the node restarts.
func TestResendOfASink(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.ok(failed(w.m.Client().EnsureTopic(w.ctx, client.NewTopic{Name: "n", Partitions: 3})))
		for _, v := range []string{"x", "1", "y"} {
			r := client.Record{Topic: "n", Key: []byte("k"), Value: []byte(v), Headers: []record.Header{{Key: "own", Value: []byte(v)}}}
			w.ok(failed(w.m.Client().Produce(w.ctx, r)))
		}
		w.create("out", "class=list topics=n value.converter=json")
		w.holds("connect-out-dead-letter", "x y")
		w.equal(w.resend("out", report.Resend{}), "{false [0 1] [{n 2 [{connector out}] 0}] [] false}")
		w.equal(len(w.records("n")), "3")

		w.ok(w.api().Pause(w.ctx, w.who, "out"))
		w.is("out", "PAUSED PAUSED")
		w.ok(w.patch("out", "value.converter", "string"))
		var requests sync.WaitGroup
		for range 4 {
			requests.Go(func() {
				_, err := w.api().Resend(w.ctx, w.who, "out", report.Resend{Offsets: []record.Offset{1}, Execute: true})
				if err != nil && fault.CodeOf(err) != fault.ConditionFailed {
					t.Error(err)
				}
			})
		}
		requests.Wait()
		w.start()
		w.has(w.json(w.api().DeadLetters(w.ctx, w.who, "out")), `"end":2,"attempted":[[1,2]],"sent":[[1,2]]`)
		w.equal(w.resend("out", report.Resend{Offsets: []record.Offset{1, 7, -1}, Execute: true}).Skipped,
			"[{the topic has no such record 2 -1} {it was sent before 1 1}]")
		w.equal(w.resend("out", report.Resend{Execute: true}).Offsets, "[0]")
		w.equal(w.resend("out", report.Resend{Offsets: []record.Offset{1}, Repeat: true, Execute: true}).Offsets, "[1]")
		w.ok(w.api().Resume(w.ctx, w.who, "out"))
		w.taken("1 y x y")
		all := w.records("n")
		shown := func(r client.Record) string {
			return fmt.Sprintf("%d %q %q %v", r.Partition, r.Key, r.Value, r.Headers)
		}
		w.equal(shown(all[3]), shown(all[2]))
	})
}

// Goal: what would damage a topic is skipped with its reason, and duplicates are sent once. Method: dead letters with such headers.
func TestResendSkips(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.produce("n")
		w.produce("other")
		w.produce("dead")
		compact := client.NewTopic{Name: "table", Partitions: 1, Configs: map[string]string{"cleanup.policy": "compact"}}
		w.ok(failed(w.m.Client().EnsureTopic(w.ctx, compact)))
		w.create("out", "class=list topics=n,table errors.deadletterqueue.topic.name=dead")
		const e = "__connect.errors."
		for i, c := range [][2]string{
			{e + "connector.name=another", "not a dead letter of this"}, {e + "topic=other", "no longer reads"}, {e + "topic=table", "compacted"},
			{"millstream-cut=99", "only the beginning"}, {"ms-origin=db:log@1.2.3", "row change"}, {e + "partition=5", "no partition 5"},
			{"", "[]"}, {"", "[]"},
		} {
			r := client.Record{Topic: "dead", Key: []byte("k"), Value: []byte("v")}
			for key, v := range settings(e + "connector.name=out " + e + "topic=n " + e + "partition=0 " + e + "offset=0 " + c[0]) {
				r.Headers = append(r.Headers, record.Header{Key: key, Value: []byte(v)})
			}
			w.ok(failed(w.m.Client().Produce(w.ctx, r)))
			w.has(w.resend("out", report.Resend{Offsets: []record.Offset{record.Offset(i)}}).Skipped, c[1])
		}
		w.equal(w.resend("out", report.Resend{Execute: true}).Offsets, "[6 7]")
		w.holds("n", "v")
	})
}

// Goal: a source's dead letter passes the current transforms, and is not sent if its type is unknown. Method: a webhook whose
// transform fails, and is then replaced.
func TestResendOfASource(t *testing.T) {
	withMember(t, cluster.Config{Schemas: languages.All(), Connect: &worker.Config{Formats: schemaconvert.All}}, func(w world) {
		w.create("in", "class=hook topic=n password=sesame transforms=t transforms.t.type=ExtractField$Value transforms.t.field=f")
		for _, body := range []string{"word", "42"} {
			w.ok(failed(w.api().Receive(w.ctx, "in", connect.Request{Query: map[string][]string{"password": {"sesame"}}, Body: []byte(body)})))
		}
		w.has(w.resend("in", report.Resend{Execute: true}).Skipped, "it still fails")
		w.ok(w.patch("in", "transforms.t.type", "HoistField$Value"))
		w.ok(w.patch("in", "value.converter", "avro"))
		w.has(w.resend("in", report.Resend{Execute: true}).Skipped, "lost the types")
		w.ok(w.patch("in", "value.converter", "json"))
		w.has(w.resend("in", report.Resend{Execute: true}).Skipped, "or a number")
		w.holds("n", `{"f":"word"}`)
	})
}

// Goal: dead letters need the caller's own ACLs, and readers that the caller may not see are only counted. Method: ACLs one by one.
func TestResendPermissions(t *testing.T) {
	withMember(t, withLogins, func(w world) {
		ann, bob := w.as("ann"), w.as("bob")
		ann.allow(access.Create, "")
		ann.allow(access.Read, "n")
		w.produce("n", "bad")
		ann.create("out", "class=list topics=n")
		w.create("private", "class=list topics.regex=n")
		w.holds("connect-out-dead-letter", "bad")
		w.refused(failed(w.api().Resend(w.ctx, bob.who, "out", report.Resend{})), fault.ResourceNotFound)
		w.refused(failed(w.api().DeadLetters(w.ctx, ann.who, "out")), fault.TopicDenied)
		ann.allow(access.Read, "connect-out-dead-letter")
		w.refused(failed(w.api().Resend(w.ctx, ann.who, "out", report.Resend{Execute: true})), fault.TopicDenied)
		ann.allow(access.Write, "n")
		w.equal(ann.resend("out", report.Resend{}).Targets, "[{n 1 [{connector out}] 1}]")
	})
}

// Goal: more dead letters than one request takes are all sent, once each. Method: 10,001 of them, and requests until none is left.
func TestResendInParts(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const n = 10_001
		w.far.last.Store(n)
		w.create("in", "class=numbers topic=n say=x value.converter=string")
		w.create("out", "class=list topics=n value.converter=json")
		w.becomes(func() any { return w.status("out").Degraded.Records }, fmt.Sprint(n))
		w.ok(w.api().Pause(w.ctx, w.who, "out"))
		w.is("out", "PAUSED PAUSED")
		for _, want := range []string{"10000 true", "1 false", "0 false"} {
			done := w.resend("out", report.Resend{Execute: true})
			w.equal(fmt.Sprint(len(done.Offsets), done.More), want)
		}
		w.equal(len(w.records("n")), fmt.Sprint(2*n))
	})
}
