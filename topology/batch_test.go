//go:build node || integration

package topology_test

import (
	"encoding/binary"
	"maps"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/batchtest"
)

// runScenario plays a scenario with a grace, and returns the final table and that of the batch evaluator.
func runScenario(t tester, s batchtest.Scenario, grace time.Duration) (got, want batchtest.Result) {
	topo, err := s.Build(grace)
	if err != nil {
		t.Fatal(err)
	}
	rig := rigOf(t, topo, s.Partitions)
	rig.global.rows = map[string][]byte{}
	for _, in := range s.Known() {
		if delete(rig.global.rows, in.Key); !in.NullValue {
			rig.global.rows[in.Key] = binary.BigEndian.AppendUint64(make([]byte, 8), uint64(in.Value))
		}
	}
	for i, in := range s.Inputs() {
		if i == s.Restart {
			rig.restart(s.Keep)
		}
		if in.NullValue {
			tombstone(rig, in.To, in.Time.UnixMilli(), in.Key)
		} else {
			send(rig, in.To, in.Time.UnixMilli(), in.Key, in.Value)
		}
	}
	rig.finishCalls()
	if s.Lasting() {
		finish(rig)
	}
	return finalTable(rig), s.Want()
}

// Goal: whatever a small topology is made of, its final table is what a batch evaluator gets from the same
// records, with disorder inside the grace, on any number of partitions, and with a restart in the middle.
// Method: random stages in front of each stateful operator, and random records.
func TestBatch(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := batchtest.Scenarios.Draw(t, "scenario")
		if got, want := runScenario(t, s, batchtest.MaxDisorder*ms); !maps.Equal(got, want) {
			t.Fatalf("%s:\ngot      %v\nexpected %v", s, got, want)
		}
	})
}

// Goal: TestBatch sees what is late. Method: the same without a grace; each operator with windows has to
// differ from the batch in some scenario, and no other in any.
func TestBatchSeesLateRecords(t *testing.T) {
	differ := map[string]bool{}
	for seed := range 1500 {
		s := batchtest.Scenarios.Example(seed)
		got, want := runScenario(t, s, 0)
		differ[s.Ending()] = differ[s.Ending()] || !maps.Equal(got, want)
	}
	for name := range differ {
		timed := slices.Contains([]string{
			"tumbling", "hopping", "joinStream", "leftJoinStream", "aggregateWindowed", "finalWindows",
			"regroupedWindows", "asyncWindows",
			"sessions", "finalSessions", "regroupedSessions", "suppressedSessions", "cogroupSessions",
			"sliding", "finalSliding", "cogroupSliding",
			"outerJoinStream", "versionedTable", "joinAsOf",
		}, name)
		if differ[name] != timed {
			t.Errorf("%s differs: %v", name, differ[name])
		}
	}
}

// finish moves the stream time far on where results are given out at the end of windows, with records that
// are skipped.
func finish(r *rig) {
	for _, k := range r.order {
		if len(k.stores) == 0 {
			continue
		}
		if err := k.process(0, &record.Record{TimestampMs: 1 << 40}); err != nil {
			r.t.Fatal(err)
		}
		for _, s := range k.sent {
			r.push(s.topic, s.rec)
		}
		k.sent = nil
	}
	if err := r.run(); err != nil {
		r.t.Fatal(err)
	}
}

// finalTable is the last value of each key.
func finalTable(r *rig) batchtest.Result {
	table := batchtest.Result{}
	for _, rec := range r.out[batchtest.Finals.Name] {
		if delete(table, string(rec.Key)); rec.Value != nil {
			table[string(rec.Key)] = string(rec.Value)
		}
	}
	return table
}
