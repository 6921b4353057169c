package schemasync

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/tests/integration"
)

// foreignRows has what Confluent's registry and Redpanda write, at the offsets from 0 on.
var foreignRows = [][2]string{
	{`{"keytype":"NOOP","magic":0}`},
	versionRow("a", 1, 1, "one", `,"guid":"8f0e","metadata":{"tags":{},"properties":null}`),
	{`{"keytype":"SCHEMA","subject":"r","version":1,"magic":1,"seq":2,"node":0}`, `{"id":2,"schema":"\"long\"","references":null}`},
	{`{"keytype":"SCHEMA","subject":"lost","version":1,"magic":1,"seq":2,"node":1}`, `{"id":2,"schema":"\"bytes\""}`},
	versionRow("secret", 1, 3, "three", `,"ruleSet":{"domainRules":[{"type":"ENCRYPT"}]},"metadata":{"properties":{"owner":"x"}}`),
	versionRow(":.east:a", 1, 1, "in a context", ""),
	{`{"keytype":"CONTEXT","tenant":"default","context":".east","magic":0}`, `{"context":".east"}`},
	{`{"keytype":"SCHEMA","subject":"odd","version":1,"magic":1}`, `{"id":4,"schemaType":"XML","schema":"<a/>"}`},
	versionRow("soft", 1, 5, "five", ""),
	{`{"keytype":"DELETE_SUBJECT","subject":"soft","magic":0}`, `{"subject":"soft","version":1}`},
	versionRow("hard", 1, 9, "nine", ""), tombstone(versionRow("hard", 1, 9, "", "")),
	{`{"keytype":"CONFIG","subject":null,"magic":0}`, `{"compatibilityLevel":"FULL"}`},
	{`{"keytype":"CONFIG","subject":"a","magic":0}`, `{"compatibilityLevel":"NONE","normalize":false}`},
	{`{"keytype":"CONFIG","subject":"alias","magic":0}`, `{"alias":"a"}`},
	{`{"keytype":"MODE","subject":null,"magic":0}`, `{"mode":"READONLY"}`},
	{`{"keytype":"ASSOC","magic":0}`, `{}`},
	{`no JSON`, `{}`},
}

// Goal: the topic of a foreign registry is copied, what is left out is named in the dry run and in warnings, and after the promotion IDs
// are above even a deleted one. Method: records in the formats of Confluent and Redpanda.
func TestForeignTopic(t *testing.T) {
	w := newWorld(t)
	w.createTopic()
	w.write(foreignRows...)
	named := [][]string{
		{"contexts", `":.east:a"`}, {"rule sets", `: "secret"`}, {"metadata is not copied: \"secret\""}, {"aliases", `: "alias"`},
		{"kinds of records", "ASSOC"}, {"skipped: offset 17, offset 3"}, {`fail on them: "odd" version 1 (id 4)`},
	}
	plan := w.plan()
	for i, texts := range named {
		w.finds(plan, i == 0, texts...)
	}
	w.is(fmt.Sprint(len(plan.Findings), plan.Copied, w.here()), "7 map[schemas:5]")

	s, _ := w.run(0, 1)
	w.await(s)
	w.is(w.here(), "a/1=1 odd/1=4 r/1=2 secret/1=3 ~soft/1=5")
	w.is(w.level("a")+" "+w.level("r"), "NONE FULL")
	for _, texts := range named {
		w.warns(s, texts...)
	}
	w.is(sitetest.Progress(s).Copied, "map[schemas:5]")
	w.is([]int{w.register("a", "one"), w.register("a", "new")}, "[1 42205]")

	w.write(tombstone(foreignRows[4]), tombstone(foreignRows[13]))
	w.becomes("a/1=1 odd/1=4 r/1=2 ~soft/1=5")
	sitetest.Await(t, "the level and the warning are gone", func() bool {
		return w.level("a") == schema.Full && !sitetest.Warns(s, "rule sets")
	})

	for _, last := range []bool{false, true, true} {
		warnings, err := Finish(t.Context(), w.env(0, 1), last, false)
		sitetest.Must(t, err)
		w.is(strings.Contains(fmt.Sprint(warnings), "stays read-only"), !last)
		w.is(w.register("a", "new"), map[bool]int{false: 42205, true: 10}[last])
	}
}

