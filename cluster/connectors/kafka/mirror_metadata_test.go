//go:build node || integration

package kafka_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/connectors/kafka"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/topology/connect"
)

// metadataWorld is the mirror "old" from one node, which has 20 records in the topic "a", to others.
type metadataWorld struct {
	t           *testing.T
	there, here *cluster.Member
	source      *kadm.Client
	who         caller.Who
	settings    map[string]string
}

func withMirrorPlugin(c cluster.Config) cluster.Config {
	c.Connect = &worker.Config{Plugins: []connect.Plugin{kafka.Mirror(), kafka.Sink()}}
	return c
}

func newMetadataWorld(t *testing.T, here *cluster.Member) *metadataWorld {
	w := &metadataWorld{t: t, here: here, there: clustertest.Start(t, cluster.Config{Kafka: "127.0.0.1:0"})}
	producer := w.client(w.there)
	w.source = kadm.NewClient(producer)
	_, err := w.source.CreateTopic(t.Context(), 1, 1, map[string]*string{"retention.ms": new("7200000")}, "a")
	sitetest.Must(t, err)
	for range 20 {
		sitetest.Must(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "a", Value: []byte("v")}).FirstErr())
	}
	w.settings = map[string]string{"connector.class": "mirror", "bootstrap.servers": w.there.KafkaAddr(), "refresh.interval.ms": "100"}
	return w
}

func (w *metadataWorld) client(node *cluster.Member) *kgo.Client {
	c, err := kgo.NewClient(kgo.SeedBrokers(node.KafkaAddr()))
	sitetest.Must(w.t, err)
	w.t.Cleanup(c.Close)
	return c
}

func (w *metadataWorld) put() {
	w.t.Helper()
	_, _, err := w.here.Connect().Put(w.t.Context(), w.who, "old", w.settings)
	sitetest.Must(w.t, err)
}

func (w *metadataWorld) commit(on *kadm.Client, group string, offset int64) {
	w.t.Helper()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "a", At: offset, LeaderEpoch: 1, Metadata: "m"})
	sitetest.Must(w.t, on.CommitAllOffsets(w.t.Context(), group, offsets))
}

func (w *metadataWorld) becomes(want string, get func() (any, error)) {
	w.t.Helper()
	clustertest.Eventually(w.t, func() error {
		if got, err := get(); err != nil || fmt.Sprint(got) != want {
			status, _ := worker.MirrorsOf(w.here.Connect()).Status(w.t.Context(), w.who, "old")
			return fmt.Errorf("got %v, %v instead of %s; the mirror has %+v", got, err, want, status.Problems)
		}
		return nil
	})
}

// groupBecomes waits for a group's offset, leader epoch and metadata.
func (w *metadataWorld) groupBecomes(group, want string) {
	w.t.Helper()
	w.becomes(want, func() (any, error) {
		offsets, err := w.here.Client().GroupOffsets(w.t.Context(), group)
		if len(offsets) == 0 {
			return "nothing", err
		}
		return fmt.Sprint(offsets[0].Offset, offsets[0].LeaderEpoch, " ", offsets[0].Metadata), err
	})
}

// warnsOf waits until a problem has each text, and there is no other problem.
func (w *metadataWorld) warnsOf(texts ...string) {
	w.t.Helper()
	w.becomes("true", func() (any, error) {
		s, err := worker.MirrorsOf(w.here.Connect()).Status(w.t.Context(), w.who, "old")
		isMissing := func(text string) bool { return !strings.Contains(fmt.Sprint(s.Problems), text) }
		return s.CaughtUp && len(s.Problems) == len(texts) && !slices.ContainsFunc(texts, isMissing), err
	})
}

// audits waits until one record of the audit log has all texts.
func (w *metadataWorld) audits(texts ...string) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute)
	defer cancel()
	k := w.here.Client().Consumer()
	defer k.Close()
	sitetest.Must(w.t, k.Assign(ctx, audit.Topic, client.FromEarliest()))
	for {
		records, err := k.Poll(ctx)
		if err != nil {
			w.t.Fatalf("no record of the audit log has %q: %v", texts, err)
		}
		for _, r := range records {
			if !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(string(r.Value), text) }) {
				return
			}
		}
	}
}

