package archive

// A bucket may forbid overwriting. A write is then denied if the key exists, also if only the response to its own first try was lost.
// So a denied write looks at what is there. If that is right, it counts. If it is an unreadable segment, the content gets another id,
// and so another key: the hash of the id before. Later backups find it by the same sequence.

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"iter"

	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

// maxAliases is how many keys one segment may have.
const maxAliases = 16

// PutOnce stores data under key, and also succeeds if a locked object has these bytes already.
func PutOnce(ctx context.Context, store objectstore.Store, key string, data []byte) error {
	err := objectstore.PutBytes(ctx, store, key, data)
	if errors.Is(err, objectstore.ErrDenied) {
		if found, err := objectstore.GetBytes(ctx, store, key, int64(len(data))); err == nil && bytes.Equal(found, data) {
			return nil
		}
	}
	return err
}

// aliases yields the segment, and then the same under its further ids.
func (s Segment) aliases() iter.Seq[Segment] {
	return func(yield func(Segment) bool) {
		for n, alias := 0, s; n < maxAliases && yield(alias); n++ {
			sum := sha256.Sum256(alias.ID[:])
			alias.ID = segmentfile.ID(sum[:])
		}
	}
}

// keep returns an alias of the segment that the location has, and calls upload for one if necessary.
func (u *Upload) keep(ctx context.Context, s Segment, upload func(Segment) error) (_ Segment, err error) {
	if stored, ok := u.reuse(s); ok {
		return stored, nil
	}
	if len(u.keys) > 0 {
		s.KeyID = u.keys[0]
	}
	for alias := range s.aliases() {
		if err = u.Transfer.Add(ctx, s.Size); err != nil {
			break
		}
		ref := alias.Ref(u.Partition)
		err = upload(alias)
		_, damaged := errors.AsType[*sourceDamage](err)
		if errors.Is(err, objectstore.ErrDenied) || damaged && u.SkipDamage { // an earlier backup may have it whole
			if found := verifySegment(ctx, u.Store, ref, NewTransfer(0, nil)); found == nil {
				err = nil
			} else if unreadable(found) && !errors.Is(found, objectstore.ErrNotFound) {
				if err := mark(ctx, u.Store, ref.Key); err != nil {
					return Segment{}, err
				}
				continue
			}
		}
		if err == nil && u.Suspect[ref.Key] {
			_ = u.Store.Delete(ctx, markKey(ref.Key)) // otherwise the next backup uploads it once more
		}
		return alias, err
	}
	return Segment{}, err
}

// write is a Put that returns the source's damage as it is, however the store wraps errors.
func (u *Upload) write(ctx context.Context, key string, fill func(io.Writer) error) error {
	var damage *sourceDamage
	err := u.Store.Put(ctx, key, func(out io.Writer) error {
		err := fill(out)
		damage, _ = errors.AsType[*sourceDamage](err)
		return err
	})
	if damage != nil {
		return damage
	}
	return err
}
