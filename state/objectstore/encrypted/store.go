package encrypted

import (
	"context"
	"crypto/hkdf"
	"crypto/sha256"
	"errors"
	"io"
	"iter"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/objectstore"
)

const suffix = ".enc"

// Options configure the wrapper. The zero value writes plaintext, and recognizes encrypted objects.
type Options struct {
	Keys           *KeyFile
	AllowPlaintext bool // read unencrypted objects although there are keys

	// Exempt names the objects that are never encrypted. It may be nil.
	Exempt func(name string) bool

	// BeforeWrite can reject each Put and Copy. It may block, and may be nil.
	BeforeWrite func(context.Context) error
}

// Wrap returns the wrapper of a store, which takes over its closing.
func (o Options) Wrap(inner objectstore.Store) objectstore.Store {
	return &store{Options: o, inner: inner}
}

// store calls an object's key its name, to keep it apart from the encryption keys.
type store struct {
	Options
	inner   objectstore.Store
	pinned  Keys // nil: those of the file
	layouts layoutCache

	// metEncrypted spares the deletions of a process without keys a request, in a store that shows no sign of encryption.
	metEncrypted atomic.Bool
}

// Pin returns a view of a store that keeps its present keys whatever happens to the file, and their ids. The first one encrypts. A store
// that does not encrypt has none. Error: objectstore.ErrNoKey.
func Pin(wrapped objectstore.Store) (_ objectstore.Store, ids []string, _ error) {
	s, ok := wrapped.(*store)
	if !ok || s.Keys == nil {
		return wrapped, nil, nil
	}
	keys, err := s.keys("")
	if err != nil {
		return nil, nil, err
	}
	return &store{Options: s.Options, inner: s.inner, pinned: keys}, keys.IDs(), nil
}

// Conceal turns the hash of a plaintext into one that may appear in a name, because nobody can test a guess against it without the key.
// It returns one for each key, in the order of Pin, or the hash itself if the store does not encrypt. Error: objectstore.ErrNoKey.
func Conceal(wrapped objectstore.Store, hash []byte) ([][]byte, error) {
	s, ok := wrapped.(*store)
	if !ok || s.Keys == nil {
		return [][]byte{hash}, nil
	}
	keys, err := s.keys("")
	if err != nil {
		return nil, err
	}
	concealed := make([][]byte, len(keys))
	for i, k := range keys {
		if concealed[i], err = hkdf.Key(sha256.New, k.secret[:], nil, "millstream name"+string(hash), len(hash)); err != nil {
			return nil, err
		}
	}
	return concealed, nil
}

// keys returns none only if the object is to be plaintext.
func (s *store) keys(name string) (Keys, error) {
	if s.Exempt != nil && s.Exempt(name) {
		return nil, nil
	}
	if s.pinned != nil {
		return s.pinned, nil
	}
	keys, err := s.Keys.Read()
	if err != nil {
		return nil, fault.New(fault.StorageError, "%s %w: %v", s.URL(name), objectstore.ErrNoKey, err).
			WithHint("repair the file; it is read again without a restart")
	}
	return keys, nil
}

// begin checks the name of a request, and returns its keys.
func (s *store) begin(name string) (Keys, error) {
	if err := objectstore.CheckKey(name); err != nil {
		return nil, err
	}
	if strings.HasSuffix(name, suffix) {
		return nil, fault.New(fault.InvalidRequest, "the object key %.100q ends in %s, which marks encrypted objects", name, suffix)
	}
	return s.keys(name)
}

func (s *store) beginWrite(ctx context.Context, name string) (Keys, error) {
	keys, err := s.begin(name)
	if err == nil && s.BeforeWrite != nil {
		err = s.BeforeWrite(ctx)
	}
	return keys, err
}

func (s *store) URL(name string) string { return s.inner.URL(name) }

func (s *store) Close() error { return s.inner.Close() }

func (s *store) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	keys, err := s.beginWrite(ctx, name)
	if err != nil {
		return err
	}
	if keys == nil {
		return s.inner.Put(ctx, name, write)
	}
	defer s.layouts.forget(name)
	return s.inner.Put(ctx, name+suffix, func(out io.Writer) error { return encrypt(out, keys[0], write) })
}

// Stat does not check which key an object needs, unless the store has none.
func (s *store) Stat(ctx context.Context, name string) (objectstore.Object, error) {
	keys, err := s.begin(name)
	if err != nil {
		return objectstore.Object{}, err
	}
	if keys == nil {
		object, err := s.inner.Stat(ctx, name)
		return object, s.confirmMissing(ctx, name, err)
	}
	object, err := s.find(ctx, name)
	return visible(object), err
}

