package kafka

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
)

// newGuardedWorld has the topics "open", to which the user ada has all permissions, and "shut", to which she has none.
func newGuardedWorld(t *testing.T) *world {
	other, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.EnableSASL(), kfake.EnableACLs(), kfake.SeedTopics(1, "open", "shut"),
		kfake.Superuser("PLAIN", "root", "root-one"), kfake.User("PLAIN", "ada", "right-one"))
	must(t, err)
	t.Cleanup(other.Close)
	w := &world{t: t, other: other, address: other.ListenAddrs()[0], partitions: map[string]int{}, settings: map[string]map[string]string{}}
	w.client = w.newClient(kgo.SASL(plain.Auth{User: "root", Pass: "root-one"}.AsMechanism()))
	w.admin = kadm.NewClient(w.client)
	w.allow("open", kadm.OpAll)
	return w
}

func (w *world) allow(topic string, operations ...kadm.ACLOperation) {
	w.t.Helper()
	if len(operations) > 0 {
		rights := kadm.NewACLs().Allow("User:ada").Topics(topic).ResourcePatternType(kadm.ACLPatternLiteral).Operations(operations...)
		_, err := w.admin.CreateACLs(w.t.Context(), rights)
		must(w.t, err)
	}
}

func asAda(c connect.Config) connect.Config {
	maps.Copy(c, connect.Config{"security.protocol": "sasl_plaintext", "username": "ada", "password": "right-one"})
	return c
}

func warnings(plugin any) string { return strings.Join(plugin.(connect.Warner).Warnings(), "\n") }

// Goal: a denied topic holds up only itself, is named, and is mirrored whole once it is allowed.
// Method: the permission to describe, to see the settings or to read is missing, and is then given.
func TestSourcePassesDeniedTopic(t *testing.T) {
	for missing, rights := range map[string][]kadm.ACLOperation{
		"describe": nil, "settings": {kadm.OpRead}, "read": {kadm.OpDescribe, kadm.OpDescribeConfigs},
	} {
		t.Run(missing, func(t *testing.T) {
			w := newGuardedWorld(t)
			w.allow("shut", rights...)
			w.send(w.client, "shut", 0, "a b")
			r := connecttest.Read(t, Source(), w.task(Source(), asAda(connect.Config{"source.topics": "shut,open"})), nil)
			must(t, until(t, r, func() bool { return strings.HasPrefix(warnings(r.Source), "shut: ") }))
			w.send(w.client, "open", 0, "1 2")
			connecttest.Pairs(t, r.Next(2), "=1", "=2")
			w.allow("shut", kadm.OpAll)
			connecttest.Pairs(t, r.Next(2), "=a", "=b")
			must(t, until(t, r, func() bool { return warnings(r.Source) == "" }))
		})
	}
}

// Goal: a sink continues beside a denied topic, keeps that topic's offsets, and restarts when it is allowed.
// Method: batches with both topics, without any permission for one and with that to describe it; a clock that the test moves.
func TestSinkPassesDeniedTopic(t *testing.T) {
	for _, rights := range [][]kadm.ACLOperation{nil, {kadm.OpDescribe}} {
		w := newGuardedWorld(t)
		w.allow("shut", rights...)
		task, now := w.task(Sink(), asAda(connect.Config{})), time.Unix(1e9, 0)
		task.Now = func() time.Time { return now }
		s := connecttest.Write(t, Sink(), task)
		for _, from := range []record.Offset{5, 7} {
			s.Put(append(connecttest.Batch("shut", from, "=a", "=b"), connecttest.Batch("open", from, "=1", "=2")...))
		}
		now = now.Add(probeInterval)
		held, err := s.Sink.(connect.Holder).Held(t.Context())
		if err != nil || len(held) != 1 || held[connect.Partition{Topic: "shut"}] != 5 || !strings.HasPrefix(warnings(s.Sink), "shut: ") {
			t.Fatal(held, err, warnings(s.Sink))
		}
		ends, err := w.admin.ListEndOffsets(t.Context(), "open")
		if end, _ := ends.Lookup("open", 0); err != nil || end.Offset != 4 {
			t.Fatal(end, err)
		}
		w.allow("shut", kadm.OpAll)
		now = now.Add(probeInterval)
		if _, err := s.Sink.(connect.Holder).Held(t.Context()); err == nil || !strings.Contains(err.Error(), "no longer denied") {
			t.Fatal(err)
		}
	}
}
