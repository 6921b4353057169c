package jetstream_test

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/client"
)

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
