package source

import "github.com/millstream-io/millstream/topology/internal/partitioner"

// Misfits is the set of the common partitioners that would have put some record into another partition. While one is left, no key of
// those records is in two partitions. That serves a reader that cannot compare the records of a key: it reads each partition by itself,
// or compaction has removed one of them. The bits follow partitioner.Hashes, and are a stored format.
type Misfits uint8

// With adds a record of a topic with a number of partitions. One without a key fits all.
func (m Misfits) With(key []byte, partition int32, partitions int) Misfits {
	for i, hash := range partitioner.Hashes {
		if bit := Misfits(1) << i; m&bit == 0 && key != nil && hash(key)%uint32(max(partitions, 1)) != uint32(partition) {
			m |= bit
		}
	}
	return m
}

// All reports whether no partitioner is left, so that any key may be in several partitions.
func (m Misfits) All() bool { return m == 1<<len(partitioner.Hashes)-1 }

// AcceptedPartitioner replaces the set once a user has stated that a custom partitioner keeps each key in one partition.
const AcceptedPartitioner Misfits = 1 << 7

// Accepted reports whether m is AcceptedPartitioner.
func (m Misfits) Accepted() bool { return m == AcceptedPartitioner }
