package membership_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/internal/membership"
)

func open(t *testing.T, path string) *membership.Directory {
	t.Helper()
	d, err := membership.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func begin(t *testing.T, d *membership.Directory) (start, life uint64) {
	t.Helper()
	start, life, err := d.Begin()
	if err != nil {
		t.Fatal(err)
	}
	return start, life
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Goal: a directory remembers all that it was told, and counts its starts. Method: one that joins a cluster, and is
// opened again after each step.
func TestDirectory(t *testing.T) {
	path := t.TempDir()
	d := open(t, path)
	begin(t, d)
	if is := d.Identity(); is != (membership.Identity{}) {
		t.Fatalf("a new directory is %+v", is)
	}
	want := membership.Identity{Cluster: "c", Member: 3, Metadata: 70}
	check(t, d.Join(want, []membership.Neighbour{{Member: 2, Address: "b:1"}, {Member: 1, Address: "a:1"}}))
	id, lives := d.ID(), map[uint64]bool{}
	for i := range uint64(3) {
		d = open(t, path)
		start, life := begin(t, d)
		if start != i+2 || lives[life] || d.ID() != id || d.Identity() != want {
			t.Errorf("start %d, life %d of %v, directory %d was %d, %+v", start, life, lives, d.ID(), id, d.Identity())
		}
		lives[life] = true
	}
	check(t, d.RaiseWritten(7))
	check(t, d.RaiseWritten(5))
	others := []membership.Neighbour{{Member: 1, Address: "a:2"}, {Member: 4, Address: "d:1"}}
	first := []membership.Neighbour{{Member: 1, Address: "a:1"}, {Member: 2, Address: "b:1"}}
	if got := open(t, path).Neighbours(); !slices.Equal(got, first) {
		t.Errorf("neighbours %v", got)
	}
	check(t, d.Remember(others))
	d = open(t, path)
	if d.Written() != 7 || !slices.Equal(d.Neighbours(), others) {
		t.Errorf("written %d, neighbours %v", d.Written(), d.Neighbours())
	}
}

// Goal: what is known already costs no write. Method: the folder cannot be written to any more.
func TestNothingNewIsNotWritten(t *testing.T) {
	path := t.TempDir()
	d := open(t, path)
	check(t, d.Found())
	others := []membership.Neighbour{{Member: 2, Address: "b:1"}}
	check(t, d.RaiseWritten(7))
	check(t, d.Remember(others))
	check(t, os.RemoveAll(path))
	check(t, d.RaiseWritten(7))
	check(t, d.Remember(others))
	if d.RaiseWritten(8) == nil || d.Written() != 7 {
		t.Errorf("what could not be written counts: %d", d.Written())
	}
}

// Goal: a directory belongs to one cluster for good, and never to a part of one. Method: join twice; join as nobody.
func TestJoinOnce(t *testing.T) {
	path := t.TempDir()
	d := open(t, path)
	for _, id := range []membership.Identity{{}, {Cluster: "c", Member: 1}, {Cluster: "c", Metadata: 1}, {Member: 1, Metadata: 1}} {
		if d.Join(id, nil) == nil {
			t.Errorf("joined as %+v", id)
		}
	}
	check(t, d.Found())
	is := d.Identity()
	if err := d.Join(membership.Identity{Cluster: "other", Member: 2, Metadata: 2}, nil); err == nil || d.Identity() != is {
		t.Errorf("joined twice: %v", err)
	}
	if got := open(t, path).Identity(); got != is || is.Member != 1 || is.Metadata != 1 || len(is.Cluster) != 22 {
		t.Errorf("founded %+v, on the disk %+v", is, got)
	}
}

// Goal: a directory whose node file is missing or damaged is never taken for a new one. Method: a log without the file; one
// damaged copy, and two.
func TestDamagedMemberFile(t *testing.T) {
	path := t.TempDir()
	d := open(t, path)
	check(t, d.Found())
	check(t, os.Mkdir(filepath.Join(path, "log"), 0o700))
	name := filepath.Join(path, membership.FileName)
	b, err := os.ReadFile(name)
	check(t, err)
	b[10]++
	check(t, os.WriteFile(name, b, 0o600))
	if open(t, path).Identity() != d.Identity() {
		t.Error("the whole copy is not read")
	}
	b[len(b)-1]++
	check(t, os.WriteFile(name, b, 0o600))
	if _, err := membership.Open(path); err == nil || !strings.Contains(err.Error(), "is damaged") {
		t.Errorf("no whole copy: %v", err)
	}
	check(t, os.Remove(name))
	if _, err := membership.Open(path); err == nil || !strings.Contains(err.Error(), "no member file") {
		t.Errorf("no file: %v", err)
	}
}

// Goal: whatever lies in a node file, it is read or rejected. Method: any bytes.
func FuzzMemberFile(f *testing.F) {
	path := f.TempDir()
	d, err := membership.Open(path)
	if err == nil {
		err = d.Found()
	}
	if err != nil {
		f.Fatal(err)
	}
	name := filepath.Join(path, membership.FileName)
	whole, err := os.ReadFile(name)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(whole)
	f.Add(whole[:len(whole)/2])
	f.Fuzz(func(t *testing.T, b []byte) {
		check(t, os.WriteFile(name, b, 0o600))
		if d, err := membership.Open(path); err == nil && d.ID() == 0 {
			t.Error("a directory without a number")
		}
	})
}