// Goal: when Await returns, on any task, this registry has every schema that the other had; also the very first. Method: a refresh
// that never comes. The control has no task that copies.
func TestAwaitHoldsRecordsForTheirSchemas(t *testing.T) {
	integration.Slow(t)
	for count := 1; count <= 2; count++ {
		w := newWorld(t)
		w.config[site.KeyRefresh] = "1h"
		s, stop := w.run(0, count)
		if count == 2 {
			s, _ = w.run(1, count)
		}
		sitetest.Must(t, s.Await(t.Context(), w.Now()))
		w.createTopic()
		for id := 1; id <= 4; id++ {
			w.write(versionRow("a", id, id, fmt.Sprint(id), ""))
			w.await(s)
			w.is(strings.Count(w.here(), "a/"), id)
		}
		before := w.Now()
		w.await(s)
		stop()
		w.write(versionRow("a", 5, 5, "5", ""))
		sitetest.Must(t, s.Await(t.Context(), before))
		if count == 2 {
			w.holds(s, "not copied yet")
		}
	}
}

// Goal: a registry that has another schema under one of the IDs stops records, the dry run and the promotion, also when the conflict
// comes later, and the remedy works. Method: own schemas with the IDs 1 and 2.
func TestConflictStops(t *testing.T) {
	w := newWorld(t)
	w.createTopic()
	w.write(versionRow("a", 1, 1, "same", ""))
	w.is([]int{w.register("a", "same"), w.register("own", "own")}, "[1 2]")
	w.finds(w.plan(), false, "only this registry", `"own" version 1 (id 2)`)
	leader, _ := w.run(0, 2)
	other, _ := w.run(1, 2)
	w.await(other)

	w.write(versionRow("b", 1, 2, "theirs", ""), versionRow("c", 1, 3, "later", ""))
	w.finds(w.plan(), true, `the id 2 is version 1 of "b" there`)
	w.holds(leader, "the id 2", "schema adopt")
	w.holds(other, "the id 2")
	w.warns(leader, "the id 2")
	_, err := Finish(t.Context(), w.env(0, 1), true, false)
	w.is(hasAll(fmt.Sprint(err), "the id 2", "--force"), true)
	w.is(w.here(), "a/1=1 own/1=2")

	sitetest.Must(t, w.Schemas.Write(func(*schema.Registry) ([]schema.Row, error) {
		return []schema.Row{{Key: []byte(versionRow("own", 1, 2, "", "")[0])}}, nil
	}))
	w.await(other)
	w.is(w.here(), "a/1=1 b/1=2 c/1=3")
}

// Goal: schemas that the other cluster has lost, and not deleted, stay here with a warning. Method: its topic is trimmed before a task
// starts, then deleted, and created again with a new schema under an old ID.
func TestLostSchemasStay(t *testing.T) {
	w := newWorld(t)
	w.createTopic()
	w.write(versionRow("a", 1, 1, "a", ""), versionRow("b", 1, 2, "b", ""), versionRow("c", 1, 3, "c", ""))
	s, stop := w.run(0, 1)
	w.await(s)
	stop()
	w.write(tombstone(versionRow("b", 1, 2, "", "")))
	_, err := w.Admin.DeleteRecords(t.Context(), kadm.Offsets{registryTopic: {0: {Topic: registryTopic, At: 2}}})
	sitetest.Must(t, err)
	s, _ = w.run(0, 1)
	w.warns(s, "does not confirm", `"a" version 1`)
	w.is(w.here(), "a/1=1 c/1=3")

	_, err = w.Admin.DeleteTopic(t.Context(), registryTopic)
	sitetest.Must(t, err)
	w.warns(s, "no longer has the topic")
	w.await(s)
	w.createTopic()
	w.write(versionRow("z", 1, 1, "z", ""))
	w.holds(s, "the id 1")
	w.is(w.here(), "a/1=1 c/1=3")
}

