//go:build node || integration

package schemasync_test

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/connectors/kafka"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/topology/connect"
)

const name = "old"

// sites has a node with the topics orders and clicks, and a cluster that mirrors it.
type sites struct {
	t           *testing.T
	there, here *cluster.Member
	who         caller.Who
	settings    map[string]string
}

func targetConfig() cluster.Config {
	return cluster.Config{Schemas: languages.All(), Connect: &worker.Config{Plugins: []connect.Plugin{kafka.Mirror()}}}
}

func newSites(t *testing.T, here *cluster.Member, rest bool) *sites {
	there := clustertest.Start(t, cluster.Config{Kafka: "127.0.0.1:0", HTTP: "127.0.0.1:0", Schemas: languages.All()})
	s := &sites{t: t, there: there, here: here, settings: map[string]string{
		"connector.class": mirror.Plugin, "bootstrap.servers": there.KafkaAddr(), "refresh.interval.ms": "100",
	}}
	if rest {
		s.settings["source.registry.url"] = "http://" + there.HTTPAddr()
	}
	for _, topic := range []string{"orders", "clicks"} {
		s.ok(there.Client().CreateTopic(t.Context(), client.NewTopic{Name: topic, Partitions: 3}))
	}
	return s
}

func bothWays(t *testing.T, test func(t *testing.T, rest bool)) {
	t.Run("topic", func(t *testing.T) { test(t, false) })
	t.Run("REST", func(t *testing.T) { test(t, true) })
}

func (s *sites) ok(_ any, err error) {
	if s.t.Helper(); err != nil {
		s.t.Fatal(err)
	}
}

func (s *sites) has(got any, parts ...string) {
	s.t.Helper()
	for _, part := range parts {
		if !strings.Contains(fmt.Sprintf("%+v", got), part) {
			s.t.Fatalf("%q is not in %+v", part, got)
		}
	}
}

func documented(doc string) schema.Schema {
	return schema.Schema{Text: `{"type":"int","doc":"` + doc + `"}`}
}

func (s *sites) register(on *cluster.Member, subject string, what schema.Schema) schema.ID {
	s.t.Helper()
	v, err := on.Schemas().Register(s.t.Context(), subject, what)
	s.ok(v, err)
	return v.ID
}

func (s *sites) isReadOnly() {
	s.t.Helper()
	_, err := s.here.Schemas().Register(s.t.Context(), "new", documented("refused"))
	s.has(err, "read-only copy", "mirror promote "+name)
}

func (s *sites) delete(on *cluster.Member, subject string) {
	s.t.Helper()
	s.ok(on.Schemas().DeleteSubject(s.t.Context(), subject, false))
	s.ok(on.Schemas().DeleteSubject(s.t.Context(), subject, true))
}

func (s *sites) add() {
	s.t.Helper()
	s.ok(s.here.Connect().Create(s.t.Context(), s.who, report.Create{Name: name, Config: maps.Clone(s.settings)}))
}

func (s *sites) run(r worker.MirrorRequest, err error) (mirror.Result, error) {
	if err != nil {
		return mirror.Result{}, err
	}
	return r(s.t.Context())
}

func (s *sites) plan() *mirror.Plan {
	s.t.Helper()
	result, err := s.run(worker.MirrorsOf(s.here.Connect()).Plan(s.t.Context(), s.who, name, s.settings))
	s.ok(result, err)
	return result.Plan
}

func (s *sites) promote(p mirror.Promote) (warnings []string) {
	s.t.Helper()
	result, err := s.run(worker.MirrorsOf(s.here.Connect()).Promote(s.t.Context(), s.who, name, p))
	s.ok(result, err)
	return result.Promoted.Warnings
}

func (s *sites) awaitStatus(parts ...string) {
	s.t.Helper()
	clustertest.Eventually(s.t, func() error {
		status, err := worker.MirrorsOf(s.here.Connect()).Status(s.t.Context(), s.who, name)
		text := fmt.Sprintf("%+v", status)
		if slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(text, part) }) {
			return fmt.Errorf("the status lacks one of %q: %s, %v", parts, text, err)
		}
		return nil
	})
}

func (s *sites) content(of *cluster.Member) (all []any) {
	versions, err := of.Schemas().Versions(s.t.Context(), "", schema.AlsoDeleted)
	for _, v := range versions {
		level, err := of.Schemas().Level(s.t.Context(), v.Subject)
		all = append(all, v, level, err)
	}
	return append(all, err)
}

