//go:build unix

package host

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: a user without a home keeps rows in the temporary directory only where nobody else can have put or can read any. Method:
// something is there already.
func TestTemporaryDir(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", "")
	t.Setenv("HOME", "")
	before := map[string]func(dir string) error{
		"nothing":     func(string) error { return nil },
		"a link":      func(dir string) error { return os.Symlink(t.TempDir(), dir) },
		"an open one": func(dir string) error { return errors.Join(os.Mkdir(dir, 0o700), os.Chmod(dir, 0o777)) },
	}
	if os.Geteuid() == 0 {
		before["another user's"] = func(dir string) error { return errors.Join(os.Mkdir(dir, 0o700), os.Chown(dir, 1, 1)) }
	}
	for what, put := range before {
		t.Setenv("TMPDIR", t.TempDir())
		if err := put(filepath.Join(os.TempDir(), fmt.Sprint("millstream-", os.Getuid()))); err != nil {
			t.Logf("%s cannot be made here: %v", what, err)
			continue
		}
		h, err := lockDataDir("", "shop")
		if err == nil {
			err = h.lock.Release()
		}
		if sound := what == "nothing"; sound && err != nil || !sound && !errors.Is(err, fault.StorageError) {
			t.Errorf("%s: %v", what, err)
		}
	}
}
