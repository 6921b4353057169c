package encrypted

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/objectstore"
)

const (
	requestChunks = 160 // 10 MiB, so that the reads of scans and copies stay one request each
	cachedLayouts = 4096
	maxReloads    = 4
)

var readBuffers = sync.Pool{New: func() any { return new([]byte) }}

// layout is what a read must know of an object. The zero value stands for plaintext.
type layout struct {
	header header
	stored int64 // bytes
}

// Get concludes nothing from a failed read until the layout has proved current: another process may have replaced the object.
func (s *store) Get(ctx context.Context, name string, offset int64, into []byte) error {
	keys, err := s.begin(name)
	if err != nil {
		return err
	}
	if keys == nil {
		return s.confirmMissing(ctx, name, s.inner.Get(ctx, name, offset, into))
	}
	l, cached := s.layouts.get(name)
	if !cached {
		if l, err = s.load(ctx, name); err != nil {
			return err
		}
	}
	for range maxReloads {
		failure, used := s.read(ctx, name, l, keys, offset, into), l
		if !mayBeStale(failure) {
			return failure
		}
		if l, err = s.load(ctx, name); err != nil {
			return err
		}
		if l == used {
			return failure
		}
	}
	return fault.New(fault.StorageError, "object %s was replaced during each of %d reads", s.URL(name+suffix), maxReloads)
}

func mayBeStale(err error) bool {
	return errors.Is(err, objectstore.ErrDamaged) || errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, objectstore.ErrNoKey)
}

func (s *store) load(ctx context.Context, name string) (l layout, _ error) {
	object, err := s.find(ctx, name)
	if err == nil && object.Key != name {
		l.stored = object.Size
		l.header, err = s.readHeader(ctx, name)
	}
	if err == nil {
		s.layouts.put(name, l)
	}
	return l, err
}

func (s *store) readHeader(ctx context.Context, name string) (h header, _ error) {
	switch err := s.inner.Get(ctx, name+suffix, 0, h[:]); {
	case err != nil:
		return h, err
	case !h.intact():
		return h, objectstore.Damaged(s.URL(name+suffix), "its encryption header fails its checksum")
	case h.version() != formatVersion:
		return h, fault.New(fault.StorageError, "object %s has encryption format %d, and this build reads up to %d",
			s.URL(name+suffix), h.version(), formatVersion).WithHint("use the build that wrote it, or a newer one")
	}
	return h, nil
}

// read decrypts the chunks that cover a range. An empty range has one too, which exposes an object that was cut down to look empty.
func (s *store) read(ctx context.Context, name string, l layout, keys Keys, offset int64, into []byte) error {
	if l == (layout{}) {
		return s.inner.Get(ctx, name, offset, into)
	}
	size, end, url := plainSize(l.stored), offset+int64(len(into)), s.URL(name+suffix)
	keyIndex := slices.Index(keys.IDs(), l.header.keyID())
	switch {
	case keyIndex < 0:
		return s.lacksKey(name, l.header)
	case storedSize(size) != l.stored:
		return objectstore.Damaged(url, fmt.Sprintf("no encrypted object has %d bytes", l.stored))
	case offset < 0 || end > size:
		return objectstore.TooShort(url, end)
	}
	aead, err := l.header.cipher(keys[keyIndex])
	if err != nil {
		return fault.New(fault.StorageError, "decrypt %s: %w", url, err)
	}
	buffer := readBuffers.Get().(*[]byte)
	defer readBuffers.Put(buffer)
	for chunk, to := min(offset/chunkBytes, chunksOf(end)-1), chunksOf(end); chunk < to; {
		position := headerBytes + chunk*sealedBytes
		length := int(min(min(to-chunk, requestChunks)*sealedBytes, l.stored-position))
		*buffer = slices.Grow((*buffer)[:0], length)[:length]
		if err := s.inner.Get(ctx, name+suffix, position, *buffer); err != nil {
			return err
		}
		for sealed := range slices.Chunk(*buffer, sealedBytes) {
			target, skip := sealed, max(offset-chunk*chunkBytes, 0)
			whole := skip == 0 && len(sealed)-tagBytes <= len(into)
			if whole {
				target = into
			}
			plain, err := aead.Open(target[:0], nonce(chunk, chunk == chunksOf(size)-1), sealed, l.header[:])
			if err != nil {
				return objectstore.Damaged(url, fmt.Sprintf("its encrypted chunk %d fails authentication", chunk))
			}
			if whole {
				into = into[len(plain):]
			} else {
				into = into[copy(into, plain[skip:]):]
			}
			chunk++
		}
	}
	return nil
}

// layoutCache saves two requests for each read of an object but the first. The zero value is empty.
type layoutCache struct {
	mu     sync.Mutex
	byName map[string]layout
}

func (c *layoutCache) get(name string) (layout, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	l, ok := c.byName[name]
	return l, ok
}

func (c *layoutCache) put(name string, l layout) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byName == nil || len(c.byName) >= cachedLayouts { // the few objects in use are loaded once more
		c.byName = map[string]layout{}
	}
	c.byName[name] = l
}

func (c *layoutCache) forget(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.byName, name)
}