// Goal: a cluster that hides whether it has the topic holds no record back, and says so; one that has shown it before does. Method:
// every response about the topic is a denial.
func TestTopicIsDenied(t *testing.T) {
	for _, copiedBefore := range []bool{false, true} {
		w := newWorld(t)
		w.createTopic()
		w.write(versionRow("a", 1, 1, "a", ""))
		if copiedBefore {
			s, stop := w.run(0, 1)
			w.await(s)
			stop()
		}
		w.Source.ControlKey(int16(kmsg.Metadata), func(r kmsg.Request) (kmsg.Response, error, bool) {
			w.Source.KeepControl()
			resp := r.ResponseKind().(*kmsg.MetadataResponse)
			resp.Topics = []kmsg.MetadataResponseTopic{{Topic: new(registryTopic), ErrorCode: kerr.TopicAuthorizationFailed.Code}}
			return resp, nil, len(r.(*kmsg.MetadataRequest).Topics) == 1
		})
		w.finds(w.plan(), copiedBefore, "does not tell")
		s, _ := w.run(0, 1)
		w.warns(s, "does not tell", keyEnabled)
		w.is(s.Await(t.Context(), w.Now()) != nil, copiedBefore)
	}
}

// Goal: a forced promotion needs no source, and neither does that of a mirror without settings. After it the running task does not lock
// the registry again, and with records going back it names the schemas that the other registry lacks. Method: Finish beside a task.
func TestAfterPromotion(t *testing.T) {
	for _, removed := range []bool{false, true} {
		w := newWorld(t)
		topic := w.Mirror("orders", 1, nil)
		w.createTopic()
		w.write(versionRow("a", 1, 1, "a", ""))
		s, _ := w.run(0, 1)
		w.await(s)
		env := w.env(0, 1)
		if env.Source = nil; removed {
			env.Task.Config = nil
		}
		warnings, err := Finish(t.Context(), env, true, true)
		sitetest.Must(t, err)
		w.is(strings.Contains(fmt.Sprint(warnings), "may be missing"), !removed)
		w.warns(s, "both registries assign ids")
		w.is(w.register("new", "new"), 2)

		sitetest.Must(t, w.Logs.Promote(t.Context(), topic, mirror.Promotion{Cut: []record.Offset{0}, Reverse: true}))
		w.warns(s, "copied back", `"new" version 1 (id 2)`)
		w.write(versionRow("new", 1, 2, "new", ""))
		sitetest.Await(t, "the import ends the warning", func() bool { return s.Warnings() == nil })
		w.is(w.register("newer", "newer"), 3)
		w.write(versionRow("forgotten", 1, 3, "forgotten", ""))
		w.warns(s, "wrong schema", "the id 3")
	}
}

// Goal: the fold of a log equals the registry that wrote it, whatever malformed records lie between. Method: seeded changes.
func TestFoldEqualsItsWriter(t *testing.T) {
	for seed := range uint64(100) {
		random, writer, f := rand.New(rand.NewPCG(seed, 0)), schema.New(sitetest.NewSchemas().Languages()), newFold()
		var highest schema.ID
		for range 40 {
			subject := fmt.Sprint(random.IntN(3))
			v, rows, _ := writer.Register(schema.Version{Subject: subject, Schema: schema.Schema{Text: documented(fmt.Sprint(random.IntN(9)))}})
			if random.IntN(2) == 0 {
				_, rows, _ = writer.DeleteSubject(subject, random.IntN(2) == 0)
			} else {
				highest = max(highest, v.ID)
			}
			for _, row := range rows {
				sitetest.Must(t, writer.Apply(row))
				f.apply(&record.Record{Key: row.Key, Value: row.Value})
				f.apply(&record.Record{Key: row.Key[:random.IntN(len(row.Key))], Value: row.Value})
			}
		}
		if c := f.content(); !reflect.DeepEqual(c.Versions, writer.Versions("", schema.AlsoDeleted)) || c.Highest != highest {
			t.Fatalf("seed %d: %+v", seed, c.Snapshot)
		}
	}
}

// Goal: whatever a record holds, what it adds can be copied, and copied again without a change. Method: fuzzing.
func FuzzFold(f *testing.F) {
	for _, row := range foreignRows {
		f.Add([]byte(row[0]), []byte(row[1]))
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		folded, here := newFold(), sitetest.NewSchemas()
		folded.apply(&record.Record{Key: key, Value: value})
		c := folded.content()
		c.Origin = "there"
		_, err := here.Copy(t.Context(), 0, c.Snapshot)
		sitetest.Must(t, err)
		state, _ := here.State(t.Context())
		found, err := here.Copy(t.Context(), state.Revision, c.Snapshot)
		if again, _ := here.State(t.Context()); err != nil || found.Conflicts != nil || again != state {
			t.Fatalf("%v, %v: from %v to %v", err, found.Conflicts, state, again)
		}
	})
}
