package broker_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

// resting has a reader of all partitions of "t" ask once, and returns the places that they got.
func (m *member) resting(rest *broker.Rest, from ...record.Offset) (places []*broker.Resting) {
	f := fetching(1, 0, from...)
	f.Rest = rest
	at, _ := m.fetch(f)
	for _, p := range (<-at).Partitions {
		places = append(places, p.Resting)
	}
	return places
}

// Goal: only partitions rest that have nothing to say, and never the first of a topic. Method: one of each kind.
func TestWhatRests(t *testing.T) {
	m := start(t, 4, nil)
	m.put(1, 10)
	var rests []bool
	for _, place := range m.resting(&broker.Rest{}, 0, 0, 7, 0) {
		rests = append(rests, place != nil)
	}
	if !slices.Equal(rests, []bool{false, false, false, true}) {
		t.Errorf("the first, one with records, one that is refused and one without: %v", rests)
	}
}

// Goal: a fetch waits for the partitions that rest too, and says which have changed; a place that has left says nothing, and a
// Rest that is closed ends the wait. Method: fake time; a reader that names the first of five partitions.
func TestRestIsStirred(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, rest := start(t, 5, nil), &broker.Rest{}
		places, zero := m.resting(rest, 0, 0, 0, 0, 0), time.Now()
		waiting := func() <-chan broker.Fetched {
			f := fetching(1, time.Hour, 0)
			f.Rest = rest
			at, _ := m.fetch(f)
			synctest.Wait()
			return at
		}
		want := func(what string, at <-chan broker.Fetched, changed ...*broker.Resting) {
			t.Helper()
			if a := <-at; a.Stirred != (len(changed) > 0) || !slices.Equal(rest.Stirred(), changed) || time.Now() != zero {
				t.Fatalf("%s: %+v after %s", what, a, time.Since(zero))
			}
		}
		at := waiting()
		places[1].Leave()
		m.put(1, 10)
		if synctest.Wait(); len(at) != 0 {
			t.Fatal("woken by a place that has left")
		}
		m.put(2, 10)
		want("while it waits", at, places[2])
		m.put(2, 10)
		m.put(3, 10)
		synctest.Wait()
		want("between two fetches", waiting(), places[3])
		at = waiting()
		rest.Close()
		want("closed", at)
		m.put(4, 10)
		want("after the close", waiting())
	})
}

// Goal: a partition does not rest that changes between being read and getting its place. Method: the clock writes a record.
func TestChangeBeforeTheRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := start(t, 3, nil)
		write := func() { m.put(1, 10); synctest.Wait() }
		m.atClock.Store(&write)
		if places := m.resting(&broker.Rest{}, 0, 0, 0); places[1] != nil || places[2] == nil {
			t.Errorf("%v", places)
		}
	})
}
