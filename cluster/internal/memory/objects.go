package memory

import "math"

// What clients create takes memory for as long as it exists, so it cannot wait for room in a pool. These limits keep each kind within
// what the node can hold. They are not reserved: few nodes come near even one of them.

// capacity is the memory that limits objects. Nothing is refused only because GOMEMLIMIT is lower than the container or the machine.
func (p Plan) capacity() int64 { return max(p.Limit, p.Capacity, MinLimit) }

// Replicas is how many replicas clients may create on a node. An idle one takes about 20 KB, or 35 KB if it has peers.
func (p Plan) Replicas(inCluster bool) int {
	if inCluster {
		return p.count(36 << 10)
	}
	return p.count(20 << 10)
}

// StateDatabases is how many state databases may be in memory at a time. Each takes about 1 MiB, however small the share State is.
// It refuses nothing, so it follows the limit and not the capacity.
func (p Plan) StateDatabases() int { return Plan{Limit: p.Limit}.count(mib) }

// StateCompactions is how many state databases may build tables at a time. With large values, each takes tens of MiB meanwhile.
func (p Plan) StateCompactions() int { return max(int(p.Limit/(192*mib)), 2) }

// Subjects is how many subjects the index of one stream may count. Each takes about 220 bytes.
func (p Plan) Subjects() int { return p.count(256) }

// count is how many objects there may be if each needs bytesEach of the capacity.
func (p Plan) count(bytesEach int64) int {
	return int(min((p.capacity()-baseBytes)/bytesEach, math.MaxInt32))
}

// GroupMembers bounds the metadata and assignments of the members of all groups, in bytes: at most most.
func (p Plan) GroupMembers(most int64) int64 { return min(p.capacity()/6, most) }

// CompactionKeys bounds the keys of all passes of log compaction, in bytes: at most most.
func (p Plan) CompactionKeys(most int64) int64 { return min(p.Limit/16, most) }

// Traces bounds the record traces of all applications, in bytes: at most most.
func (p Plan) Traces(most int) int { return int(min(p.Limit/24, int64(most))) }

// TaskRoom bounds the estimated memory of the tasks that clients define, in bytes. Of a limit of 384 MiB it leaves 150 MiB for other
// uses, and 42 MiB for garbage.
func (p Plan) TaskRoom() int64 { return int64(p.count(mib)) * mib * 3 / 5 }

// Schemas bounds the texts in the schema registry, in bytes.
func (p Plan) Schemas() int64 { return p.capacity() / 6 }

// TransactionalIDs is how many transactional ids there may be. At about 400 bytes each, they take less than a sixth of the limit.
func (p Plan) TransactionalIDs() int { return p.count(2560) }