// find describes the stored object, in a store with keys.
func (s *store) find(ctx context.Context, name string) (objectstore.Object, error) {
	object, missing := s.inner.Stat(ctx, name+suffix)
	if !errors.Is(missing, objectstore.ErrNotFound) {
		return object, missing
	}
	object, err := s.inner.Stat(ctx, name)
	switch {
	case errors.Is(err, objectstore.ErrNotFound):
		err = missing
	case err == nil && !s.AllowPlaintext:
		err = fault.New(fault.StorageError, "object %s %w", s.URL(name), KeyError{}).
			WithHint("if it is from before the key, set object_store.allow_plaintext, or --allow-plaintext for a backup command")
	}
	return object, err
}

// confirmMissing passes on the error of a request without keys, but ErrNotFound only if there is no encrypted object either.
func (s *store) confirmMissing(ctx context.Context, name string, cause error) error {
	if errors.Is(cause, objectstore.ErrNotFound) {
		if err := s.rejectEncrypted(ctx, name); err != nil {
			return err
		}
	}
	return cause
}

func (s *store) rejectEncrypted(ctx context.Context, name string) error {
	switch h, err := s.readHeader(ctx, name); {
	case errors.Is(err, objectstore.ErrNotFound):
		return nil
	case err != nil:
		return err
	default:
		s.metEncrypted.Store(true)
		return s.lacksKey(name, h)
	}
}

// visible is a stored object as callers see it.
func visible(o objectstore.Object) objectstore.Object {
	if name, ok := strings.CutSuffix(o.Key, suffix); ok {
		o.Key, o.Size = name, plainSize(o.Size)
	}
	return o
}

func (s *store) List(ctx context.Context, prefix string) iter.Seq2[objectstore.Object, error] {
	return func(yield func(objectstore.Object, error) bool) {
		for object, err := range s.inner.List(ctx, prefix) {
			if strings.HasSuffix(object.Key, suffix) {
				s.metEncrypted.Store(true)
			}
			if object = visible(object); (err != nil || strings.HasPrefix(object.Key, prefix)) && !yield(object, err) {
				return
			}
		}
	}
}

// Delete never removes an encrypted object if the store has no keys.
func (s *store) Delete(ctx context.Context, name string) error {
	keys, err := s.begin(name)
	if err != nil {
		return err
	}
	defer s.layouts.forget(name)
	switch err := s.inner.Delete(ctx, name); {
	case err != nil:
		return err
	case keys != nil:
		return s.inner.Delete(ctx, name+suffix)
	case s.metEncrypted.Load():
		return s.rejectEncrypted(ctx, name)
	}
	return nil
}

// Copy gives the copy the key that Put would. It stays on the server if the original has that key, since names are not authenticated.
func (s *store) Copy(ctx context.Context, name string, from objectstore.Store, fromName string) error {
	source, ok := from.(*store)
	if !ok {
		return objectstore.CopyThrough(ctx, s, name, from, fromName)
	}
	keys, err := s.beginWrite(ctx, name)
	if err != nil {
		return err
	}
	sourceKeys, err := source.begin(fromName)
	if err != nil {
		return err
	}
	if keys == nil && sourceKeys == nil {
		return source.confirmMissing(ctx, fromName, s.inner.Copy(ctx, name, source.inner, fromName))
	}
	if keys != nil && slices.Contains(sourceKeys, keys[0]) {
		switch h, err := source.readHeader(ctx, fromName); {
		case err == nil && h.keyID() == keys[0].ID():
			defer s.layouts.forget(name)
			return s.inner.Copy(ctx, name+suffix, source.inner, fromName+suffix)
		case err != nil && !errors.Is(err, objectstore.ErrNotFound):
			return err
		}
	}
	return objectstore.CopyThrough(ctx, s, name, from, fromName)
}

// KeyError is an objectstore.ErrNoKey that says which key an object needs.
type KeyError struct {
	ID string // empty for a plaintext object where none is allowed
}

// Error continues a sentence that begins with the object.
func (e KeyError) Error() string {
	if e.ID == "" {
		return "is not encrypted, although a key is set"
	}
	return "needs the encryption key " + e.ID
}

// Unwrap returns objectstore.ErrNoKey.
func (KeyError) Unwrap() error { return objectstore.ErrNoKey }

func (s *store) lacksKey(name string, h header) error {
	return fault.New(fault.StorageError, "object %s %w", s.URL(name+suffix), KeyError{h.keyID()}).
		WithHint("put that key into the file of object_store.key_file, or of --key-file for a backup command")
}
