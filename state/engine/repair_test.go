package engine_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/engine/enginetest"
)

// Goal: a repair is durable, keeps a neighbour's damage as it is, and replaces no intact entry. Method: two logs in one bucket on disk
// end with a damaged entry. One is repaired, the indexes are rebuilt, and then the other is repaired.
func TestRepairBesideOtherDamage(t *testing.T) {
	o := crashOptions(t.TempDir())
	s := openDisk(t, o)
	logs := []*enginetest.Log{enginetest.NewLog(1, state.ClassLong), enginetest.NewLog(2, state.ClassLong)}
	var intact, damaged []state.Entry
	for _, l := range logs {
		w := l.Append(1, entries(2, 9000)...)
		w.Entries = slices.Clone(w.Entries)
		intact = append(intact, w.Entries[1])
		w.Entries[1].Frame = bytes.Clone(w.Entries[1].Frame)
		w.Entries[1].Frame[500] ^= 1
		damaged = append(damaged, w.Entries[1])
		put(t, s, l.Class, w)
	}
	if err := errors.Join(s.Repair(1, intact[:1]), s.Close()); err != nil {
		t.Fatal(err)
	}
	sums, _ := filepath.Glob(filepath.Join(o.Dir, "*", "*", "SUM"))
	for _, sum := range sums {
		_ = os.Remove(sum)
	}
	s = openDisk(t, o)
	defer func() { _ = s.Close() }()
	if got, err := s.Stored(2, damaged[1].Index); len(sums) == 0 || !bytes.Equal(got, damaged[1].Frame) {
		t.Fatalf("the neighbour's damaged entry has changed, with %d indexes rebuilt: %v", len(sums), err)
	}
	if err := s.Repair(1, intact[1:]); fault.CodeOf(err) != fault.InvalidRequest {
		t.Fatalf("an intact entry is replaced: %v", err)
	}
	if err := errors.Join(s.Repair(2, intact[1:]), enginetest.Check(s, logs[0]), enginetest.Check(s, logs[1])); err != nil {
		t.Fatal(err)
	}
}
