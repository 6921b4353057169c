package objectstoretest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/objectstore"
)

// Scale is how far Contract goes. It should exceed the store's buffer for uploads, and its page for listings.
type Scale struct{ ObjectBytes, Objects int }

// Contract checks what objectstore.Store promises. Each call of open returns a new, empty store.
func Contract(t *testing.T, scale Scale, open func(*testing.T) objectstore.Store) {
	for name, check := range map[string]func(contract){
		"ranges": contract.ranges, "missing": contract.missing, "atomic": contract.atomic, "prefixes": contract.prefixes,
		"pages": contract.pages, "keys": contract.keys, "cancelled": contract.cancelled,
		"copy": func(c contract) { c.copies(open(c.T)) },
	} {
		t.Run(name, func(t *testing.T) { check(contract{t, scale, open(t)}) })
	}
}

// RandomBytes returns n bytes that depend only on n.
func RandomBytes(n int) []byte {
	data := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{byte(n), byte(n >> 8)}).Read(data) // never fails
	return data
}

type contract struct {
	*testing.T
	Scale
	store objectstore.Store
}

func (c contract) expect(err, want error) {
	c.Helper()
	if !errors.Is(err, want) {
		c.Fatalf("got the error %v, want %v", err, want)
	}
}

func (c contract) put(key string, data []byte) {
	c.Helper()
	c.expect(objectstore.PutBytes(c.Context(), c.store, key, data), nil)
}

func (c contract) holds(key string, want []byte) {
	c.Helper()
	if got, err := objectstore.GetBytes(c.Context(), c.store, key, 1<<30); err != nil || !bytes.Equal(got, want) {
		c.Fatalf("%s: %d bytes differ from the %d that were stored: %v", key, len(got), len(want), err)
	}
}

// lists checks a listing of objects whose content is their key.
func (c contract) lists(prefix string, want ...string) {
	c.Helper()
	var got []string
	for object, err := range c.store.List(c.Context(), prefix) {
		c.expect(err, nil)
		if object.Size != int64(len(object.Key)) || time.Since(object.Modified).Abs() > time.Hour {
			c.Fatalf("wrong size or time: %+v", object)
		}
		got = append(got, object.Key)
	}
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		c.Fatalf("prefix %q lists %d keys, want %d: %.500s", prefix, len(got), len(want), fmt.Sprint(got))
	}
}

func (c contract) ranges() {
	for _, size := range []int{1, c.ObjectBytes, 0, 1000} { // each replaces the one before
		data := RandomBytes(size)
		c.put("a/b", data)
		c.holds("a/b", data)
		for _, r := range [][2]int{{0, size / 9}, {size / 3, size / 2}, {max(size-1, 0), size}} {
			got := make([]byte, r[1]-r[0])
			if c.expect(c.store.Get(c.Context(), "a/b", int64(r[0]), got), nil); !bytes.Equal(got, data[r[0]:r[1]]) {
				c.Fatalf("the range %v of %d bytes differs", r, size)
			}
		}
		for _, offset := range []int{max(size-1, 0), size, size + 10} {
			c.expect(c.store.Get(c.Context(), "a/b", int64(offset), make([]byte, 2)), objectstore.ErrDamaged)
		}
	}
	_, err := objectstore.GetBytes(c.Context(), c.store, "a/b", 999)
	c.expect(err, objectstore.ErrDamaged)
}

func (c contract) missing() {
	const key = "gone/object"
	for range 2 { // never stored, then deleted
		_, err := c.store.Stat(c.Context(), key)
		for _, err := range []error{err, c.store.Get(c.Context(), key, 0, make([]byte, 1)), c.store.Copy(c.Context(), "to", c.store, key)} {
			if c.expect(err, objectstore.ErrNotFound); !strings.Contains(err.Error(), c.store.URL(key)) {
				c.Fatalf("%q does not name the object", err)
			}
		}
		c.lists("")
		c.expect(c.store.Delete(c.Context(), key), nil)
		c.put(key, []byte(key))
		c.expect(c.store.Delete(c.Context(), key), nil)
	}
}

