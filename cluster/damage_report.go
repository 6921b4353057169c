package cluster

import "github.com/millstream-io/millstream/cluster/broker"

// What is told of damage; see package broker.
type (
	DamageReport      = broker.DamageReport
	LostClass         = broker.LostClass
	ReadOnlyPartition = broker.ReadOnlyPartition
	DamagedRange      = broker.DamagedRange
)

// Damage says what is known to be damaged: what was found at start, and what readers have met since. It does
// not look for more and does not block. It is safe for concurrent use; before the member is ready it may not
// tell everything.
func (m *Member) Damage() DamageReport { return m.status.Damage() }
