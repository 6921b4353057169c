package stream

import (
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/nats"
)

// Goal: a record is republished at most once, and else counted. Method: a subject that is too long; a rebuilt index and a restart, each
// with a record that comes meanwhile; and more than one Step may send.
func TestRepublishingCountsWhatItDrops(t *testing.T) {
	w := newWorld(1, &config.Stream{Republish: &config.Republish{Mapping: config.Mapping{
		Source: "s.*", Destination: strings.Repeat("x", nats.MaxLineBytes/2) + ".$1",
	}}})
	var sent, dropped, gaps int
	w.eager, w.copying = true, func(_ *life, e Effects) {
		sent, dropped, gaps = sent+len(e.Republished), dropped+e.Counts.Unrepublished, gaps+e.Counts.RepublishGaps
	}
	expect := func(what string, want ...int) {
		t.Helper()
		w.run(time.Second, nil)
		same(t, what, []int{sent, dropped, gaps}, want)
	}
	fill(t, w, "a", "not.matched", strings.Repeat("k", nats.MaxLineBytes/2))
	expect("a long subject", 1, 1, 0)

	w.produce("b", false)
	w.run(time.Second, func() bool { return w.committed == 4 })
	w.settings.MaxSubjects = 1000
	w.configure(w.settings)
	expect("a rebuilt index", 2, 1, 0)

	w.end(w.life)
	w.produce("c", false)
	w.run(time.Second, nil)
	w.begin()
	expect("a restart", 2, 1, 1)

	flood := make([]logged, 2*maxRepublishedBytes/nats.MaxLineBytes)
	for i := range flood {
		flood[i].Key = []byte("d")
	}
	w.write(flood, func(error) {})
	w.run(time.Second, nil)
	same(t, "a flood is cut, and counted", dropped > 1 && sent+dropped == 3+len(flood), true)
}

// Goal: a source stops at a subject that its transform makes too long, and says so. Method: one such record after three others.
func TestSourceStopsAtLongSubject(t *testing.T) {
	s := caughtUp(config.Stream{Sources: []config.StreamSource{{
		Name: "a", Transforms: []config.Mapping{{Source: "s.*", Destination: "s.$1.$1"}},
	}}})
	s.origins["a"].produce(strings.Repeat("k", nats.MaxLineBytes/2), false)
	s.pass(3 * time.Second)
	same(t, "copies", len(s.log), 3)
	same(t, "reported", strings.Contains(s.problems(), "invalid subject"), true)
}
