package broker

import (
	"fmt"

	"github.com/millstream-io/millstream/proto/record"
)

// DamageReport is the damage that a node knows of. Its JSON keys are stable.
type DamageReport struct {
	Lost     []LostClass         `json:"lost"`      // retention classes that accept no writes
	ReadOnly []ReadOnlyPartition `json:"read_only"` // partitions that accept no writes
	Ranges   []DamagedRange      `json:"ranges"`    // damage found by reads
	Unlisted int                 `json:"unlisted"`  // number of ranges not listed
}

// LostClass is a retention class that has lost durable write groups. From and To are the numbers of those groups, or both 0 if
// unknown.
type LostClass struct {
	Class  string `json:"class"`
	From   uint64 `json:"from_group"`
	To     uint64 `json:"to_group"`
	Reason string `json:"reason"`
}

// ReadOnlyPartition is a partition that serves reads but accepts no writes.
type ReadOnlyPartition struct {
	Topic     string           `json:"topic"`
	Partition record.Partition `json:"partition"`
	Err       string           `json:"error"`
}

// DamagedRange is a range of entries of one partition that fail verification. Its JSON keys are stable.
type DamagedRange struct {
	Topic     string           `json:"topic"`
	Partition record.Partition `json:"partition"`

	// From and To are the first and the last unreadable offset, or -1 if the adjacent entries do not give it: at the start or the
	// end of the log, or if the damaged data is not an entry. To is less than From if the damaged entries held no records.
	From record.Offset `json:"from"`
	To   record.Offset `json:"to"`

	// First and Last are the indexes of the damaged entries. Both are 0 if the damage is in a metadata row of the replica.
	First uint64 `json:"first_index"`
	Last  uint64 `json:"last_index"`

	Class string `json:"class,omitempty"`
	Err   string `json:"error"`

	Replica record.ReplicaID `json:"-"` // the replica that owns the log
}

// String describes the range: "lines/0 offsets 10 to 19".
func (d DamagedRange) String() string {
	name := fmt.Sprintf("%s/%d", d.Topic, d.Partition)
	switch {
	case d.First == 0:
		return name + ": a row that it needs to start"
	case d.From < 0 && d.To < 0:
		return fmt.Sprintf("%s entries %d to %d", name, d.First, d.Last)
	case d.From < 0:
		return fmt.Sprintf("%s offsets up to %d", name, d.To)
	case d.To < 0:
		return fmt.Sprintf("%s from offset %d on", name, d.From)
	case d.To < d.From:
		return fmt.Sprintf("%s entries %d to %d, which hold no records, at offset %d", name, d.First, d.Last, d.From)
	case d.To == d.From:
		return fmt.Sprintf("%s offset %d", name, d.From)
	}
	return fmt.Sprintf("%s offsets %d to %d", name, d.From, d.To)
}

// Damage implements Port.
func (b *Broker) Damage(Who) DamageReport { return b.c.Damage() }
