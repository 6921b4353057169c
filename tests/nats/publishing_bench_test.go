//go:build integration

package nats

import (
	"flag"
	"strconv"
	"strings"
	"testing"
)

var benchMessages = flag.Int("bench-messages", 1000, "for the commands of nats bench that wait for each message; 0: their default, 100,000")

// Goal: every command of `nats bench js` and `nats bench kv` runs with its defaults on three nodes. Method: each at another node; the
// stream must have what the publishers were to send. Those that wait for each message get fewer, unless -bench-messages is 0.
func TestPublishingWithNATSBench(t *testing.T) {
	const byDefault = 100_000
	m := newNodes(t, 3)
	if err := m.found(); err != nil {
		t.Fatal(err)
	}
	c, published := newClients(t, m.addresses, "ready"), 0
	for i, command := range []struct {
		words    string
		oneByOne bool
	}{
		{"js pub sync bench --create", true}, {"js pub async bench --create", false}, {"js pub atomic bench --create", false},
		{"js pub fast bench --create", false}, {"js ordered", false}, {"js consume", false}, {"js fetch", false},
		{"js get sync", true}, {"js get batch", false}, {"kv put", true}, {"kv get", true},
	} {
		words, messages := strings.Fields("bench "+command.words+" --no-progress"), byDefault
		if command.oneByOne && *benchMessages > 0 {
			words, messages = append(words, "--msgs", strconv.Itoa(*benchMessages)), *benchMessages
		}
		out := c.at[i%len(c.at)].run(words...)
		if t.Log(command.words, out[max(strings.LastIndex(out, "NATS "), 0):]); !strings.Contains(out, "msgs/sec") {
			t.Fatalf("%s has measured nothing:\n%s", command.words, out)
		}
		if strings.HasPrefix(command.words, "js pub") {
			published += messages
			s, err := c.js.Stream(t.Context(), "benchstream")
			if c.ok(err); s.CachedInfo().State.Msgs != uint64(published) {
				t.Fatalf("after %s the stream has %d messages, want %d", command.words, s.CachedInfo().State.Msgs, published)
			}
		}
	}
}
