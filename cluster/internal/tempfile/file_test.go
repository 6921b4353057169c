package tempfile

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// Goal: files take half of the room, a fair space has some left for each further client, and all comes back. Method: fill three files, one
// after the other, on a disk of 90 bytes. Then read and remove them.
func TestRoom(t *testing.T) {
	for fair, want := range map[bool][]int{false: {45, 0, 0}, true: {30, 10, 3}} {
		written := 0
		s := &Space{Disk: Disk{Dir: filepath.Join(t.TempDir(), "new"), Free: func() int64 { return int64(90 - written) }}, Fair: fair}
		files := []*File{{Space: s, Client: "a"}, {Space: s, Client: "b"}, {Space: s, Client: "c"}}
		for i, f := range files {
			content := bytes.Repeat([]byte{byte(i)}, want[i]+1)
			if err := f.Append(content); !errors.Is(err, ErrNoRoom) {
				t.Fatalf("fair %t: file %d takes %d bytes: %v", fair, i, len(content), err)
			}
			f.Remove()
			for part := range slices.Chunk(content[1:], 7) {
				if err := f.Append(part); err != nil {
					t.Fatalf("fair %t: file %d: %v", fair, i, err)
				}
				written += len(part)
			}
			if got, err := io.ReadAll(f.Reader()); err != nil || !bytes.Equal(got, content[1:]) {
				t.Errorf("fair %t: file %d has %v: %v", fair, i, got, err)
			}
		}
		for _, f := range files {
			f.Remove()
		}
		if left, err := os.ReadDir(s.Dir); err != nil || len(left) > 0 || s.Used() != 0 {
			t.Errorf("fair %t: %v and %d bytes are left: %v", fair, left, s.Used(), err)
		}
	}
}

// Goal: a client gains nothing by more files. Method: it has its third of 90 bytes in one.
func TestShareOfAClient(t *testing.T) {
	written := int64(0)
	s := &Space{Disk: Disk{Dir: t.TempDir(), Free: func() int64 { return 90 - written }}, Fair: true}
	first, second := File{Space: s, Client: "a"}, File{Space: s, Client: "a"}
	defer first.Remove()
	defer second.Remove()
	if err := first.Append(make([]byte, 30)); err != nil {
		t.Fatal(err)
	}
	if written = 30; !errors.Is(second.Append([]byte{0}), ErrNoRoom) {
		t.Error("its second file has room")
	}
}
