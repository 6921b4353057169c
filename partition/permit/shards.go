package permit

import (
	"iter"
	"maps"
)

// shardCount keeps both parts of a copy small: the list of shards, and the one shard that changes.
const shardCount = 256

// shards is a map whose copies share all that they have not changed. The zero value is empty, and nothing empty is kept.
type shards[K comparable, V any] struct {
	all   *[shardCount]*shard[K, V]
	count int
}

type shard[K comparable, V any] struct{ values map[K]*V }

// shardOf spreads names over the shards, by FNV-1a.
func shardOf(name string) uint8 {
	h := uint32(2166136261)
	for i := range len(name) {
		h = (h ^ uint32(name[i])) * 16777619
	}
	return uint8(h ^ h>>16)
}

func getIn[K comparable, V any](s shards[K, V], at uint8, k K) *V {
	if s.all == nil || s.all[at] == nil {
		return nil
	}
	return s.all[at].values[k]
}

// putIn sets a value, or removes it for nil. s began as a copy of shared, which stays as it is.
func putIn[K comparable, V any](s *shards[K, V], shared shards[K, V], at uint8, k K, v *V) {
	switch s.all {
	case nil:
		s.all = new([shardCount]*shard[K, V])
	case shared.all:
		s.all = new(*shared.all)
	}
	switch was := s.all[at]; {
	case was == nil:
		s.all[at] = &shard[K, V]{map[K]*V{}}
	case shared.all != nil && was == shared.all[at]:
		s.all[at] = &shard[K, V]{maps.Clone(was.values)}
	}
	values := s.all[at].values
	s.count -= len(values)
	if v == nil {
		delete(values, k)
	} else {
		values[k] = v
	}
	s.count += len(values)
	if s.count == 0 {
		s.all = nil
	} else if len(values) == 0 {
		s.all[at] = nil
	}
}

// valuesIn iterates over all values, in no order.
func valuesIn[K comparable, V any](s shards[K, V]) iter.Seq[*V] {
	return func(yield func(*V) bool) {
		if s.all == nil {
			return
		}
		for _, shard := range s.all {
			if shard == nil {
				continue
			}
			for _, v := range shard.values {
				if !yield(v) {
					return
				}
			}
		}
	}
}
