package objectstoretest

import (
	"bytes"
	"context"
	"errors"
	"io"
	"iter"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/objectstore"
)

// Memory is an objectstore.Store in memory. It starts no goroutine, so it works in fake time. The zero value is an empty store.
type Memory struct {
	Now func() time.Time // the store's clock; nil means the real one

	mu       sync.Mutex
	objects  map[string]object
	requests map[string]int
	hook     Hook
}

type object struct {
	data     []byte // never changed
	modified time.Time
}

// Hook runs before each request, whose operation is put, get, stat, list or delete. It may block, and its error fails the request.
type Hook func(ctx context.Context, operation, key string) error

// ErrResponseLost makes a put or a delete fail after it has taken effect, if a Hook returns it.
var ErrResponseLost = errors.New("the response was lost")

// SetHook replaces the hook; nil removes it.
func (m *Memory) SetHook(hook Hook) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.hook = hook
}

// SetDown replaces the hook with one that fails every request, or removes it.
func (m *Memory) SetDown(down bool) {
	var hook Hook
	if down {
		hook = func(context.Context, string, string) error { return errors.New("the store is down") }
	}
	m.SetHook(hook)
}

// Driver opens m for every URL with the scheme mem, such as mem://store.
func (m *Memory) Driver() objectstore.Driver {
	return objectstore.Driver{Scheme: "mem", Open: func(*url.URL, objectstore.Observer) (objectstore.Store, error) { return m, nil }}
}

// Keys returns all keys in order, without a request.
func (m *Memory) Keys() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Sorted(maps.Keys(m.objects))
}

// Requests returns how many requests of an operation have begun.
func (m *Memory) Requests(operation string) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.requests[operation]
}

// Damage flips one bit in the byte of an object at a position, which counts from the end if it is negative.
func (m *Memory) Damage(key string, position int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	o := m.objects[key]
	o.data = bytes.Clone(o.data)
	o.data[(position+len(o.data))%len(o.data)] ^= 1
	m.objects[key] = o
}

// request runs the hook, and then apply under the lock.
func (m *Memory) request(ctx context.Context, operation, key string, apply func() error) error {
	check := objectstore.CheckKey
	if operation == "list" {
		check = objectstore.CheckPrefix
	}
	if err := check(key); err != nil {
		return err
	}
	m.mu.Lock()
	if m.objects == nil {
		m.objects, m.requests = map[string]object{}, map[string]int{}
	}
	m.requests[operation]++
	hook := m.hook
	m.mu.Unlock()
	err := ctx.Err()
	if err == nil && hook != nil {
		err = hook(ctx, operation, key)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if err == nil {
		return apply()
	}
	if errors.Is(err, ErrResponseLost) {
		_ = apply()
	}
	return fault.New(fault.StorageError, "%s %s: %w", operation, m.URL(key), err)
}

// Put implements objectstore.Store. The hook runs after write.
func (m *Memory) Put(ctx context.Context, key string, write func(io.Writer) error) error {
	var content bytes.Buffer
	if err := write(&content); err != nil {
		return err
	}
	return m.request(ctx, "put", key, func() error {
		now := time.Now
		if m.Now != nil {
			now = m.Now
		}
		m.objects[key] = object{content.Bytes(), now()}
		return nil
	})
}

// Get implements objectstore.Store.
func (m *Memory) Get(ctx context.Context, key string, offset int64, into []byte) error {
	return m.request(ctx, "get", key, func() error {
		o, ok := m.objects[key]
		if !ok {
			return objectstore.NotFound(m.URL(key))
		}
		if end := offset + int64(len(into)); end > int64(len(o.data)) {
			return objectstore.TooShort(m.URL(key), end)
		}
		copy(into, o.data[offset:])
		return nil
	})
}

// Stat implements objectstore.Store.
func (m *Memory) Stat(ctx context.Context, key string) (found objectstore.Object, err error) {
	err = m.request(ctx, "stat", key, func() error {
		o, ok := m.objects[key]
		if !ok {
			return objectstore.NotFound(m.URL(key))
		}
		found = o.describe(key)
		return nil
	})
	return found, err
}

func (o object) describe(key string) objectstore.Object {
	return objectstore.Object{Key: key, Size: int64(len(o.data)), Modified: o.modified}
}

// List implements objectstore.Store. It yields in descending order, to expose callers that rely on an ascending one.
func (m *Memory) List(ctx context.Context, prefix string) iter.Seq2[objectstore.Object, error] {
	return func(yield func(objectstore.Object, error) bool) {
		var found []objectstore.Object
		err := m.request(ctx, "list", prefix, func() error {
			for key, o := range m.objects {
				if strings.HasPrefix(key, prefix) {
					found = append(found, o.describe(key))
				}
			}
			return nil
		})
		if err != nil {
			yield(objectstore.Object{}, err)
			return
		}
		slices.SortFunc(found, func(a, b objectstore.Object) int { return strings.Compare(b.Key, a.Key) })
		for _, o := range found {
			if !yield(o, nil) {
				return
			}
		}
	}
}

// Delete implements objectstore.Store.
func (m *Memory) Delete(ctx context.Context, key string) error {
	return m.request(ctx, "delete", key, func() error {
		delete(m.objects, key)
		return nil
	})
}

// Copy implements objectstore.Store.
func (m *Memory) Copy(ctx context.Context, key string, from objectstore.Store, fromKey string) error {
	return objectstore.CopyThrough(ctx, m, key, from, fromKey)
}

// URL implements objectstore.Store.
func (m *Memory) URL(key string) string { return strings.TrimSuffix("mem://store/"+key, "/") }

// Close implements objectstore.Store. The store stays usable.
func (m *Memory) Close() error { return nil }
