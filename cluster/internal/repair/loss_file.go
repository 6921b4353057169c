package repair

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/millstream-io/millstream/actors/tiering"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/engine"
)

// A node keeps in one file what the metadata cannot take yet, because the node is stopped or starting, or because an upgrade is not
// finished. Release 0.3.0 ignores the file.
//
//	a loss → LossFile → Service.Pending: health warns → the metadata allows it → recorded → removed from the file
//
// Several nodes may keep the same loss, and a crash may repeat the last two steps. The metadata skips a loss that it has.

const lossFileName = "losses.json"

// LossFile is that file. It is safe for concurrent use, and only its changes block on the disk.
type LossFile struct {
	dataDir string
	writing sync.Mutex
	notes   atomic.Pointer[lossNotes]
	saved   lastWrite // after a failure, NoteGrown tries again

	marked     lastWrite
	ownsMarker bool // from NoteStart to NoteStop; writing guards it once the node runs
}

// lossNotes is the content of a LossFile. It is immutable, and its keys are a stored format.
type lossNotes struct {
	Pending  []pendingLoss  `json:"pending,omitempty"` // in the order of their arrival
	Accepted acceptance     `json:"accepted,omitzero"`
	PowerCut powerCut       `json:"power_cut,omitzero"`
	Hosted   hostedList     `json:"hosted,omitzero"`
	Anchor   tiering.FileID `json:"anchor,omitzero"` // see CheckCopy

	Reached  engine.Progress               `json:"reached,omitempty"`
	Assigned map[record.ReplicaID][]string `json:"assigned,omitempty"` // see noteClasses
}

// checkedNotes is the stored form of lossNotes.
type checkedNotes struct {
	CRC   uint32          `json:"crc32"` // IEEE, of the bytes of Notes
	Notes json.RawMessage `json:"notes"`
}

func (n *lossNotes) decode(content []byte) error {
	var c checkedNotes
	if err := json.Unmarshal(content, &c); err != nil {
		return err
	}
	if len(c.Notes) == 0 || crc32.ChecksumIEEE(c.Notes) != c.CRC {
		return errors.New("the file does not match its checksum")
	}
	return json.Unmarshal(c.Notes, n)
}

func (n *lossNotes) encode(w io.Writer) error {
	notes, err := json.Marshal(n)
	if err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(checkedNotes{crc32.ChecksumIEEE(notes), notes})
}

type pendingLoss struct {
	TopicID record.TopicID `json:"topic_id"` // meta.Loss does not encode it
	meta.Loss
}

// OpenLossFile reads the file of a data directory, if there is one. It blocks on the disk.
func OpenLossFile(dataDir string) (*LossFile, error) {
	f, n, path := &LossFile{dataDir: dataDir}, &lossNotes{}, filepath.Join(dataDir, notesName, lossFileName)
	content, err := os.ReadFile(path)
	if err == nil {
		err = n.decode(content)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the losses that are not recorded yet (remove %s to go on without them): %w", path, err)
	}
	for i, l := range n.Pending {
		n.Pending[i].Topic = l.TopicID
	}
	f.notes.Store(n)
	return f, nil
}

// change edits a shallow copy of the notes, and saves it. After an error, only the file lacks the change.
func (f *LossFile) change(edit func(*lossNotes)) error {
	f.writing.Lock()
	defer f.writing.Unlock()
	n := *f.notes.Load()
	edit(&n)
	f.notes.Store(&n)
	err := n.save(f.dataDir)
	f.saved.note(err)
	return err
}

func (n *lossNotes) save(dataDir string) error {
	err := saveFrom(filepath.Join(dataDir, notesName), lossFileName, n.encode)
	if err != nil {
		return fmt.Errorf("save the losses that are not recorded yet: %w", err)
	}
	return nil
}

func (n *lossNotes) add(t *placement.Table, losses []meta.Loss) {
	n.Pending = slices.Clone(n.Pending)
	for _, l := range losses {
		if topic := t.ByID[l.Topic]; topic != nil {
			l.Name = topic.Name
		}
		if len(l.Ranges) == 0 {
			l.Ranges = []meta.LostRange{{To: meta.OpenEnd}}
		}
		if l.Cause == meta.LostWithheld { // both acknowledge only a recorded loss
			l.Detail = "that is needless if the application was reset, or the topic restored, during the upgrade"
		}
		n.Pending = append(n.Pending, pendingLoss{l.Topic, l})
	}
}

func (f *LossFile) pending() (losses []meta.Loss) {
	for _, l := range f.notes.Load().Pending {
		losses = append(losses, l.Loss)
	}
	return losses
}

// KeepRecovered keeps losses of a cluster's recovery in a survivor's directory. It blocks on the disk.
func KeepRecovered(dataDir string, t *placement.Table, losses []meta.Loss) error {
	f, err := OpenLossFile(dataDir)
	if err != nil {
		return err
	}
	return f.change(func(n *lossNotes) {
		n.Hosted = hostedList{}     // the recovery itself has set the dropped replicas aside
		n.Anchor = tiering.FileID{} // a new cluster is no copy
		n.Reached = nil             // it may have begun a class anew
		n.add(t, losses)
	})
}

// KeepRestored keeps the losses of a restore, unless its table records them. It replaces what an earlier attempt has kept.
func KeepRestored(dataDir string, t *placement.Table, losses []meta.Loss) error {
	var n lossNotes
	if meta.KnowLosses(t) != nil {
		n.add(t, losses)
	}
	return n.save(dataDir)
}
