//go:build node || integration

package jetstream_test

import (
	"bytes"
	"strings"
	"testing"

	js "github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/nats"
)

// Goal: a record with a huge key is a small message with a valid subject, by which it is found; the longest subject that can be
// published stays whole. Method: keys that grow threefold by escapes, or have a frame where they are cut; pulls with little room.
func TestHugeKeys(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	keys := [][]byte{bytes.Repeat([]byte{0xff}, 500_000), []byte("x" + strings.Repeat("ü", 5000)), bytes.Repeat([]byte("k"), 4090)}
	m.topic(client.NewTopic{Name: "t", Partitions: 1}, client.Record{Key: keys[0]}, client.Record{Key: keys[1]}, client.Record{Key: keys[2]})
	s, err := m.js.Stream(m.ctx, "t")
	succeed(t, err)
	c, err := s.CreateConsumer(m.ctx, js.ConsumerConfig{Durable: "c"})
	succeed(t, err)
	all, err := c.Messages(js.PullMaxBytes(16 << 10))
	succeed(t, err)
	defer all.Stop()
	for i := range keys {
		msg, err := all.Next(js.NextMaxWait(longWait))
		succeed(t, err)
		subject := msg.Subject()
		if i == 2 {
			if subject != "t."+string(keys[i]) {
				t.Errorf("a subject of %d bytes came with %d", 2+len(keys[i]), len(subject))
			}
		} else if got, err := s.GetLastMsgForSubject(m.ctx, subject); err != nil || !nats.ValidSubject(subject) || got.Subject != subject {
			t.Errorf("key %d has a subject of %d bytes that ends in %q: %v", i, len(subject), subject[len(subject)-70:], err)
		}
	}
}

// Goal: a topic whose name is no subject is a stream like any other. Method: such names; a filter from each kind of client.
func TestTopicsWithEmptyTokens(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	for topic, subject := range map[string]string{"a..b": "a.%2Eb.k", ".a": "%2Ea.k", "a.": "a%2E.k"} {
		m.topic(client.NewTopic{Name: topic, Partitions: 1}, client.Record{Key: []byte("k")})
		s, err := m.js.Stream(m.ctx, strings.ReplaceAll(topic, ".", "_"))
		succeed(t, err)
		if got, err := s.GetLastMsgForSubject(m.ctx, subject); err != nil || got.Subject != subject {
			t.Errorf("%s: %+v, %v", topic, got, err)
		}
		q := m.local.Queue(topic, "q")
		succeed(t, q.Create(m.ctx, client.QueueConfig{Filters: []string{"k"}}))
		if d, err := q.Describe(m.ctx, 0); err != nil || d.Waiting != 1 || d.Config.Filters[0] != "k" {
			t.Errorf("%s: %+v, %v", topic, d, err)
		}
	}
}
