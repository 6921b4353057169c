package placement

import "slices"

// NodesEver counts the present and the removed nodes. No partition was created with more replicas.
func (t *Table) NodesEver() int { return len(t.Members) + len(t.Removed) }

// EarlierCounts returns Topic.GrownFrom, with the growth that release 0.3.0 did not record as far as replica ids prove it. Partitions
// that are created together get consecutive ids. So on one node, the ids 4, 5, 9 mean that the topic once had two partitions.
func EarlierCounts(recorded []int32, partitions []Partition, nodesEver int) []int32 {
	counts := recorded
	for n := 1; n < len(partitions) && nodesEver > 0; n++ {
		before, _ := partitions[n-1].originalIDs()
		_, after := partitions[n].originalIDs()
		if before == 0 || after < before+2*uint64(nodesEver) {
			continue
		}
		if at, found := slices.BinarySearch(counts, int32(n)); !found {
			counts = slices.Insert(slices.Clip(counts), at, int32(n))
		}
	}
	return counts
}

// originalIDs returns the lowest and the highest id of the replicas that p still has from its creation, or zeros.
func (p Partition) originalIDs() (low, high uint64) {
	for _, r := range p.Replicas {
		if id := uint64(r.ID); !r.Joins && r.RecoveredIn == 0 {
			if high = max(high, id); low == 0 || id < low {
				low = id
			}
		}
	}
	return low, high
}
