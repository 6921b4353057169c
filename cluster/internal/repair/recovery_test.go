package repair

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/engine"
)

// Goal: a repeated recovery keeps and reports what the first has given up. Method: the second finds no damage, and would copy only the
// end of the longer replica. Then a copy with other content must get another name.
func TestRepeatedRecovery(t *testing.T) {
	long := spoiled(history(6), 90, 4)
	all := stored(t, long[:5], long)
	path := filepath.Join(all[1].Folder, segmentName)
	for run := range 2 {
		c, _, _ := consolidate(t, all)
		if lost, err := c.AllGivenUp(); lost != "offsets 4 to 4" {
			t.Fatalf("run %d has given up %q: %v", run, lost, err)
		}
	}
	check(t, all[1].SetAside(t.Context(), all[1].Folder, 0))
	for file, first := range map[string]state.Entry{path: long[2], path + ".2": long[0]} {
		if got, err := os.ReadFile(file); !bytes.HasPrefix(got, first.Payload()) {
			t.Errorf("%s does not begin with entry %d: %v", file, first.Index, err)
		}
	}
}

// Goal: a recovery completes without room for a copy, and the replica stays in its store. Method: the volume fills after the writes.
func TestRecoveryOnFullDisk(t *testing.T) {
	free, now := int64(1<<40), time.Unix(0, 0)
	o := engine.Options{Now: func() time.Time { return now }}
	o.Faults = &engine.Faults{Space: func() (int64, int64, error) { return free, 1 << 40, nil }}
	all := storedWith(t, o, history(2), history(3))
	free, now = 0, now.Add(time.Minute)
	consolidate(t, all)
	_, err := os.Stat(filepath.Join(all[1].Folder, pendingName))
	check(t, err)
}

// Goal: only a recovery repairs a membership change. Method: the tail has a later change, as that of a witness may.
func TestMembershipChangeNeedsRecovery(t *testing.T) {
	for folder, want := range map[string]bool{"": false, "folder": true} {
		p := pass{Pass: Pass{GiveUpTo: folder}, Result: Result{Tail: state.Tail{ConfIndex: 9}}}
		if got := p.fits(state.Entry{Index: 5, Type: state.EntryConf}, gap{first: 5, last: 5}); got != want {
			t.Errorf("with folder %q it fits: %v", folder, got)
		}
	}
}

// Goal: a move does not rely on an intact replica that ends before another's damage. Method: both sides of the border.
func TestSelfSufficient(t *testing.T) {
	for last, want := range map[uint64]bool{6: false, 7: true} {
		if got := selfSufficient([]broker.ExaminedLog{{Last: 9, Gaps: 1, LastLost: 7}, {Last: last}}); got != want {
			t.Errorf("an intact log up to %d suffices: %v", last, got)
		}
	}
}

// Goal: a failed repair is not taken for a replica without a log. Method: the codes that examineFor passes over.
func TestFailedRepairIsReported(t *testing.T) {
	for _, cause := range []error{fault.New(fault.CorruptRecord, "bucket"), fault.New(fault.StorageError, "disk")} {
		if err := (&job{err: cause}).inconclusive("t/0"); fault.CodeOf(err) != fault.InvalidRequest {
			t.Errorf("%v is reported as %v", cause, err)
		}
	}
}
