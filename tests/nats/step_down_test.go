//go:build integration

package nats

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// Goal: leaders step down on request, and info shows when followers were last seen. Method: the same scenarios on nats-server, with
// requests of the protocol and with the nats command.
func TestStepDown(t *testing.T) {
	compareConsumers(t, map[string]func(clients){"requests": stepDownRequests, "command": stepDownCommand})
}

// settled returns the leader and the followers once all are current.
func (r *reader) settled() (c *jetstream.ClusterInfo) {
	r.Helper()
	r.until("both followers are current and seen", func() bool {
		s, err := r.js.Stream(r.Context(), r.stream)
		if err != nil {
			return false
		}
		c = s.CachedInfo().Cluster
		behind := func(p *jetstream.PeerInfo) bool { return !p.Current || p.Active <= 0 || p.Lag > 0 }
		return c.Leader != "" && len(c.Replicas) == 2 && !slices.ContainsFunc(c.Replicas, behind)
	})
	return c
}

func stepDownRequests(c clients) {
	const ofStream, ofConsumer = "STREAM.LEADER.STEPDOWN.requests", "CONSUMER.LEADER.STEPDOWN.requests.c"
	c.make(jetstream.ConsumerConfig{})
	if !c.clustered {
		c.api(ofStream, "", "10010")
		c.api(ofConsumer, "", "10010")
		return
	}
	prefer := func(name string) string { return `{"placement":{"preferred":"` + name + `"}}` }
	before := c.settled()
	c.api(ofStream+"x", "", "10059")
	c.api(ofConsumer+"x", "", "10014")
	c.api(ofStream, prefer(before.Leader), "10005")
	c.api(ofStream, prefer("nobody"), "10005")
	c.api(ofStream, `{"placement":{"tags":["ssd"]}}`, "10005")
	c.at[1].api(ofStream, prefer(before.Replicas[1].Name), `"success":true`)
	c.until("the preferred server leads", func() bool { return c.settled().Leader == before.Replicas[1].Name })
	c.awaitInfo("the consumer's followers are seen", func(info *jetstream.ConsumerInfo) bool {
		followers := info.Cluster.Replicas
		return len(followers) == 2 && followers[0].Active > 0 && followers[1].Active > 0
	})
}

func stepDownCommand(c clients) {
	if !c.clustered {
		return
	}
	c.make(jetstream.ConsumerConfig{})
	c.publish("1")
	for _, args := range []string{"stream cluster step-down command", "consumer cluster step-down command c"} {
		c.settled()
		if out := c.run(strings.Fields(args)...); !strings.Contains(out, "New leader elected") {
			c.Fatalf("nats %s:\n%s", args, out)
		}
	}
	leader := c.settled().Leader
	if out := c.run("stream", "report"); !strings.Contains(out, leader+"*") {
		c.Fatalf("the report does not show the leader %s:\n%s", leader, out)
	}
	if out := c.run("stream", "info", "command"); strings.Contains(out, "not seen") {
		c.Fatalf("a follower is not seen:\n%s", out)
	}
}

// Goal: a step-down fails no publish, and a follower that is down falls behind. Method: publishes without retries go on during
// step-downs through each node; then a follower is killed.
func TestStepDownUnderLoad(t *testing.T) {
	m := newNodes(t, 3)
	if err := m.found(); err != nil {
		t.Fatal(err)
	}
	c := newClients(t, m.addresses, "s")
	published := uint64(0)
	for _, r := range c.at {
		before := c.settled().Leader
		response := r.subscribe(r.conn.NewInbox(), "")
		r.ok(r.conn.PublishRequest("$JS.API.STREAM.LEADER.STEPDOWN.s", response.Subject, nil))
		for n := 0; n == 0; n, _, _ = response.Pending() {
			ack, err := c.js.Publish(c.Context(), "s.a", nil, jetstream.WithRetryAttempts(0))
			c.ok(err)
			if published++; ack.Sequence != published {
				t.Fatalf("publish %d has the sequence %d", published, ack.Sequence)
			}
		}
		r.expect(response, `{"type":"io.nats.jetstream.api.v1.stream_leader_stepdown_response","success":true}`)
		if r.settled().Leader == before {
			t.Fatalf("%s still leads", before)
		}
	}
	follower := c.settled().Replicas[0].Name
	down := slices.IndexFunc(c.at[:], func(r *reader) bool { return r.conn.ConnectedServerName() == follower })
	m.servers[down].Kill()
	r := c.at[(down+1)%3]
	r.until("the follower is behind", func() bool {
		r.publish(strconv.Itoa(down))
		s, err := r.js.Stream(r.Context(), "s")
		r.ok(err)
		return slices.ContainsFunc(s.CachedInfo().Cluster.Replicas, func(p *jetstream.PeerInfo) bool {
			return p.Name == follower && !p.Current && p.Lag > 0 && p.Active > time.Second
		})
	})
}