func (s *sites) awaitEqual() {
	s.t.Helper()
	clustertest.Eventually(s.t, func() error {
		if there, here := s.content(s.there), s.content(s.here); !reflect.DeepEqual(there, here) {
			return fmt.Errorf("there: %v\nhere: %v", there, here)
		}
		return nil
	})
}

func (s *sites) produce(partition int, value string) {
	s.t.Helper()
	at := client.Position{Topic: "orders", Partition: record.Partition(partition), Offset: s.end(s.there, partition)}
	s.ok(nil, s.there.Client().ProduceAt(s.t.Context(), at, client.Record{Value: []byte(value)}))
}

// end is -1 while there is no such partition.
func (s *sites) end(on *cluster.Member, partition int) record.Offset {
	q := client.OffsetQuery{Topic: "orders", Partition: record.Partition(partition), TimestampMs: client.TimestampLatest}
	if a, err := on.Client().Offsets(s.t.Context(), q); err == nil && a[0].Err == nil {
		return a[0].Offset
	}
	return -1
}

// fill registers all languages, references, deletions and levels, and returns what a serializer would send for each subject.
func (s *sites) fill() map[string]schema.Schema {
	ctx, there := s.t.Context(), s.there.Schemas()
	money := []schema.Reference{{Name: "money.proto", Subject: "money", Number: 1}}
	sent := map[string]schema.Schema{
		"money":        {Type: schema.Protobuf, Text: `syntax = "proto3"; message Money { int64 cents = 1; }`},
		"orders-value": {Type: schema.Protobuf, Text: `syntax = "proto3"; import "money.proto"; message O { Money m = 1; }`, References: money},
		"clicks-value": {Type: schema.JSON, Text: `{"type":"object"}`},
		"clicks-key":   documented("key"),
	}
	for _, subject := range []string{"money", "orders-value", "clicks-value", "clicks-key"} {
		s.register(s.there, subject, sent[subject])
	}
	s.register(s.there, "soft", documented("soft"))
	s.ok(there.DeleteSubject(ctx, "soft", false))
	s.register(s.there, "hard", documented("hard"))
	s.ok(nil, there.SetLevel(ctx, schema.Global, schema.Forward))
	s.ok(nil, there.SetLevel(ctx, "clicks-key", schema.None))
	return sent
}

// Goal: a whole move, from either kind of source. The registry equals the source's and follows it, across a restart; it answers for
// what it has and assigns nothing until the last promotion; then IDs go on above all of the source's. Method: two real nodes.
func TestMove(t *testing.T) {
	bothWays(t, func(t *testing.T, rest bool) {
		node := clustertest.StartRestartable(t, targetConfig())
		s, ctx := newSites(t, node.Member, rest), t.Context()
		sent := s.fill()
		s.settings["source.topics.exclude"] = "__.*" // no longer excludes _schemas
		s.has(s.plan(), "schemas:6")
		s.has(fmt.Sprint(s.here.Client().Topic(ctx, "_schemas")), "_schemas", "not exist")
		s.add()
		s.awaitEqual()
		s.awaitStatus("schemas:6", "Healthy:true", "CaughtUp:true")

		node.Restart(targetConfig())
		s.here = node.Member
		s.isReadOnly()
		s.delete(s.there, "hard")
		s.ok(nil, s.there.Schemas().SetLevel(ctx, "clicks-key", ""))
		s.awaitEqual()

		s.has(s.promote(mirror.Promote{Topics: []string{"orders"}}), "stays read-only")
		s.isReadOnly()
		for subject, what := range sent {
			if here, there := s.register(s.here, subject, what), s.register(s.there, subject, what); here != there {
				t.Errorf("%s has the id %d here, and %d there", subject, here, there)
			}
		}
		s.delete(s.there, "orders-value")
		s.delete(s.there, "clicks-key")
		s.awaitStatus("has deleted these versions", `"orders-value" version 1`)
		clustertest.Await(t, "the deletion for a mirrored topic", func() bool {
			_, err := s.here.Schemas().Schema(ctx, 4)
			return schema.CodeOf(err) == schema.UnknownSchema
		})

		s.has(s.register(s.there, "clicks-key", documented("last")), "7")
		s.promote(mirror.Promote{Reverse: true})
		s.has(fmt.Sprint(s.register(s.here, "orders-value", sent["orders-value"]), s.register(s.here, "new", documented("new"))), "2 8")
		s.awaitStatus("records are copied back", `"new" version 1 (id 8)`)
		s.promote(mirror.Promote{})
		s.has(s.register(s.here, "newer", documented("newer")), "9")
	})
}

