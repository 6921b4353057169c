//go:build integration

package fault

import (
	"math/rand/v2"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: a power cut loses nothing that was acknowledged under a backlog so large that a group commit is written during the sync
// of the previous one. Method: megabytes of large records in flight; cut, start, read everything back, and continue in the same
// log.
func TestPowerCutAtFullSpeed(t *testing.T) {
	t.Parallel()
	v := newExt4(t, 4<<30)
	acked := &journal{}
	s := harness.StartServer(t, v.data())
	create(t, s.Kafka(), topics...)
	for round := range max(2, *cuts/4) {
		rng := rand.New(rand.NewPCG(*seed, uint64(round)))
		more := 100 + rng.IntN(300)
		l := startLoadOf(t, s.Kafka(), rng, acked, "large")
		acked.awaitMore(t, more)
		v.cutPower(s)
		l.stop()
		s = harness.StartServer(t, v.data())
		mustAgree(t, s.Kafka(), acked, "power cut %d", round)
	}
	s.Stop()
	inspect(t, v.data())
}

// Goal: a topic that is acknowledged from the page cache loses nothing to a kill, and to a power cut only the newest records, 32
// MB at most; what is left is whole, without holes, and stays. Method: more than that at full speed, long before flush.ms is
// over; kills and power cuts in turns.
func TestPowerCutOfIntervalTopic(t *testing.T) {
	t.Parallel()
	const written, mostLost = 1100, 900 // records of 40 KB on average
	v := newExt4(t, 4<<30)
	left, lost := &journal{}, 0
	s := harness.StartServer(t, v.data())
	create(t, s.Kafka(), "small", "mixed")
	createWith(t, s.Kafka(), map[string]*string{"flush.policy": new("interval"), "flush.ms": new("60000")}, "large")
	for round := range max(2, *cuts/5) {
		fault, most, acked := v.cutPower, mostLost, &journal{}
		if round%2 == 0 {
			fault, most = (*harness.Server).Kill, 0
		}
		l := startLoadOf(t, s.Kafka(), rand.New(rand.NewPCG(*seed, uint64(round))), acked, "large")
		acked.awaitMore(t, written)
		fault(s)
		l.stop()
		s = harness.StartServer(t, v.data())
		r := readAll(t, s.Kafka(), left)
		if len(r.faults) > 0 || len(r.refused) > 0 {
			t.Fatalf("round %d (seed %d): %v; refused: %v", round, *seed, r.faults, r.refusal())
		}
		if faults := append(left.compare(r), acked.compareServed(r)...); len(faults) > 0 {
			t.Fatalf("round %d (seed %d): %d faults, like %v", round, *seed, len(faults), faults[0])
		}
		gone := len(acked.compare(r))
		if gone > most {
			t.Fatalf("round %d (seed %d): %d of %d acknowledged records are lost, at most %d may be", round, *seed, gone, acked.len(), most)
		}
		left, lost = &journal{values: r.found}, lost+gone
	}
	s.Stop()
	inspect(t, v.data())
	t.Logf("%d records are left, power cuts took %d", left.len(), lost)
}
