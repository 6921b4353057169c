package host

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/engine/dirlock"
)

// The files in Config.Dir.
const (
	lockFile = "LOCK"
	idFile   = "id" // the id of the copy, in decimal
	stateDir = "state"
)

// maxSlots is how many copies of a program can run on one machine without Config.Dir.
const maxSlots = 256

// maxID keeps ids readable, and exactly representable in any JSON parser.
const maxID = 1e14

// dataDir is a host's data directory, which it has locked.
type dataDir struct {
	dir  string
	lock *dirlock.Lock
	id   record.MemberID
}

// lockDataDir locks dir or, if that is "", the first free default directory for name.
func lockDataDir(dir, name string) (*dataDir, error) {
	if dir != "" {
		return lockDir(dir)
	}
	if cache, err := os.UserCacheDir(); err == nil {
		if h, err := lockFreeDir(filepath.Join(cache, "millstream", name)); err == nil {
			return h, nil
		}
	}
	own := filepath.Join(os.TempDir(), fmt.Sprint("millstream-", os.Getuid())) // a user without a home directory, as in containers
	if err := makePrivate(own); err != nil {
		return nil, fault.New(fault.StorageError, "take the directory %s: %w", own, err).WithHint("set Config.Dir")
	}
	return lockFreeDir(filepath.Join(own, name))
}

// makePrivate creates a directory in a shared location, where another user may have created it first.
func makePrivate(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	is, err := os.Lstat(dir)
	if err == nil && (!is.IsDir() || !private(is)) {
		err = errors.New("it is a link, or is not this user's alone")
	}
	return err
}

func lockFreeDir(below string) (h *dataDir, err error) {
	for slot := range maxSlots {
		if h, err = lockDir(filepath.Join(below, strconv.Itoa(slot))); !errors.Is(err, dirlock.ErrTaken) {
			break
		}
	}
	return h, err
}

func lockDir(dir string) (*dataDir, error) {
	h := &dataDir{dir: dir}
	err := os.MkdirAll(dir, 0o700)
	if err == nil {
		h.lock, err = dirlock.Take(filepath.Join(dir, lockFile))
	}
	if err != nil {
		return nil, fault.New(fault.StorageError, "take the directory %s: %w", dir, err).
			WithHint("give each copy a Config.Dir of its own that it may write to")
	}
	if h.id, err = idIn(filepath.Join(dir, idFile)); err != nil {
		return nil, errors.Join(fault.New(fault.StorageError, "keep the id of this copy: %w", err), h.lock.Release())
	}
	return h, nil
}

// idIn reads an id, or generates one. The file is not synced: losing it only costs a wait for the old id's session timeout.
func idIn(file string) (record.MemberID, error) {
	text, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	if id, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64); err == nil && id != 0 {
		return record.MemberID(id), nil
	}
	id := 1 + rand.Uint64N(maxID)
	return record.MemberID(id), os.WriteFile(file, fmt.Appendln(nil, id), 0o600)
}

// programName is the name of the running program.
func programName() string {
	if path, err := os.Executable(); err == nil {
		return filepath.Base(path)
	}
	return "program"
}