func (c contract) atomic() {
	c.put("old", []byte("old"))
	failure := errors.New("the writer gave up")
	for _, key := range []string{"old", "new"} {
		c.expect(c.store.Put(c.Context(), key, func(w io.Writer) error {
			_, err := w.Write(make([]byte, c.ObjectBytes))
			c.expect(err, nil)
			c.lists("", "old")
			return failure
		}), failure)
	}
	c.lists("", "old")
	c.holds("old", []byte("old"))
}

func (c contract) prefixes() {
	keys := []string{"a/1/x", "a/1/y", "a/10/x", "a/1-x", "ab", "b/c/d/e"}
	for _, key := range keys {
		c.put(key, []byte(key))
	}
	for _, prefix := range []string{"", "a", "a/", "a/1", "a/1/", "a/1/x", "ab/", "b/c/", "none/", "none/either"} {
		c.lists(prefix, slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return !strings.HasPrefix(key, prefix) })...)
	}
	for _, err := range c.store.List(c.Context(), "") {
		c.expect(err, nil)
		break // the runtime panics if the listing goes on
	}
}

func (c contract) pages() {
	var keys []string
	for i := range c.Objects {
		keys = append(keys, fmt.Sprintf("topic/%d/%d", i%12, i))
		c.put(keys[i], []byte(keys[i]))
	}
	c.lists("topic/", keys...)
	for object, err := range c.store.List(c.Context(), "") { // as a sweep does
		c.expect(err, nil)
		c.expect(c.store.Delete(c.Context(), object.Key), nil)
	}
	c.lists("")
}

func (c contract) keys() {
	const odd = ".hidden/a b+c%2F&d=é#"
	c.put(odd, []byte(odd))
	c.holds(odd, []byte(odd))
	for _, key := range []string{"", ".", "..", "../x", "a/../../x", "/x", "a//b", "a/", `..\x`, "a\n", "\xff", strings.Repeat("a", 999)} {
		_, err := c.store.Stat(c.Context(), key)
		for _, err := range []error{
			err, objectstore.PutBytes(c.Context(), c.store, key, nil), c.store.Get(c.Context(), key, 0, make([]byte, 1)),
			c.store.Delete(c.Context(), key), c.store.Copy(c.Context(), key, c.store, odd), c.store.Copy(c.Context(), "to", c.store, key),
		} {
			c.expect(err, fault.InvalidRequest)
		}
	}
	c.expect(listError(c.Context(), c.store, "../"), fault.InvalidRequest)
	c.lists("", odd)
}

func listError(ctx context.Context, store objectstore.Store, prefix string) (last error) {
	for _, err := range store.List(ctx, prefix) {
		last = err
	}
	return last
}

func (c contract) cancelled() {
	c.put("old", []byte("old"))
	ctx, cancel := context.WithCancel(c.Context())
	cancel()
	c.expect(objectstore.PutBytes(ctx, c.store, "new", nil), context.Canceled)
	c.expect(c.store.Get(ctx, "old", 0, make([]byte, 1)), context.Canceled)
	c.expect(c.store.Delete(ctx, "old"), context.Canceled)
	c.expect(listError(ctx, c.store, ""), context.Canceled)
	c.lists("", "old")
}

func (c contract) copies(sibling objectstore.Store) {
	for i, from := range []objectstore.Store{c.store, sibling, &Memory{}} {
		data := RandomBytes(c.ObjectBytes + i)
		c.expect(objectstore.PutBytes(c.Context(), from, "the original", data), nil)
		c.expect(c.store.Copy(c.Context(), "a/copy", from, "the original"), nil)
		c.expect(from.Delete(c.Context(), "the original"), nil)
		c.holds("a/copy", data)
	}
}
