package objectstore

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"iter"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/millstream-io/millstream/proto/fault"
)

// Store is a set of objects under keys such as "a/b/c". No key may be the folder of another one. All methods are safe for
// concurrent use, and those with a context block. A store retries transient failures for a few seconds; its errors are
// fault.StorageError, or fault.InvalidRequest for a key that CheckKey rejects.
type Store interface {
	// Put calls write at most once, and stores what it writes, replacing any object of that key. The writer buffers a bounded
	// amount. If write fails, nothing is stored. After any other error the complete object may exist.
	Put(ctx context.Context, key string, write func(io.Writer) error) error

	// Get fills into with the bytes at offset. Errors: ErrNotFound, ErrArchived, and ErrDamaged if the object ends earlier.
	Get(ctx context.Context, key string, offset int64, into []byte) error

	// Stat describes one object, also an archived one. Error: ErrNotFound.
	Stat(ctx context.Context, key string) (Object, error)

	// List yields the objects whose keys begin with prefix, in no promised order. An incomplete listing ends with an error.
	List(ctx context.Context, prefix string) iter.Seq2[Object, error]

	// Delete removes an object. It succeeds if there is none.
	Delete(ctx context.Context, key string) error

	// Copy stores the object fromKey of any store under key, on the server's side where that is possible. Error: ErrNotFound.
	Copy(ctx context.Context, key string, from Store, fromKey string) error

	// URL names an object in messages, or the store itself for the empty key. It has no secret.
	URL(key string) string

	// Close releases idle connections.
	Close() error
}

// Object describes a stored object.
type Object struct {
	Key      string
	Size     int64     // in bytes
	Modified time.Time // by the store's clock, which may have whole seconds only
	Archived bool      // its storage class needs a retrieval before a read, as S3's GLACIER does
}

// The causes of a fault.StorageError that a retry does not help with. Test for them with errors.Is.
var (
	ErrNotFound = errors.New("does not exist")
	ErrDamaged  = errors.New("is damaged")
	ErrArchived = errors.New("is archived")
	ErrDenied   = errors.New("was denied")  // by the credentials, a policy, or a lock that forbids overwriting and deleting
	ErrNoKey    = errors.New("needs a key") // it is encrypted with a key that is not at hand, or is plaintext where that is not allowed
)

// NotFound returns the error for a missing object.
func NotFound(url string) error {
	return fault.New(fault.StorageError, "object %s %w", url, ErrNotFound).
		WithHint("check that every node uses the same store, and that no lifecycle rule or other program deletes from it")
}

// Damaged returns the error for an object whose content is wrong.
func Damaged(url, why string) error {
	return fault.New(fault.StorageError, "object %s %w: %s", url, ErrDamaged, why).
		WithHint("replace it with an intact copy, such as an earlier version in the bucket")
}

// maxKeyBytes leaves room for a prefix within S3's limit of 1024.
const maxKeyBytes = 768

// CheckKey rejects a key that could leave the store's root, or that would differ between stores. Error: fault.InvalidRequest.
func CheckKey(key string) error {
	invalid := func(r rune) bool { return r == '\\' || unicode.IsControl(r) }
	if len(key) > maxKeyBytes || key == "." || !fs.ValidPath(key) || strings.ContainsFunc(key, invalid) ||
		slices.Contains(strings.Split(key, "/"), uploadsFolder) {
		return fault.New(fault.InvalidRequest, "invalid object key %.100q", key).
			WithHint("use up to %d bytes of printable text without a backslash, and no part that is empty, ., .. or %s",
				maxKeyBytes, uploadsFolder)
	}
	return nil
}

// CheckPrefix is CheckKey for the prefix of a listing, which may be empty or end in a slash.
func CheckPrefix(prefix string) error { return CheckKey(prefix + "*") }
