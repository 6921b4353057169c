//go:build node || integration

package jetstream_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	js "github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
)

// longWait is for what comes at once on a quiet machine.
const longWait = time.Minute

// node is a real node with a client of its NATS listener, and one in its process. Its methods end the test where they fail.
type member struct {
	t     testing.TB
	ctx   context.Context
	nc    *nats.Conn
	js    js.JetStream
	local *client.Client
}

func startMember(t testing.TB) *member {
	m := clustertest.Start(t, cluster.Config{DataDir: t.TempDir(), NATS: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)})
	nc, err := nats.Connect(m.NATSAddr(), nats.Timeout(longWait), nats.NoReconnect())
	succeed(t, err)
	t.Cleanup(nc.Close)
	api, err := js.New(nc, js.WithDefaultTimeout(longWait))
	succeed(t, err)
	return &member{t: t, ctx: t.Context(), nc: nc, js: api, local: m.Client()}
}

func succeed(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// refused checks that err is JetStream's error of that code, and has some words.
func refused(t testing.TB, err error, code js.ErrorCode, words string) {
	t.Helper()
	var e *js.APIError
	if !errors.As(err, &e) || e.ErrorCode != code || !strings.Contains(e.Description, words) {
		t.Errorf("got %v, want %d with %q", err, code, words)
	}
}

func (m *member) create(c js.StreamConfig) js.Stream {
	m.t.Helper()
	s, err := m.js.CreateStream(m.ctx, c)
	succeed(m.t, err)
	return s
}

func (m *member) topic(t client.NewTopic, records ...client.Record) {
	m.t.Helper()
	_, err := m.local.CreateTopic(m.ctx, t)
	succeed(m.t, err)
	for _, r := range records {
		r.Topic = t.Name
		_, err := m.local.Produce(m.ctx, r)
		succeed(m.t, err)
	}
}

// ask sends a request with headers, which are names and values in turn.
func (m *member) ask(subject, body string, headers ...string) *nats.Msg {
	m.t.Helper()
	answer, err := m.nc.RequestMsg(withHeaders(subject, body, headers...), longWait)
	succeed(m.t, err)
	return answer
}

func withHeaders(subject, body string, headers ...string) *nats.Msg {
	msg := nats.NewMsg(subject)
	for msg.Data = []byte(body); len(headers) > 0; headers = headers[2:] {
		msg.Header.Add(headers[0], headers[1])
	}
	return msg
}

// settings returns all keys of a topic.
func (m *member) settings(topic string) map[string]string {
	m.t.Helper()
	entries, err := m.local.DescribeConfigs(m.ctx, topic)
	succeed(m.t, err)
	values := map[string]string{}
	for _, e := range entries {
		values[e.Key] = e.Value
	}
	return values
}

// records reads the first n of a topic's log.
func (m *member) records(topic string, n int) (all []client.Record) {
	m.t.Helper()
	k := m.local.Consumer()
	defer k.Close()
	succeed(m.t, k.Assign(m.ctx, topic, client.FromEarliest()))
	for len(all) < n {
		some, err := k.Poll(m.ctx)
		succeed(m.t, err)
		for _, r := range some {
			all = append(all, r.Clone())
		}
	}
	return all
}
