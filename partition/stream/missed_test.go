package stream

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/record"
)

// missedWorld has a queue "all", and the queues "a" and "b" with filters, and then ten records with the key a.
func missedWorld(t *testing.T, s *config.Stream) *world {
	t.Helper()
	w := newWorld(1, s)
	settings := w.settings
	settings.StoresMissed = true
	w.configure(settings)
	put(t, w, "all", queue.Config{})
	put(t, w, "a", queue.Config{Filters: []string{"s.a"}})
	put(t, w, "b", queue.Config{Filters: []string{"s.b"}})
	for range 10 {
		w.produce("a", false)
	}
	w.run(3*time.Second, nil)
	return w
}

// staysMissed checks the counts of queues, and again in the next incarnation.
func staysMissed(t *testing.T, w *world, want map[string]int64) {
	t.Helper()
	for _, when := range []string{"at first", "after a restart"} {
		got[Done](t, w, CheckMissed{})
		for name, records := range want {
			same(t, name+" "+when, w.life.queues[name].reported.Records, records)
			if records > 0 {
				same(t, name+" removed "+when, described(t, w, name).Removed, records)
			}
		}
		w.run(3*time.Second, nil)
		w.restart()
	}
}

// Goal: a queue counts once what retention or a trim takes from it, and nothing that a client removes. Method: each kind of removal,
// while an incarnation runs and while none does.
func TestMissedRecords(t *testing.T) {
	maxAge := func(w *world) { w.settings.Limits.MaxAge = time.Second }
	for name, c := range map[string]struct {
		stream *config.Stream
		remove func(*world)
		missed int64
	}{
		"trim":          {nil, func(w *world) { w.start = 4 }, 4},
		"trim unseen":   {nil, func(w *world) { w.start = 4; w.restart() }, 4},
		"age":           {&config.Stream{}, func(w *world) { maxAge(w); w.configure(w.settings) }, 10},
		"age unseen":    {&config.Stream{}, func(w *world) { maxAge(w); w.restart() }, 10},
		"count":         {&config.Stream{MaxRecords: 7}, func(*world) {}, 3},
		"newer records": {&config.Stream{MaxPerSubject: 1}, func(*world) {}, 0},
		"purge":         {&config.Stream{}, func(w *world) { w.ask(Purge{}) }, 0},
		"deletion":      {&config.Stream{}, func(w *world) { w.ask(Remove{Offset: 0}) }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			w := missedWorld(t, c.stream)
			c.remove(w)
			staysMissed(t, w, map[string]int64{"all": c.missed, "a": c.missed, "b": 0})
		})
	}
}

// Goal: a dormant queue counts too, and its first miss is stored at once. Method: two trims, the second of which passes a queue's first
// record, and then a restart.
func TestDormantQueuesMissRecords(t *testing.T) {
	w := missedWorld(t, nil)
	w.produce("b", false)
	w.run(2*dormantAfter, nil)
	for range 2 * dormantNews {
		w.produce("b", false)
	}
	w.run(time.Second, nil)
	same(t, "dormant", w.life.queues["all"].dormant && w.life.queues["b"].dormant, true)
	w.start = 4
	w.produce("c", false)
	w.run(2*time.Second, nil)
	same(t, "b before its records", w.life.queues["b"].reported.Records, int64(0))
	w.start = 12
	w.produce("c", false)
	w.run(2*time.Second, nil)
	same(t, "b without a check", w.life.queues["b"].reported.Records, int64(2))
	staysMissed(t, w, map[string]int64{"all": 12, "a": 10, "b": 2})
}

// Goal: transaction markers and aborted records are not missed. Method: they are all that a trim takes while no incarnation runs.
func TestMarkersAreNotMissed(t *testing.T) {
	w := missedWorld(t, nil)
	got[queue.Description](t, w, ResetQueue{Name: "all", To: new(record.Offset(10))})
	w.produce("a", true)
	w.run(time.Second, nil)
	w.endTransaction(true)
	w.run(3*time.Second, nil)
	w.start = w.committed
	w.restart()
	staysMissed(t, w, map[string]int64{"all": 0, "a": 10})
}

// Goal: a share group without members or an index counts a trim, but not a purge. Method: one of each.
func TestShareMissesRecords(t *testing.T) {
	w := shareWorld(t, nil)
	w.settings.StoresMissed = true
	acceptNext(t, w)
	w.start = 4
	w.restart()
	staysMissed(t, w, map[string]int64{"workers": 3})
	got[Removed](t, w, Purge{})
	w.run(3*time.Second, nil)
	w.restart()
	got[Done](t, w, CheckMissed{})
	same(t, "after a purge", w.life.queues["workers"].reported.Records, int64(3))
}

// Goal: release 0.3.0 can read the rows until every node knows the new ones. Method: the version of a queue's row of positions.
func TestMissedWaitsForEveryNode(t *testing.T) {
	w := newWorld(1, nil)
	put(t, w, "all", queue.Config{})
	w.produce("a", false)
	w.run(time.Second, nil)
	w.start = 1
	for _, version := range []byte{1, 3} {
		same(t, "removed", described(t, w, "all").Removed, int64(1))
		w.run(3*time.Second, nil)
		same(t, "version", w.rows["qall\x00s"][0], version)
		w.settings.StoresMissed = true
		w.configure(w.settings)
	}
}
