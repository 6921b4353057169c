//go:build integration

package connect

import (
	"fmt"
	"strings"
	"testing"

	natsd "github.com/nats-io/nats-server/v2/server"
	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster/connectors/nats"
	plugin "github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
)

// Goal: a topic that is written again with other transforms replaces its documents. Method: uncommitted records, then a new connector.
func TestHistoryOfReprocessing(t *testing.T) {
	sink := mongoSink(t)
	s := &sinks{world: newWorld(t), all: map[string]*checkedSink{"first": sink}}
	config := sink.config.with("topics=numbers transforms=i transforms.i.type=InsertField$Value transforms.i.static.field=v")
	s.topic(t, "numbers")
	s.create(t, config.with("name=first transforms.i.static.value=1"))
	s.leaveUncommitted()
	s.replace(config.with("name=first transforms.i.static.value=2"))
	s.restart()
	s.awaitSaying("first", "have replaced")
	s.all = map[string]*checkedSink{"second": sink}
	s.create(t, config.with("name=second transforms.i.static.value=3"))
	s.check()
	s.awaitSaying("second", "have replaced")
}

// Goal: ids have a digest only after a conflict, and no record is dropped without proof or a warning.
// Method: task attempts write equal messages from offset 0 on, whose digests are letters. One user may only publish.
func TestHistoryOfNATSDuplicates(t *testing.T) {
	limited := &natsd.Permissions{Publish: &natsd.SubjectPermission{Allow: []string{"s.>"}}}
	users := []*natsd.User{{Username: "all", Password: "p"}, {Username: "limited", Password: "p", Permissions: limited}}
	n := natsWorld{t: t, url: startNATS(t, natsd.Options{JetStream: true, StoreDir: t.TempDir(), Users: users}).ClientURL()}
	conn, err := natsgo.Connect(n.url, natsgo.UserInfo("all", "p"), natsgo.Timeout(timeLimit))
	succeed(t, err)
	defer conn.Close()
	n.JetStream, err = jetstream.New(conn, jetstream.WithDefaultTimeout(timeLimit))
	succeed(t, err)
	stream, next := n.stream(jetstream.StreamConfig{Name: "s"}), uint64(1)
	write := func(user, digests, want, warning string) {
		t.Helper()
		out := connecttest.Write(t, nats.Sink(), n.task(nats.Sink(), plugin.Config{"subject": "s.n", "username": user, "password": "p"}))
		batch := connecttest.Batch("s", 0, strings.Fields(strings.Repeat("k=v ", len(digests)))...)
		for i := range batch {
			batch[i].Digest = digests[i : i+1]
		}
		out.Put(batch[:len(batch)-1])
		out.Put(batch[len(batch)-1:])
		var ids []string
		for m, err := stream.GetMsg(t.Context(), next); err == nil; m, err = stream.GetMsg(t.Context(), next) {
			ids, next = append(ids, strings.TrimPrefix(m.Header.Get(jetstream.MsgIDHeader), "s/0/")), next+1
		}
		if said := fmt.Sprint(out.Sink.(plugin.Warner).Warnings()); strings.Join(ids, " ") != want || !strings.Contains(said, warning) {
			t.Errorf("%s: %v, %s", digests, ids, said)
		}
	}
	write("limited", "ab", "0 1", "[]")
	write("all", "ab", "", "[]")
	write("limited", "abc", "2", "has dropped")
	write("all", "aBCde", "3 1~B 2~C 3~d 4", "longer ids")
	write("all", "aBCde", "4~e", "longer ids")
	succeed(t, stream.DeleteMsg(t.Context(), 1))
	write("all", "ab", "", "has dropped")
}
