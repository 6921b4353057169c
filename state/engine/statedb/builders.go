package statedb

import (
	"reflect"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/ristretto/v2/z"
)

const (
	pooledBuilders    = 8   // buffers that Badger keeps
	emptyBuilderBytes = 512 // the size of the smallest buffer
)

// provideBuilders fills the pool with empty buffers. They grow as needed, whereas Badger gives a new one 256 MiB for a compaction
// within level 0.
func provideBuilders(db *badger.DB) {
	for range pooledBuilders {
		builderPool(db).Return(z.NewAllocator(emptyBuilderBytes, ""))
	}
}

// releaseBuilders frees the buffers in which Badger has built tables, and returns their size. A database that is written to would
// keep them all, each of several MiB. An empty buffer takes the place of each.
func (d *DB) releaseBuilders() (released int64) {
	d.use.mu.Lock()
	defer d.use.mu.Unlock()
	if d.badger == nil {
		return 0
	}
	pool := builderPool(d.badger)
	for range pooledBuilders {
		buffer := pool.Get(emptyBuilderBytes, "")
		if size := buffer.Allocated(); size > emptyBuilderBytes {
			released += int64(size)
			buffer.Release()
			buffer = z.NewAllocator(emptyBuilderBytes, "")
		}
		pool.Return(buffer)
	}
	return released
}

// builderPool reads a private field, because Badger has no option for the pool. If a later version lacks the field, the result is nil,
// which works as an empty pool, and TestBuildersAreReleased fails.
func builderPool(db *badger.DB) *z.AllocatorPool {
	field := reflect.ValueOf(db).Elem().FieldByName("allocPool")
	if !field.IsValid() || field.Type() != reflect.TypeFor[*z.AllocatorPool]() {
		return nil
	}
	return (*z.AllocatorPool)(field.UnsafePointer())
}
