package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/membership"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/engine/dirlock"
)

const (
	memberFileName = membership.FileName
	lockFileName   = "lock"
)

// Lock takes a data directory. A directory that another process, or another member of this one, holds is
// refused.
func Lock(dir string) (*dirlock.Lock, error) {
	l, err := dirlock.Take(filepath.Join(dir, lockFileName))
	if errors.Is(err, dirlock.ErrTaken) {
		return nil, fault.New(fault.PolicyViolation, "data directory %s is in use by another node", dir).
			WithHint("stop that node first; two nodes need a directory each")
	}
	if err != nil {
		return nil, fmt.Errorf("lock data directory %s: %w", dir, err)
	}
	return l, nil
}

// Identity reads whose a directory is. It writes nothing.
func Identity(dir string) (membership.Identity, error) {
	d, err := membership.Open(dir)
	if err != nil {
		return membership.Identity{}, err
	}
	return d.Identity(), nil
}

// The folders of the data directory: the log, and what can be made again from it: the rows of stream tasks, and the indexes of
// streams.
const (
	LogFolder   = "log"
	StateFolder = "state"
)

// TieringFolder has the node's files about tiered storage.
const TieringFolder = "tiering"

// Check returns fault.InvalidConfig for what is no data directory.
func Check(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, memberFileName)); err != nil {
		return fault.New(fault.InvalidConfig, "%s is no data directory: %w", dir, err).
			WithHint("name the directory that the node was started with")
	}
	return nil
}

// httpNote stands before the address of the HTTP door in the lock file.
const httpNote = "http "

// NoteHTTPAddress writes the address of the HTTP listener into the lock file, for HTTPAddress.
func NoteHTTPAddress(lock *dirlock.Lock, address string) error { return lock.Note(httpNote + address) }

// HTTPAddress is the HTTP address of the node that runs on a data directory; empty if there is none.
func HTTPAddress(dir string) string {
	address, ok := strings.CutPrefix(dirlock.Noted(filepath.Join(dir, lockFileName)), httpNote)
	if !ok {
		return ""
	}
	return address
}
