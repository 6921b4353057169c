package stored

import (
	"bytes"
	"encoding/hex"
	"errors"
	"testing"

	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Goal: an offset that a mirror has copied stays a copied one. Method: read its stored key and value, and write them again.
func TestStoredCopiedOffset(t *testing.T) {
	lines := fileLines(t, "testdata/copied-offset-1.txt")
	key, keyErr := hex.DecodeString(lines[0])
	value, valueErr := hex.DecodeString(lines[1])
	var b record.Builder
	if err := errors.Join(keyErr, valueErr, b.Append(&record.Record{Key: key, Value: value})); err != nil {
		t.Fatal(err)
	}
	m := group.New()
	if err := m.Apply(state.Entry{Type: state.EntryRecords, Frame: append(make([]byte, state.FrameRoom), b.Frame()...)}); err != nil {
		t.Fatal(err)
	}
	want := group.Position{TopicPartition: group.TopicPartition{Topic: "t"}, Offset: 7, LeaderEpoch: group.CopiedEpoch, Metadata: "m"}
	if got := m.Query(group.Question{Group: "g"}).(group.Answer); len(got) != 1 || got[0].Position != want {
		t.Errorf("the group has %+v, want %+v", got, want)
	}
	frame, err := group.Frame(group.Commit{Group: "g", Generation: group.NoGeneration, TimeMs: 1e12, Positions: []group.Position{want}})
	if err != nil || !bytes.Contains(frame, key) || !bytes.Contains(frame, value) {
		t.Errorf("this build stores %x (%v)", frame, err)
	}
}
