package engine

import (
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Uncached is the store for readers that look for damage: its Entries come from the files, not from the entry cache.
func (s *Store) Uncached() state.LogStore { return uncachedStore{s} }

type uncachedStore struct{ *Store }

// Entries implements state.LogStore.
func (s uncachedStore) Entries(id record.ReplicaID, lo, hi uint64, maxBytes int, dst []state.Entry) ([]state.Entry, error) {
	return s.gather(wanted{id: id, lo: lo, hi: hi, maxBytes: maxBytes}, dst,
		func(v view, w wanted, dst []state.Entry, sure *found) ([]state.Entry, error) {
			v.uncached = true
			return s.entries(v, w, dst, sure)
		})
}

// source is a bucket as the view's reader takes values from it.
func (v view) source(b bucket) bucket {
	if onDisk, ok := b.(*frameBucket); ok && v.uncached {
		return uncachedBucket{onDisk}
	}
	return b
}

type uncachedBucket struct{ *frameBucket }

func (b uncachedBucket) take(key []byte) ([]byte, error) { return b.takeWith(nil, key) }

func (b uncachedBucket) takeMany(key []byte, last uint64, most int) ([][]byte, error) {
	return b.takeManyWith(nil, key, last, most)
}
