//go:build node || integration

package stored

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/partition/config"
)

// publishingNode has opened an archive that write has made with the feature "publishing".
type publishingNode struct {
	*testing.T
	*cluster.Member
	js jetstream.JetStream
}

func (n publishingNode) ok(err error) {
	if n.Helper(); err != nil {
		n.Fatal(err)
	}
}

// Goal: stored settings for publishes, schedules, owners and consumers keep their effect. Method: one use of each.
func TestStoredPublishing(t *testing.T) {
	archives, _ := filepath.Glob("testdata/*-publishing*.tar.zst")
	if len(archives) == 0 {
		t.Fatal("there is no archive")
	}
	for _, archive := range archives {
		t.Run(filepath.Base(archive), func(t *testing.T) {
			n, dir := publishingNode{T: t}, filepath.Join(t.TempDir(), "data")
			_, err := Unpack(archive, dir)
			n.ok(err)
			n.Member = clustertest.Start(t, cluster.Config{DataDir: dir, NATS: "127.0.0.1:0"})
			conn, err := nats.Connect(n.NATSAddr())
			n.ok(err)
			defer conn.Close()
			n.js, err = jetstream.New(conn, jetstream.WithDefaultTimeout(time.Minute))
			n.ok(err)
			n.counterGoesOn()
			n.consumersGoOn()
			n.schedulesGoOn()
			n.ownersStay()
		})
	}
}

// counterGoesOn increments in an atomic batch, which is transformed and republished.
func (n publishingNode) counterGoesOn() {
	s, err := n.js.Stream(n.Context(), "hits")
	if n.ok(err); !s.CachedInfo().Config.AllowBatchPublish || s.CachedInfo().Config.FirstSeq != 1000 {
		n.Errorf("the settings are %+v", s.CachedInfo().Config)
	}
	seen, err := n.js.Conn().SubscribeSync("seen.page.home")
	n.ok(err)
	ack, err := n.js.PublishMsg(n.Context(), &nats.Msg{Subject: "hits.home", Header: nats.Header{
		"Nats-Incr": {"1"}, "Nats-Batch-Id": {"b"}, "Nats-Batch-Sequence": {"1"}, "Nats-Batch-Commit": {"1"},
	}})
	if n.ok(err); ack.Sequence != 1001 || ack.Value != "42" {
		n.Errorf("the increment gets %+v", ack)
	}
	m, err := seen.NextMsg(time.Minute)
	if n.ok(err); len(m.Data) > 0 || m.Header.Get("Nats-Last-Sequence") != "1000" {
		n.Errorf("republished are %v and %q", m.Header, m.Data)
	}
}

func (n publishingNode) consumersGoOn() {
	for name, policy := range map[string]jetstream.PriorityPolicy{
		"overlap": jetstream.PriorityPolicyNone, "pinned": jetstream.PriorityPolicyPinned, "overflow": jetstream.PriorityPolicyOverflow,
		"prioritized": jetstream.PriorityPolicyPrioritized,
	} {
		c, err := n.js.Consumer(n.Context(), "hits", name)
		if n.ok(err); c.CachedInfo().Config.PriorityPolicy != policy || c.CachedInfo().NumPending != 2 {
			n.Errorf("consumer %s is %+v", name, c.CachedInfo())
		}
		var group []jetstream.FetchOpt
		if policy != jetstream.PriorityPolicyNone {
			group = append(group, jetstream.FetchPriorityGroup("g"))
		}
		for _, total := range []int{41, 42} {
			m, err := c.Next(group...)
			n.ok(err)
			if string(m.Data()) != fmt.Sprintf(`{"val":"%d"}`, total) || (m.Headers().Get("Nats-Pin-Id") != "") != (name == "pinned") {
				n.Errorf("consumer %s gets %v and %s", name, m.Headers(), m.Data())
			}
		}
	}
}

// schedulesGoOn has a new schedule fire. The one whose message is erased would come first if it fired again.
func (n publishingNode) schedulesGoOn() {
	ack, err := n.js.Publish(n.Context(), "jobs.new", []byte("new"), jetstream.WithScheduleAt(time.Now()),
		jetstream.WithScheduleTarget("jobs.out"))
	n.ok(err)
	c, err := n.js.OrderedConsumer(n.Context(), "jobs", jetstream.OrderedConsumerConfig{FilterSubjects: []string{"jobs.out"}})
	n.ok(err)
	m, err := c.Next()
	if n.ok(err); ack.Sequence != 5 || string(m.Data()) != "new" {
		n.Errorf("the schedule has the sequence %d, and the first message is %q", ack.Sequence, m.Data())
	}
	_, err = n.js.PublishMsg(n.Context(), &nats.Msg{ // it is rejected unless that is a pending schedule
		Subject: "jobs.note", Header: nats.Header{"Nats-Scheduler": {"jobs.far"}, "Nats-Schedule-Next": {"purge"}},
	})
	n.ok(err)
}

func (n publishingNode) ownersStay() {
	entries, err := n.Client().DescribeConfigs(n.Context(), "owned")
	n.ok(err)
	value := entries[slices.IndexFunc(entries, func(e client.ConfigEntry) bool { return e.Key == config.KeyStream })].Value
	t, err := config.Parse(map[string]*string{config.KeyStream: &value})
	n.ok(err)
	want := config.Owner{Name: "ann", Host: "::1", Life: 7, Super: true}
	if s := t.Stream; s.AdvisoryOwner == nil || *s.AdvisoryOwner != want || s.Republish.Owner != want {
		n.Errorf("the settings are %s", value)
	}
}