// Goal: no record is readable before its schema, on any node, whichever task copies it. Method: three nodes and three tasks, whose
// refresh never comes; each record names a schema that was registered just before it, in a registry that did not exist at the start.
func TestSchemaComesBeforeItsRecord(t *testing.T) {
	bothWays(t, func(t *testing.T, rest bool) {
		nodes := clustertest.StartThree(t, targetConfig())
		s := newSites(t, nodes[0], rest)
		s.settings["tasks.max"], s.settings["refresh.interval.ms"] = "3", "1h"
		s.add()
		s.awaitStatus("CaughtUp:true")
		for i := range 12 {
			id := s.register(s.there, "orders-value", documented(strconv.Itoa(i)))
			s.produce(i%3, fmt.Sprint(id))
			reader := nodes[i/3%3]
			clustertest.Await(t, "the record", func() bool { return s.end(reader, i%3) == s.end(s.there, i%3) })
			s.ok(reader.Schemas().Schema(t.Context(), id))
		}
	})
}

// Goal: another schema under one of the source's IDs is found by the dry run, and keeps records out until it is deleted. A mirror that
// is removed leaves the registry read-only until its topics are promoted. Method: both clusters have a schema 1.
func TestConflictAndRemoval(t *testing.T) {
	s := newSites(t, clustertest.Start(t, targetConfig()), false)
	s.register(s.there, "orders-value", documented("theirs"))
	s.register(s.here, "own", documented("own"))
	s.produce(0, "1")
	s.has(s.plan(), "the id 1", "Blocks:true")
	s.add()
	s.awaitStatus("the id 1", "State:waiting")
	if end := s.end(s.here, 0); end > 0 {
		t.Fatalf("the copy ends at %d", end)
	}
	s.delete(s.here, "own")
	clustertest.Await(t, "the record", func() bool { return s.end(s.here, 0) == 1 })
	s.awaitEqual()

	s.ok(s.here.Connect().Delete(t.Context(), s.who, name, true))
	s.isReadOnly()
	s.promote(mirror.Promote{Force: true})
	s.has(s.register(s.here, "new", documented("new")), "2")
}

// Goal: with the source lost, a forced promotion makes the registry writable; and `schema adopt` does that for a paused mirror, which
// takes the registry back when it resumes. Method: the source node closes.
func TestAdoptionAndLostSource(t *testing.T) {
	bothWays(t, func(t *testing.T, rest bool) {
		s, ctx := newSites(t, clustertest.Start(t, targetConfig()), rest), t.Context()
		s.fill()
		s.add()
		s.awaitStatus("schemas:6", "CaughtUp:true")
		s.ok(nil, s.here.Connect().Pause(ctx, s.who, name))
		clustertest.Await(t, "a deletion after the adoption", func() bool {
			s.ok(nil, s.here.Schemas().Adopt(ctx))
			_, err := s.here.Schemas().DeleteSubject(ctx, "hard", false)
			return err == nil
		})
		s.ok(nil, s.here.Connect().Resume(ctx, s.who, name))
		s.awaitEqual()
		s.isReadOnly()

		s.ok(nil, s.there.Close())
		s.has(s.promote(mirror.Promote{Force: true}), "the newest may be missing")
		s.has(s.register(s.here, "new", documented("new")), "7")
	})
}

// Goal: only an owner who may alter the cluster takes over its registry. Method: a user with every permission on topics and groups,
// who is then given that one.
func TestOwnerNeedsAlter(t *testing.T) {
	c := targetConfig()
	c.Security.AdminPassword = "the admin's password"
	s := newSites(t, clustertest.Start(t, c), false)
	s.who = caller.Who{Principal: &caller.Principal{Name: "ann", Host: "127.0.0.1", Door: "http"}}
	allow := func(op access.Operation, kind access.Kind, name string) {
		s.ok(nil, s.here.Client().CreateRules(t.Context(), access.Rule{
			Principal: access.UserPrefix + "ann", Host: "*", Permission: access.Allow, Operation: op,
			Kind: kind, Name: name, Pattern: access.Literal,
		}))
	}
	allow(access.All, access.Topic, "*")
	allow(access.All, access.Group, "*")
	allow(access.Create, access.Cluster, access.ClusterName)
	s.register(s.there, "orders-value", documented("theirs"))
	s.has(s.plan(), "needs Alter on the cluster")
	s.add()
	s.awaitStatus("needs Alter on the cluster")
	s.has(s.content(s.here), "[<nil>]")
	allow(access.Alter, access.Cluster, access.ClusterName)
	s.awaitEqual()
}
