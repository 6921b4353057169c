package broker

import "github.com/millstream-io/millstream/partition/segment"

// Removals tells a reader that keeps copies of records whether the log has lost any that no later record stands in for.
type Removals struct {
	Known       bool   `json:",omitempty"`
	Erasing     bool   `json:",omitempty"` // an erased record can still be read
	LastErasure uint64 `json:",omitempty"` // it rises with each erasure
	Tombstones  uint64 `json:",omitempty"` // it rises before compaction removes further tombstones
	Cleaned     uint64 `json:",omitempty"` // what Tombstones may rise to without removing the tombstone of a row that can still be read
}

func removalsOf(v *segment.View) Removals {
	if v == nil {
		return Removals{}
	}
	erasing := v.Erasures > 0 || v.Remote != nil && len(v.Remote.Erasures) > 0
	return Removals{Known: true, Erasing: erasing, LastErasure: v.LastErasure, Tombstones: v.Tombstones, Cleaned: v.Cleaned}
}
