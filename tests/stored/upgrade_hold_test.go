package stored

import (
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// formatGates has, for each line of testdata/formats.txt that 0.3.0 lacks, the function of package meta that the writer of that
// format asks first. The upgrade suite (storingFeatures in tests/real) checks that it does ask.
var formatGates = map[string]func(*placement.Table) error{
	"cluster/backup/archive partialVersion 2":                   meta.KnowPartialBackups,
	"cluster/connectors/iceberg/internal/table ledgerVersion 1": meta.KnowTables,
	"cluster/internal/lake pointerVersion 1":                    meta.KnowTables,
	"cluster/internal/streamarchive archiveVersion 1":           meta.KnowStreamCopies,
	"cluster/internal/workerapps optionsVersion 2":              meta.KnowWaitingMessages,
	"partition/queue missedRowVersion 3":                        meta.KnowLosses,
	"partition/stream deletionsVersion 1":                       meta.KnowPublishing,
	"partition/stream dueVersion 1":                             meta.KnowPublishing,
	"partition/stream positionVersion 1":                        meta.KnowPublishing,
	"partition/stream/index gapVersion 1":                       meta.KnowMirrors,
	"partition/stream/index rollupsVersion 1":                   meta.KnowPublishing,
	"proto/disk/v1 MetadataCommandVersion 21":                   meta.KnowMirrors,
	"proto/disk/v1 MetadataSnapshotVersion 17":                  meta.KnowMirrors,
	"state/objectstore/encrypted formatVersion 1":               meta.KnowEncryption,
	"topology/actor/mailbox waitingVersion 2":                   meta.KnowWaitingMessages,
	"topology/sql/dataflow Layout 3":                            meta.KnowDatabaseTypes,
	"topology/task aheadMarkVersion 2":                          meta.KnowDatabaseTypes,
}

// ungated returns the formats that 0.3.0 lacks, and that no gate keeps back while an upgrade from it is held open.
func ungated(t *testing.T, formats []string, gates map[string]func(*placement.Table) error) []string {
	released := fileLines(t, "testdata/formats-0.3.0.txt")
	node := map[record.MemberID]*placement.Member{1: {ID: 1}}
	held, finished := &placement.Table{Members: node, HeldAt: meta.BeforeHolds}, &placement.Table{Members: node}
	return slices.DeleteFunc(formats, func(format string) bool {
		gate := gates[format]
		beforeMove := strings.Replace(format, "cluster/internal/", "cluster/", 1) // 0.3.0 had these packages in cluster itself
		return slices.Contains(released, beforeMove) || gate != nil && gate(held) != nil && gate(finished) == nil
	})
}

func fileLines(t *testing.T, file string) []string {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}

// Goal: every format after 0.3.0 waits while an upgrade is held open. Method: the versions that the sources write against those of
// 0.3.0; each newer one needs a gate that a hold closes. The controls have no gate, and a gate that 0.3.0 passes already.
func TestNewFormatsWaitForHolds(t *testing.T) {
	if formats := ungated(t, fileLines(t, "testdata/formats.txt"), formatGates); len(formats) > 0 {
		t.Errorf("%q must wait for the end of an upgrade: add a version and a function Know… to partition/machine/meta, write the "+
			"earlier format while it fails, and name it in formatGates", formats)
	}
	gates := map[string]func(*placement.Table) error{"state b 2": meta.KnowWorkers}
	if got := ungated(t, []string{"state FrameVersion 1", "state a 2", "state b 2"}, gates); len(got) != 2 {
		t.Errorf("of the controls, only %q are found", got)
	}
}

// Goal: a new format cannot avoid its gate by joining the list of 0.3.0. Method: the checksum of that list.
func TestReleasedFormatsAreUnchanged(t *testing.T) {
	const list, want = "testdata/formats-0.3.0.txt", "b494c9cf788c2fa3080feecfe8c1e40fd42bdf5026c15ee94f724c5884375e2d"
	if got := fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(fileLines(t, list), "\n")))); got != want {
		t.Errorf("%s has changed (checksum %s): restore it, and name a newer format in formatGates", list, got)
	}
}

// Goal: all builds with holds read each other's. Method: what this build stores against the sample; package meta tests its reading.
func TestStoredUpgradeHold(t *testing.T) {
	sample := fileLines(t, "testdata/upgrade-hold-1.json")[0]
	if d := meta.HoldUpgrade(&placement.Table{}, meta.BeforeHolds)[0]; d.Kind != "upgrade" || d.Name != "hold" || string(d.Body) != sample {
		t.Errorf("this build stores %s %s as %s, want %s", d.Kind, d.Name, d.Body, sample)
	}
}
