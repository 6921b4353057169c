package cluster

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/millstream-io/millstream/cluster/internal/membership"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/engine/dirlock"
)

// identity is what a data directory says of itself: whose it is.
type identity struct {
	cluster  string
	member   record.MemberID
	metadata record.ReplicaID
}

const (
	memberFileName = membership.FileName
	lockFileName   = "lock"
)

// lockDir takes a data directory. A directory that another process, or another member of this one, holds is
// refused.
func lockDir(dir string) (*dirlock.Lock, error) {
	l, err := dirlock.Take(filepath.Join(dir, lockFileName))
	if errors.Is(err, dirlock.ErrTaken) {
		return nil, fault.New(fault.PolicyViolation, "data directory %s is in use by another member", dir).
			WithHint("stop it first, or give this one a directory of its own")
	}
	if err != nil {
		return nil, fmt.Errorf("lock data directory %s: %w", dir, err)
	}
	return l, nil
}

// loadIdentity reads whose a directory is. It writes nothing.
func loadIdentity(dir string) (identity, error) {
	d, err := membership.Open(dir)
	if err != nil {
		return identity{}, err
	}
	return identityOf(d.Identity()), nil
}

func identityOf(id membership.Identity) identity { return identity{id.Cluster, id.Member, id.Metadata} }
