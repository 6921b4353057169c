package assign

import "github.com/millstream-io/millstream/proto/record"

// overlapPairs is the number of (member, partition) pairs up to which every subscriber gets every partition. Each pair is stored,
// and watched by the member's fetches.
const overlapPairs = 4096

// Overlap assigns the partitions of a share group (KIP-932), where a partition may have many members. In a large group each
// subscriber gets a window of each topic, and the windows are spread evenly. Every partition has a member, and every subscriber has
// a partition of each of its topics. Lists are ascending.
func Overlap(members []Member, topics map[string]Shape) map[string][]Partition {
	s := newSharing(members, topics)
	pairs := 0
	for _, t := range s.topics {
		pairs += len(t.readers) * t.shape.Partitions
	}
	for _, t := range s.topics {
		count, readers := t.shape.Partitions, len(t.readers)
		window := min(count, max((count+readers-1)/readers, count*overlapPairs/pairs))
		for i, r := range t.readers {
			for n := range window {
				r.give(t, record.Partition((i*count/readers+n)%count))
			}
		}
	}
	return s.result()
}
