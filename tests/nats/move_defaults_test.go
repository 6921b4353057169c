//go:build integration

package nats

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// update reads the settings of a stream, changes them, and writes them.
func (r *reader) update(name string, change func(*jetstream.StreamConfig)) jetstream.StreamConfig {
	r.Helper()
	c := r.named(name).CachedInfo().Config
	change(&c)
	s, err := r.js.UpdateStream(r.Context(), c)
	r.ok(err)
	return s.CachedInfo().Config
}

// restoreWith deletes a stream, and restores it with other settings.
func (r *reader) restoreWith(c jetstream.StreamConfig) {
	r.Helper()
	dir, file := r.backUp(c.Name), filepath.Join(r.TempDir(), "settings.json")
	settings, _ := json.Marshal(c)
	r.ok(os.WriteFile(file, settings, 0o600))
	r.ok(r.js.DeleteStream(r.Context(), c.Name))
	r.run("stream", "restore", dir, "--config", file)
}

// Goal: a copy gets no default that its original lacked. Method: a stream with two sources is moved, and then restored. After each it is
// updated without and with the sources, whose messages have the same id. A consumer is older than its stream's limits for consumers.
func TestMoveAddsNoDefaults(t *testing.T) {
	m := newMove(t, 1)
	m.there.newStream(jetstream.StreamConfig{Name: "eu"})
	m.there.newStream(jetstream.StreamConfig{Name: "us"})
	m.there.durable("eu", jetstream.ConsumerConfig{Durable: "c"})
	m.there.update("eu", func(c *jetstream.StreamConfig) { c.ConsumerLimits.InactiveThreshold = time.Hour })
	_, err := m.there.js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "all", Sources: []*jetstream.StreamSource{{Name: "eu"}}})
	m.there.ok(err)
	m.says(0, m.add(""))
	m.says(0, "mirror status old --wait 2m")
	m.says(0, "mirror promote old")
	m.says(0, "mirror status old --wait 2m") // a task that has not seen the promotion would copy a deleted topic anew
	r := m.here
	r.sameAs(m.there, "eu")
	for i, id := range []string{"moved", "restored"} {
		sequence := uint64(i + 1)
		r.update("all", func(c *jetstream.StreamConfig) { c.Description = id })
		c := r.update("all", func(c *jetstream.StreamConfig) {
			c.Sources = []*jetstream.StreamSource{{Name: "eu", OptStartSeq: sequence}, {Name: "us", OptStartSeq: sequence}}
		})
		if len(c.Subjects) > 0 || c.Duplicates != 0 {
			t.Fatalf("the %s stream has the subjects %q and a window of %s", id, c.Subjects, c.Duplicates)
		}
		r.send("eu.a", "", "Nats-Msg-Id", id)
		r.send("us.a", "", "Nats-Msg-Id", id)
		r.until("both messages are copied", func() bool { return r.state(r.named("all")).Msgs == 2*sequence })
		c.Sources = nil
		r.restoreWith(c)
	}
	c := r.update("all", func(c *jetstream.StreamConfig) { c.Subjects = []string{"all.>"} })
	r.equal("the window that comes with subjects", c.Duplicates, 2*time.Minute)
	r.restoreWith(jetstream.StreamConfig{Name: "us", Subjects: []string{"us.>"}})
	r.equal("a window that the settings omit", r.named("us").CachedInfo().Config.Duplicates, 2*time.Minute)
}
