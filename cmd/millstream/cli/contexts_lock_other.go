//go:build !windows

package cli

import (
	"errors"

	"github.com/millstream-io/millstream/state/engine/dirlock"
)

// tryLock does not wait. Error: errLocked.
func tryLock(file string) (release func() error, _ error) {
	lock, err := dirlock.Take(file)
	if errors.Is(err, dirlock.ErrTaken) {
		return nil, errLocked
	}
	if err != nil {
		return nil, err
	}
	return lock.Release, nil
}