// Goal: groups follow between real clusters until they are used here, whichever node coordinates them, and the promotion brings their last
// offsets. Method: three nodes; nine groups move and commit; the task is restarted; the last refresh is that of the promotion.
func TestMirrorMovesGroups(t *testing.T) {
	nodes := clustertest.StartThree(t, withMirrorPlugin(cluster.Config{Kafka: "127.0.0.1:0"}))
	w := newMetadataWorld(t, nodes[0])
	target, moved := kadm.NewClient(w.client(w.here)), strings.Fields("g0 g1 g2 g3 g4 g5 g6 g7 g8")
	for _, group := range append(moved, "stays") {
		w.commit(w.source, group, 9)
	}
	start := client.GroupOffset{TopicPartition: client.TopicPartition{Topic: "a"}, Offset: 4}
	sitetest.Must(t, w.there.Client().SetShareOffsets(t.Context(), "shared", start))
	w.put()
	for _, group := range moved {
		w.groupBecomes(group, "9 -1 m")
		w.commit(w.source, group, 5)
		w.groupBecomes(group, "5 -1 m")
		w.commit(target, group, 12)
	}
	fetched, err := target.FetchOffsets(t.Context(), "stays")
	if o, _ := fetched.Lookup("a", 0); err != nil || o.At != 9 || o.LeaderEpoch != -1 {
		t.Errorf("a Kafka client gets %+v, %v", o, err)
	}
	w.becomes("4", func() (any, error) {
		starts, err := w.here.Client().ShareOffsets(t.Context(), "shared")
		return append(starts, client.ShareOffset{})[0].Start, err
	})
	w.warnsOf()

	w.commit(w.source, "stays", 10)
	w.commit(w.source, "g0", 15)
	w.settings["refresh.interval.ms"] = "3600000"
	w.put()
	w.groupBecomes("stays", "10 -1 m")
	w.warnsOf("group g0")
	w.commit(w.source, "stays", 20)
	promote, err := worker.MirrorsOf(nodes[2].Connect()).Promote(t.Context(), w.who, "old", mirror.Promote{})
	sitetest.Must(t, err)
	result, err := promote(t.Context())
	if sitetest.Must(t, err); !strings.Contains(fmt.Sprint(result.Promoted.Warnings), "group g0") {
		t.Errorf("the promotion warns of %q", result.Promoted.Warnings)
	}
	w.groupBecomes("stays", "20 -1 m")
	for _, group := range moved {
		w.groupBecomes(group, "12 1 m")
	}
}

// Goal: groups, ACLs and quotas need the owner's permissions, whose lack stops no record, a sink's group is spared, and changes are
// audited. Method: a user gets the permissions one after the other.
func TestMirrorNeedsItsOwnersPermissions(t *testing.T) {
	here := clustertest.Start(t, withMirrorPlugin(cluster.Config{Security: cluster.Security{AdminPassword: "the admin's password"}}))
	w := newMetadataWorld(t, here)
	allow := func(op access.Operation, kind access.Kind, name string) access.Rule {
		return access.Rule{
			Principal: "User:ann", Host: "*", Permission: access.Allow, Operation: op, Kind: kind, Name: name, Pattern: access.Literal,
		}
	}
	quota := access.QuotaChange{Entity: access.Entity{User: access.Party{Name: "bob"}}, Set: map[string]float64{access.FetchBytes: 1e6}}
	sitetest.Must(t, cmp.Or(w.there.Client().AlterQuotas(t.Context(), quota),
		here.Client().CreateRules(t.Context(), allow(access.Create, access.Cluster, access.ClusterName))))
	w.commit(w.source, "g", 9)
	w.commit(w.source, "connect-out", 9)
	_, err := here.Connect().Create(t.Context(), w.who, report.Create{Name: "out", InitialState: report.Stopped, Config: map[string]string{
		"connector.class": kafka.Sink().Name, "bootstrap.servers": w.there.KafkaAddr(), "topics": "b",
	}})
	sitetest.Must(t, err)

	w.who = caller.Who{Principal: &caller.Principal{Name: "ann", Host: "127.0.0.1", Door: "http"}}
	w.settings["sync.quotas.enabled"], w.settings["sync.schemas.enabled"] = "true", "false"
	plan, err := worker.MirrorsOf(here.Connect()).Plan(t.Context(), w.who, "old", w.settings)
	sitetest.Must(t, err)
	result, err := plan(t.Context())
	sitetest.Must(t, err)
	for _, subject := range []string{"topic a", "group g"} {
		if !slices.ContainsFunc(result.Plan.Findings, func(f mirror.Finding) bool { return f.Subject == subject && f.Blocks }) {
			t.Errorf("the dry run does not name %s: %+v", subject, result.Plan.Findings)
		}
	}

	sitetest.Must(t, here.Client().CreateRules(t.Context(), allow(access.All, access.Topic, "a")))
	w.put()
	w.warnsOf("group g", "group connect-out", "quotas are not copied")
	w.groupBecomes("g", "nothing")
	sitetest.Must(t, here.Client().CreateRules(t.Context(), allow(access.Read, access.Group, "*"),
		allow(access.AlterConfigs, access.Cluster, access.ClusterName)))
	w.groupBecomes("g", "9 -1 m")
	w.warnsOf("sink connector")
	w.groupBecomes("connect-out", "nothing")
	copied := []access.Quota{{Entity: quota.Entity, Limits: quota.Set}}
	w.becomes(fmt.Sprint(copied), func() (any, error) { return here.Client().Quotas(t.Context()) })

	sitetest.Must(t, cmp.Or(w.there.Client().CreateRules(t.Context(), allow(access.Describe, access.Group, "copied")),
		here.Client().CreateRules(t.Context(), allow(access.Alter, access.Cluster, access.ClusterName))))
	w.settings["sync.acls.enabled"] = "true"
	w.put()
	w.audits(`"user":"ann"`, `"client_id":"connect-old"`, `"operation":"alter quota"`, "user=bob")
	w.audits(`"user":"ann"`, `"client_id":"connect-old"`, `"operation":"create rule"`, "copied")
}
