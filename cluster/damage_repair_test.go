//go:build node || integration

package cluster

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

const repairedRecords, repairedSize = 12, 40_000

// withRecords runs a test on a partition with replicas on up to three nodes, which keep few of its records in memory.
func withRecords(t *testing.T, nodes int, test func(w *trio)) {
	operate(t, nodes, func(w *trio) {
		w.within(time.Minute, "all voters of the metadata", func() (any, bool) { return w.voters(), w.voters() >= nodes-1 })
		w.spread(w.t.Context(), "t", []record.MemberID{1, 2, 3}[:min(nodes, 3)])
		w.writeUncompressed(repairedRecords)
		w.awaitHealth(1, 0, "")
		test(w)
	}, func(_ int, c *Config) { c.TailCacheBytes = leastTailShare })
}

func (w *trio) writeUncompressed(n int) {
	cl := w.kafka(kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer cl.Close()
	w.fill(cl, 1, n, repairedSize)
}

// damage spoils the records of node 1, node 2 and so on.
func (w *trio) damage(records ...[]uint64) {
	for i, ofNode := range records {
		for _, n := range ofNode {
			spoil(w.t, w.dirs[i+1], n, repairedSize)
		}
	}
}

func (w *trio) stopNodes(nodes ...int) {
	for _, n := range nodes {
		w.stop(n)
	}
}

// keepsAllBut writes one more record, and reads all except the lost ones.
func (w *trio) keepsAllBut(lost ...int64) {
	w.t.Helper()
	w.writeUncompressed(1)
	cl := w.kafka(kgo.ConsumeTopics("t"))
	defer cl.Close()
	var read []int64
	w.within(time.Minute, "the records", func() (any, bool) {
		for _, r := range cl.PollFetches(nil).Records() { //nolint:staticcheck // nil asks for what is there
			if slices.Contains(lost, r.Offset) || !bytes.Equal(r.Value, marked(uint64(r.Offset%repairedRecords), repairedSize)) {
				w.t.Fatalf("record %d is wrong", r.Offset)
			}
			read = append(read, r.Offset)
		}
		return read, len(read) == repairedRecords+1-len(lost)
	})
}

// awaitSetAside waits until a node has the beginning of a record in its folder.
func (w *trio) awaitSetAside(node int, n uint64) {
	w.t.Helper()
	w.within(time.Minute, "what is set aside", func() (any, bool) {
		files, _ := filepath.Glob(filepath.Join(w.dirs[node], "set-aside", "t-0", "*", "*"))
		return files, slices.ContainsFunc(files, func(path string) bool {
			content, _ := os.ReadFile(path)
			return bytes.Contains(content, marked(n, 100))
		})
	})
}

func (w *trio) recoverPartition() {
	w.t.Helper()
	_, err := w.member(1).Client().RecoverPartition(w.t.Context(), client.TopicPartition{Topic: "t"}, true)
	if err != nil {
		w.t.Fatal(err)
	}
}

// moveTo moves the partition to fewer nodes.
func (w *trio) moveTo(to []int32) {
	cl, moves := w.kafka(), kadm.AlterPartitionAssignmentsReq{}
	defer cl.Close()
	moves.Assign("t", 0, to)
	if got, err := kadm.NewClient(cl).AlterPartitionAssignments(w.t.Context(), moves); err != nil || got.Error() != nil {
		w.t.Fatal(got, err)
	}
	w.within(2*time.Minute, "the move", func() (any, bool) { return w.placed(0), len(w.placed(0).All()) == len(to) })
}

// Goal: a move keeps every record although nobody knows that all replicas are damaged, also if only one of them stays. Method: the
// files of running nodes are changed before a reassignment.
func TestRepairDuringMove(t *testing.T) {
	for _, to := range [][]int32{{1}, {4}} {
		withRecords(t, 4, func(w *trio) {
			w.damage([]uint64{1}, []uint64{1, 2}, []uint64{2, 3})
			w.moveTo(to)
			w.keepsAllBut()
		})
	}
}

// Goal: a replica that is the only one with a batch is not renewed from peers whose damage is unknown. Method: node 1 finds its damage
// at its start; the others have the same batch damaged, and run on.
func TestRepairBeforeRenewal(t *testing.T) {
	withRecords(t, 3, func(w *trio) {
		w.stop(1)
		w.damage([]uint64{2, 11}, []uint64{1}, []uint64{1})
		w.start(1)
		w.keepsAllBut()
		w.awaitHealth(1, 0, "")
	})
}

// Goal: a partition whose every replica has the same batch damaged is recovered without only that batch. Method: a single replica that
// is read-only, and three running ones that still have a leader.
func TestRecoverDamagedEverywhere(t *testing.T) {
	withRecords(t, 1, func(w *trio) {
		w.stop(1)
		w.damage([]uint64{1, 11})
		w.start(1)
		w.awaitHealth(1, 2, "topic recover")
		w.recoverPartition()
		w.keepsAllBut(1, 11)
		w.awaitSetAside(1, 11)
		w.acknowledgeLost("[1 to 1 11 to 11]")
		w.awaitHealth(1, 0, "")
	})
	withRecords(t, 3, func(w *trio) {
		w.damage([]uint64{0, 1}, []uint64{0, 2}, []uint64{0, 3})
		for n := 1; n <= 3; n++ { // as the scrubber would
			r, _ := w.placed(0).On(record.MemberID(n))
			for index := range uint64(repairedRecords) {
				_, _ = w.member(n).storage.Reader.Entries(r.ID, index, index+1, 1, nil)
			}
		}
		w.awaitHealth(1, 2, "without a whole replica")
		w.recoverPartition()
		w.keepsAllBut(0)
		w.acknowledgeLost("[0 to 0]")
		w.awaitHealth(1, 0, "")
	})
}

// Goal: a node that returns after a recovery keeps the records that only it had. Method: node 1 misses the last record, and is the
// survivor while the two others are away.
func TestRecoverSetsAsideOnReturn(t *testing.T) {
	withRecords(t, 5, func(w *trio) {
		w.stop(1)
		cl := w.kafka(kgo.SeedBrokers("m2:9092"), kgo.ProducerBatchCompression(kgo.NoCompression()))
		defer cl.Close()
		if err := cl.ProduceSync(w.t.Context(), kgo.SliceRecord(marked(99, 200))).FirstErr(); err != nil {
			w.t.Fatal(err)
		}
		w.stopNodes(2, 3)
		w.start(1)
		w.within(time.Minute, "the end of their leases", func() (any, bool) { s := w.state(1).Members; return s, s[1].Away && s[2].Away })
		w.recoverPartition()
		w.keepsAllBut()
		w.start(2)
		w.awaitSetAside(2, 99)
	})
}

// Goal: the recovery of a cluster keeps each batch that a survivor has, names and sets aside the rest, and leaves the partition
// writable. Method: two of five nodes survive, with one damaged batch in common.
func TestRecoverDamagedSurvivors(t *testing.T) {
	withRecords(t, 5, func(w *trio) {
		w.stopNodes(5, 4, 3, 2, 1)
		w.damage([]uint64{1, 5}, []uint64{2, 5})
		for folders, execute := range []bool{false, true} {
			r, err := Recover(w.t.Context(), []string{w.dirs[1], w.dirs[2]}, execute)
			ours := slices.DeleteFunc(r.Partitions, func(p RecoveredPartition) bool { return p.Topic != "t" })
			if err != nil || ours[0].Damaged || ours[0].GivenUp != "offsets 5 to 5" || len(r.SetAside) != 2*folders {
				w.t.Fatalf("%+v, %v, %v", ours, r.SetAside, err)
			}
		}
		w.startTogether(1, 2)
		w.keepsAllBut(5)
		w.acknowledgeLost("[5 to 5 from 12 on]")
		w.awaitSetAside(1, 5)
	})
}

// Goal: the end of a repair does not withdraw the report of an entry that is still damaged. Method: a single replica, which nobody repairs.
func TestRepairKeepsOtherReports(t *testing.T) {
	withRecords(t, 1, func(w *trio) {
		w.damage([]uint64{1})
		m, id := w.member(1), w.placed(0).Replicas[0].ID
		for index := range uint64(repairedRecords) {
			_, _ = m.storage.Reader.Entries(id, index, index+1, 1, nil)
		}
		if m.storage.Reader.Recheck(id) {
			w.t.Error("the replica counts as intact")
		}
	})
}
