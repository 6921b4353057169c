//go:build node || integration

package security

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	js "github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	natsconnector "github.com/millstream-io/millstream/cluster/connectors/nats"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/topology/connect"
)

// republishing is a stream whose settings need permissions beyond its topic.
var republishing = js.StreamConfig{Name: "s", Subjects: []string{"s.>"}, RePublish: &js.RePublish{Source: "s.>", Destination: "out.>"}}

// backUp returns the response, and the archive unless the response is an error.
func (u *natsUser) backUp() (response string, archive []byte) {
	chunks := u.listen(nats.NewInbox())
	m, err := u.Request("$JS.API.STREAM.SNAPSHOT.s", fmt.Appendf(nil, `{"deliver_subject":%q}`, chunks.Subject), patience)
	check(u.t, err)
	for !strings.Contains(string(m.Data), `"error"`) {
		chunk := u.next(chunks)
		if len(chunk.Data) == 0 {
			break
		}
		archive = append(archive, chunk.Data...)
		check(u.t, chunk.Respond(nil))
	}
	return string(m.Data), archive
}

// restore returns the last response. It calls beforeEnd when all of the archive is sent.
func (u *natsUser) restore(request string, archive []byte, beforeEnd func(subject string)) string {
	var response struct {
		Subject string `json:"deliver_subject"`
	}
	m, err := u.Request("$JS.API.STREAM.RESTORE.s", []byte(request), patience)
	check(u.t, err)
	check(u.t, json.Unmarshal(m.Data, &response))
	for _, chunk := range [][]byte{archive, nil} {
		if !strings.Contains(string(m.Data), `"error"`) {
			if chunk == nil {
				beforeEnd(response.Subject)
			}
			m, err = u.Request(response.Subject, chunk, patience)
			check(u.t, err)
		}
	}
	return string(m.Data)
}

// revoke removes what a user may do with a resource.
func (w *world) revoke(t *testing.T, user string, kind access.Kind, name string, op access.Operation) {
	_, err := w.Client().DeleteRules(within(t), access.Filter{Principal: access.UserPrefix + user, Kind: kind, Name: name, Operation: op})
	check(t, err)
}

// expectOwner checks that the stream s republishes with the permissions of a user.
func (w *world) expectOwner(t *testing.T, user string) {
	_, body := w.httpGet(t, w.certificateOf(t, "viewer"), "", "/api/v1/topics/s")
	if !strings.Contains(strings.ReplaceAll(body, `\`, ""), `"owner":{"name":"`+user+`"`) {
		t.Errorf("the stream is not %s's: %s", user, body)
	}
}

// Goal: a backup needs what reading the stream and its consumers does, and a restore what creating and writing them does, until its end.
// Method: a user who lacks one permission after the other; with all of them, both work.
func TestNATSBackupAndRestore(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	admin, ann := w.natsAdmin(t), w.natsAs(t, "ann")
	w.allow(t, "viewer", access.Topic, "s", access.Describe, access.DescribeConfigs)
	s, err := admin.js.CreateStream(within(t), republishing)
	check(t, err)
	_, err = s.CreateConsumer(within(t), js.ConsumerConfig{Durable: "c"})
	check(t, err)
	type right struct {
		kind access.Kind
		name string
		op   access.Operation
	}
	rights := []right{
		{access.Topic, "s", access.Read}, {access.Group, "c", access.Read}, {access.Topic, "s", access.Write}, {access.Topic, "s", access.Create},
		{access.Subject, "s.>", access.Read}, {access.Subject, "out.>", access.Write},
	}
	for _, r := range rights {
		w.allow(t, "ann", r.kind, r.name, r.op)
	}
	without := func(some []right, try func() string) {
		for _, r := range some {
			w.revoke(t, "ann", r.kind, r.name, r.op)
			if response := try(); !strings.Contains(response, `"code":403`) {
				t.Errorf("without %v: %s", r, response)
			}
			w.allow(t, "ann", r.kind, r.name, r.op)
		}
	}
	without(rights[:2], func() string { response, _ := ann.backUp(); return response })
	request, archive := ann.backUp()
	check(t, admin.js.DeleteStream(within(t), "s"))
	without(rights, func() string { return ann.restore(request, archive, func(string) {}) })
	revoked := ann.restore(request, archive, func(string) { w.revoke(t, "ann", access.Topic, "s", access.Write) })
	w.allow(t, "ann", access.Topic, "s", access.Write)
	response := ann.restore(request, archive, func(subject string) {
		check(t, admin.PublishRequest(subject, nats.NewInbox(), []byte("from another connection")))
		admin.settle()
	})
	if !strings.Contains(revoked, `"code":403`) || !strings.Contains(response, `"consumer_count":1`) {
		t.Errorf("after a revocation: %s\nwith all permissions: %s", revoked, response)
	}
	w.expectOwner(t, "ann")
}

// Goal: a mirror of NATS gives its owner no subject and no consumer that the owner could not have created. Method: the owner gets one
// permission after the other.
func TestNATSMirrorPermissions(t *testing.T) {
	t.Parallel()
	source := clustertest.Start(t, cluster.Config{NATS: "127.0.0.1:0"})
	conn, err := nats.Connect(source.NATSAddr())
	check(t, err)
	defer conn.Close()
	there, err := js.New(conn)
	check(t, err)
	s, err := there.CreateStream(within(t), republishing)
	check(t, err)
	_, err = s.CreatePushConsumer(within(t), js.ConsumerConfig{Durable: "c", DeliverSubject: "pushes"})
	check(t, err)
	w := newWorld(t, func(c *cluster.Config) { c.Connect = &worker.Config{Plugins: []connect.Plugin{natsconnector.Mirror()}} })
	w.allow(t, "viewer", access.Topic, "s", access.Describe, access.DescribeConfigs)
	const toMirror = "create cluster, write topic s, read topic s, alter topic s, alter-configs topic s"
	check(t, w.Client().CreateRules(within(t), rpcRow{needs: toMirror}.rules(t, "owner", -1)...))
	owner := w.certificateOf(t, "owner")
	config := `{"connector.class":"nats-mirror","refresh.interval.ms":"50","url":"nats://` + source.NATSAddr() + `"}`
	if a, body := w.httpAsk(t, owner, "", "PUT", "/connectors/old/config", config); a.StatusCode != http.StatusCreated {
		t.Fatalf("%s %q", a.Status, body)
	}
	awaitStatus := func(texts ...string) {
		clustertest.Eventually(t, func() error {
			_, body := w.httpGet(t, owner, "", "/api/v1/mirrors/old")
			body = strings.ReplaceAll(body, `\"`, "")
			if slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(body, text) }) {
				return fmt.Errorf("%s lacks %q", body, texts)
			}
			return nil
		})
	}
	awaitStatus("rejects its settings", "subject s.")
	w.allow(t, "owner", access.Subject, "s.>", access.Read)
	awaitStatus("rejects its settings", "subject out.")
	w.allow(t, "owner", access.Subject, "out.>", access.Write)
	awaitStatus("is not copied", "group c")
	w.allow(t, "owner", access.Group, "c", access.Read)
	awaitStatus("is not copied", "subject pushes")
	w.allow(t, "owner", access.Subject, "pushes", access.Write)
	awaitStatus(`"healthy":true`, `"consumers":1`)
	w.expectOwner(t, "owner")
}
