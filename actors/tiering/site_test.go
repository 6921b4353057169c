package tiering

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
)

// Goal: another machine is another site unless the volume proves otherwise, and an unknown one never is. Method: a stored sample.
func TestSites(t *testing.T) {
	var stored stamp
	if err := json.Unmarshal([]byte(`{"volume":"vol1","machine":"m1"}`), &stored); err != nil {
		t.Fatal(err)
	}
	for here, want := range map[site]bool{
		{"vol1", "m2"}: false, {"", "m1"}: false, {"", ""}: false, {"vol2", "m1"}: true, {"", "m2"}: true,
	} {
		if here.replaces(stored.site) != want || here.replaces(site{}) {
			t.Errorf("%+v replaces the stored site: %t", here, !want)
		}
	}
}

// Goal: only a real machine id counts, and it is not stored as it is. Method: the contents that machine-id(5) allows.
func TestMachineID(t *testing.T) {
	path, id := filepath.Join(t.TempDir(), "machine-id"), strings.Repeat("a", 32)
	for content, known := range map[string]bool{"": false, "uninitialized\n": false, id + "\n": true} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := machineID(path); (got != "") != known || known && strings.Contains(id, got) {
			t.Errorf("%q gives %q", content, got)
		}
	}
}

// Goal: a snapshot that starts first at another site changes no object. Method: the same files, with another site in them.
func TestSnapshotAtAnotherSite(t *testing.T) {
	dir, store := t.TempDir(), &objectstoretest.Memory{}
	original, err := startOwner(t, dir, store)
	if err != nil || !original.started || original.Site != siteOf(dir) {
		t.Fatalf("%+v, %v", original.ownership, err)
	}
	original.Site = site{"elsewhere", "elsewhere"}
	if err := original.save(t.Context()); err != nil {
		t.Fatal(err)
	}
	recognizable := siteOf(dir) != site{}
	for range 2 { // the conflict outlasts a restart
		if snapshot, err := startOwner(t, dir, store); err != nil || snapshot.cleared == recognizable {
			t.Errorf("%+v, %v", snapshot.ownership, err)
		}
	}
}
