package objectstore_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newFolder opens a folder that does not exist yet.
func newFolder(t *testing.T) (objectstore.Store, string) {
	dir := filepath.Join(t.TempDir(), "not", "yet")
	store, err := objectstore.Opener{}.Open("file://" + dir)
	check(t, err)
	return store, dir
}

// Goal: the folder and the store in memory keep the contract. Method: run it.
func TestContract(t *testing.T) {
	t.Run("folder", func(t *testing.T) {
		objectstoretest.Contract(t, objectstoretest.Scale{ObjectBytes: 200 << 10, Objects: 15}, func(t *testing.T) objectstore.Store {
			store, _ := newFolder(t)
			return store
		})
	})
	t.Run("memory", func(t *testing.T) {
		objectstoretest.Contract(t, objectstoretest.Scale{ObjectBytes: 9 << 20, Objects: 15}, func(*testing.T) objectstore.Store {
			return &objectstoretest.Memory{}
		})
	})
}

// Goal: no key leads out of the folder. Method: a symbolic link to another temporary folder.
func TestLinksDoNotEscape(t *testing.T) {
	store, dir := newFolder(t)
	outside := t.TempDir()
	file := filepath.Join(outside, "file")
	check(t, errors.Join(os.MkdirAll(dir, 0o700), os.Symlink(outside, filepath.Join(dir, "link")), os.WriteFile(file, []byte("kept"), 0o600)))
	if store.Get(t.Context(), "link/file", 0, make([]byte, 1)) == nil || store.Delete(t.Context(), "link/file") == nil ||
		objectstore.PutBytes(t.Context(), store, "link/file", nil) == nil {
		t.Error("a request followed the link")
	}
	for object, err := range store.List(t.Context(), "") {
		t.Errorf("listed %v, %v", object, err)
	}
	if text, err := os.ReadFile(file); string(text) != "kept" {
		t.Errorf("the file has %q, %v", text, err)
	}
}

// Goal: a folder that has vanished is an outage, and neither empty nor created again. Method: move it away and back.
func TestVanishedFolder(t *testing.T) {
	store, dir := newFolder(t)
	check(t, errors.Join(objectstore.PutBytes(t.Context(), store, "key", []byte("v")), os.Rename(dir, dir+".away")))
	var listErr error
	for _, err := range store.List(t.Context(), "") {
		listErr = err
	}
	for _, err := range []error{
		listErr, store.Get(t.Context(), "key", 0, make([]byte, 1)), store.Delete(t.Context(), "key"),
		objectstore.PutBytes(t.Context(), store, "other", nil),
	} {
		if !errors.Is(err, fault.StorageError) || errors.Is(err, objectstore.ErrNotFound) {
			t.Errorf("got %v", err)
		}
	}
	check(t, errors.Join(os.Rename(dir+".away", dir), store.Get(t.Context(), "key", 0, make([]byte, 1))))
}

// Goal: empty folders and old incomplete files go, without disturbing other writers. Method: concurrent puts and deletes.
func TestFolderLeavesNothing(t *testing.T) {
	store, dir := newFolder(t)
	old, recent, longAgo := filepath.Join(dir, ".uploads/old"), filepath.Join(dir, ".uploads/recent"), time.Now().AddDate(0, 0, -2)
	check(t, errors.Join(os.MkdirAll(filepath.Dir(old), 0o700), os.WriteFile(old, nil, 0o600), os.WriteFile(recent, nil, 0o600),
		os.Chtimes(old, longAgo, longAgo)))
	var writers sync.WaitGroup
	for i := range 3 {
		writers.Go(func() {
			key := fmt.Sprint("a/b/", i)
			for range 10 {
				if err := errors.Join(objectstore.PutBytes(t.Context(), store, key, nil), store.Delete(t.Context(), key)); err != nil {
					t.Error(err)
				}
			}
		})
	}
	writers.Wait()
	if left, _ := filepath.Glob(filepath.Join(dir, "*/*")); len(left) != 1 || left[0] != recent {
		t.Errorf("left: %q", left)
	}
}

// Goal: a mistyped URL does not become a folder. Method: a table.
func TestInvalidLocations(t *testing.T) {
	for location, want := range map[string]string{
		"": "incomplete", "s3:/bucket": "incomplete", "s3://bucket": "Drivers", "gs://bucket": "unknown", "file://relative/path": "absolute",
		"file:///a#b": "malformed", "doc.go": "is a file",
	} {
		if _, err := (objectstore.Opener{}).Open(location); !errors.Is(err, fault.InvalidConfig) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", location, err)
		}
	}
}
