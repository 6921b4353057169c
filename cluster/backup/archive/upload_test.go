package archive

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/encrypted"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

// Goal: a segment's name depends on the key, and a rotation still reuses it. Method: one batch with no key, each of two, and both.
func TestNamesAreKeyed(t *testing.T) {
	r, file := &rig{T: t, store: new(objectstoretest.Memory)}, filepath.Join(t.TempDir(), "keys")
	batch, a, b := r.batch(0, 1, []byte("1234")), encrypted.NewKey().Line(), encrypted.NewKey().Line()
	put := func(keys string, stored Segment) Segment {
		check(t, os.WriteFile(file, []byte(keys), 0o600))
		store, ids, err := pinKeys(encrypted.Options{Keys: encrypted.NewKeyFile(file)}.Wrap(r.store))
		check(t, err)
		u := Upload{Store: store, Transfer: NewTransfer(0, nil), keys: ids, reusable: map[Segment]bool{stored: true}}
		s, err := u.put(t.Context(), Segment{To: 1}, segmentfile.Description{To: 1}, [][]byte{batch})
		check(t, err)
		check(t, verifySegment(t.Context(), store, s.Ref(u.Partition), u.Transfer))
		return s
	}
	plain, first, second := r.segment(Segment{To: 1}, batch), put(a, Segment{}), put(b, Segment{})
	if first.ID == plain.ID || first.ID == second.ID || put(b+a, first) != first || put(b+a, Segment{}) != second {
		t.Errorf("without a key %+v, with keys %+v and %+v", plain, first, second)
	}
}

// oneWrongRead changes a byte of the response to the read at which left becomes zero.
type oneWrongRead struct {
	objectstore.Store
	left int
}

func (w *oneWrongRead) Get(ctx context.Context, key string, offset int64, into []byte) error {
	err := w.Store.Get(ctx, key, offset, into)
	if w.left--; w.left == 0 {
		into[len(into)/2] ^= 1
	}
	return err
}

// Goal: no wrong response reaches the copy of a tiered segment. Method: spoil each read of the source in turn.
func TestCopyWithWrongResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for nth, reached := 1, true; reached; nth++ {
			s := newTieredSite(t)
			s.grow(1, 2000)
			source := &oneWrongRead{s.remote, nth}
			s.remote = source
			m, err := s.try(&Upload{})
			if reached = source.left <= 0; !reached || !errors.Is(err, fault.CorruptRecord) {
				check(t, err)
				check(t, s.verify(m))
			}
		}
	})
}
