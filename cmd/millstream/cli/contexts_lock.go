package cli

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
)

// contextsLockTime is how long a command waits for others that change the contexts.
const contextsLockTime = 20 * time.Second

var (
	errLocked   = errors.New("another command is still changing them")
	lockBackoff = backoff.Policy{Min: 2 * time.Millisecond, Max: 50 * time.Millisecond, Jitter: 0.5}
)

// lockContexts waits for the lock of a contexts file, which ends with release or with the process. The lock is a file of its own, because
// each change replaces the other one. Readers need none.
func lockContexts(ctx context.Context, file string) (release func() error, _ error) {
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, contextsLockTime)
	defer cancel()
	err := backoff.Retry(ctx, lockBackoff, func() (retry bool, err error) {
		release, err = tryLock(file + ".lock")
		return errors.Is(err, errLocked), err
	})
	return release, err
}
