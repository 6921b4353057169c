package tiering

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
)

// Goal: another file or volume is a copy, and a new owner, mount or driver is none. Method: a sample of the file.
func TestStoredStamp(t *testing.T) {
	var stored stamp
	err := json.Unmarshal([]byte(`{"file":{"inode":1,"changed_ns":2,"born_ns":3,"generation":4},"volume":"vol1","progress":5}`), &stored)
	if err != nil {
		t.Fatal(err)
	}
	for actual, want := range map[stamp]bool{
		{FileID{1, 9, 3, 0}, site{Volume: "vol1"}, 5}:      true,
		{FileID{9, 2, 3, 0}, site{Volume: "vol1"}, 5}:      true,
		{FileID{1, 2, 0, 0}, site{Volume: ""}, 5}:          true,
		{FileID{1, 9, 9, 0}, site{Volume: "vol1"}, 5}:      false,
		{FileID{9, 9, 0, 0}, site{Volume: "vol1"}, 5}:      false,
		{FileID{1, 2, 3, 0}, site{Volume: "vol2"}, 5}:      false,
		{FileID{1, 2, 3, 0}, site{Volume: "vol0 vol1"}, 6}: true,
		{FileID{1, 2, 3, 0}, site{Volume: "vol1"}, 4}:      false,
		{FileID{1, 9, 0, 4}, site{Volume: "vol1"}, 5}:      true,
		{FileID{1, 9, 0, 9}, site{Volume: "vol1"}, 5}:      false,
	} {
		if stored.fits(actual) != want {
			t.Errorf("%+v fits: %t", actual, !want)
		}
	}
}

// Goal: only an EBS volume and the devices on it have an id. Method: folders like those of sysfs.
func TestVolumeID(t *testing.T) {
	dir := t.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{
		"ebs/device/model": {Data: []byte("Amazon Elastic Block Store  \n")}, "ebs/device/serial": {Data: []byte("vol1 \n")},
		"ebs/p1/partition": {}, "other/device/serial": {Data: []byte("slot-1")}, "dm/slaves/md/slaves/other": {},
	})
	err = errors.Join(err, os.Symlink(filepath.Join(dir, "ebs/p1"), filepath.Join(dir, "dm/slaves/md/slaves/p1")))
	if err = errors.Join(err, os.Symlink("ebs/p1", filepath.Join(dir, "259:1"))); err != nil {
		t.Fatal(err)
	}
	for device, want := range map[string]string{"ebs": "vol1", "259:1": "vol1", "dm": "vol1", "other": "", "missing": ""} {
		if got := volumeID(filepath.Join(dir, device)); got != want {
			t.Errorf("%s has the id %q", device, got)
		}
	}
}
