package engine

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// Goal: Badger finds a block wherever it writes its log: for the rows of a group, and for those that a reader puts into
// the index. Method: groups that wait and groups that do not, through several logs and a change of the compactors; what the
// newest log takes on the volume is the same before a group's rows are put and after.
func TestRowLogHasItsBlocks(t *testing.T) {
	t.Parallel()
	b, err := createBucket(filepath.Join(t.TempDir(), "bucket"), strictBucket(t))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = b.close() }() // what it writes is not looked at
	blocks := func() (number int, taken int64) {
		var newest rowLog
		if err := newest.find(b.rowsDir()); err != nil {
			t.Fatal(err)
		}
		fi, err := os.Stat(rowLogName(b.rowsDir(), newest.number))
		if err != nil {
			t.Fatal(err)
		}
		return newest.number, fi.Sys().(*syscall.Stat_t).Blocks * 512
	}
	logs := map[int]bool{}
	for round, index := 0, uint64(0); len(logs) < 3; round++ {
		rows := make([]row, []int{lateGroup, 20 * lateGroup}[round%2])
		for i := range rows {
			index++
			rows[i] = row{makeKey(1, kindEntry, index), countedValue(index)}
		}
		if err := b.rows.reserve(rows); err != nil {
			t.Fatal(err)
		}
		number, before := blocks()
		if err := b.append(rows); err != nil {
			t.Fatal(err)
		}
		if round == 10 { // rows wait
			if err := b.rows.startCompactors(); err != nil {
				t.Fatal(err)
			}
			number, before = blocks()
		}
		if _, err := b.take(rows[0].key); err != nil {
			t.Fatal(err)
		}
		// A block more may be one that describes the others.
		if same, after := blocks(); same == number && after > before+frameBlock {
			t.Fatalf("round %d: log %d took %d bytes before the rows were put, and %d after", round, number, before, after)
		}
		logs[number] = true
	}
}
