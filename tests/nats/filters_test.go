//go:build integration

package nats

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
)

// Goal: filters may overlap unless one includes another, and a message that matches two counts and arrives once. Method: the same
// scenario on nats-server, with messages before and after the consumer's creation, and one that is deleted.
func TestOverlappingFilters(t *testing.T) {
	compareConsumers(t, map[string]func(clients){"f": func(c clients) {
		publish := func(subjects ...string) {
			for _, subject := range subjects {
				_, err := c.js.Publish(c.Context(), "f."+subject, []byte(subject))
				c.ok(err)
			}
		}
		for _, filters := range [][]string{{"f.>", "f.a.*"}, {"f.a.x", "f.*.x"}, {"f.a.*", "f.a.*"}} {
			_, err := c.js.CreateConsumer(c.Context(), "f", jetstream.ConsumerConfig{Durable: "c", FilterSubjects: filters})
			c.rejected(err, 10138)
		}
		publish("a.x", "b.y", "a.y")
		c.make(jetstream.ConsumerConfig{FilterSubjects: []string{"f.a.*", "f.*.x"}})
		publish("b.x", "a.x", "a.x")
		c.api("STREAM.MSG.DELETE.f", `{"seq":5,"no_erase":true}`, `"success":true`)
		exact := strings.HasPrefix(c.conn.ConnectedServerName(), "millstream") // nats-server counts a message for each filter
		if n := c.info().NumPending; exact && n != 4 {
			c.Errorf("%d are pending, want 4", n)
		}
		c.expect(c.at[1].pull(`{"batch":4}`), "a.x", "a.y", "b.x", "a.x")
		c.expect(c.at[2].pull(`{"no_wait":true}`), "404 No Messages")
	}})
}
