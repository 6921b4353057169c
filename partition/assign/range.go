package assign

import "github.com/millstream-io/millstream/proto/record"

// Range gives the subscribers of each topic consecutive partitions, in the order of their ids. So topics with the same subscribers
// and the same partition count are co-partitioned. It ignores what members own. Lists are ascending.
func Range(members []Member, topics map[string]Shape) map[string][]Partition {
	s := newSharing(members, topics)
	for _, t := range s.topics {
		each, extra := t.shape.Partitions/len(t.readers), t.shape.Partitions%len(t.readers)
		start := func(i int) int { return i*each + min(i, extra) }
		for i, r := range t.readers {
			for n := start(i); n < start(i+1); n++ {
				r.give(t, record.Partition(n))
			}
		}
	}
	return s.result()
}
