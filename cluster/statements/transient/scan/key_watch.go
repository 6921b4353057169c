package scan

import (
	"context"
	"hash/maphash"
	"maps"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

// maxWatchedKeys bounds a KeyWatch to a few MB. Beyond it, the watch has a random sample of the keys, which shows a change of the
// partitioner, since that moves a share of all keys.
const maxWatchedKeys = 1 << 17

// KeyWatch reads a topic to find a key that is in two partitions. Its zero value is ready. It is not safe for concurrent use.
type KeyWatch struct {
	topic      record.TopicID
	next       map[record.Partition]record.Offset
	partitions map[uint64]record.Partition // by the hash of a key
	mask       uint64                      // the sample has the hashes without these bits
	seed       maphash.Seed
	moved      bool
}

// Moved reads the records that are new since the last call, and reports whether a key has been in two partitions. It blocks.
func (w *KeyWatch) Moved(ctx context.Context, port Port, who broker.Who, topic broker.Topic) (bool, error) {
	if w.next == nil || w.topic != topic.ID {
		*w = KeyWatch{topic: topic.ID, next: map[record.Partition]record.Offset{}, partitions: map[uint64]record.Partition{}}
		w.seed = maphash.MakeSeed()
	}
	if w.moved {
		return true, nil
	}
	s := &Scanner{Port: port, Who: who, Topics: map[string]broker.Topic{topic.Name: topic}, Owner: noOwner{}, timeout: stableEndsWait}
	if err := s.Locate(ctx, topic.Name); err != nil {
		return false, err
	}
	cursors := s.cursors(topic.Name, fetchBytes)
	defer closeAll(cursors)
	for _, c := range cursors {
		for c.from = max(c.from, w.next[c.number]); !w.moved && c.next(ctx); {
			w.add(c.Key, c.number)
			w.next[c.number] = c.Offset + 1
		}
		if c.err != nil {
			return w.moved, c.err
		}
		w.next[c.number] = c.end
	}
	return w.moved, nil
}

func (w *KeyWatch) add(key []byte, p record.Partition) {
	hash := maphash.Bytes(w.seed, key)
	if key == nil || hash&w.mask != 0 {
		return
	}
	was, seen := w.partitions[hash]
	w.partitions[hash], w.moved = p, seen && was != p
	if len(w.partitions) > maxWatchedKeys {
		w.mask = w.mask<<1 | 1
		maps.DeleteFunc(w.partitions, func(hash uint64, _ record.Partition) bool { return hash&w.mask != 0 })
	}
}
