package group

// Kind is the membership protocol of a group. Kafka's tools call it the group's type.
type Kind uint8

// The kinds.
const (
	// KindClassic rebalances with Join and Sync, and one of its members assigns. A group that only has offsets is of this kind.
	KindClassic Kind = iota
	// KindConsumer is assigned by the coordinator, and hands partitions over one by one (KIP-848).
	KindConsumer
	// KindShare is assigned by the coordinator, and its members share partitions (KIP-932).
	KindShare
)

// TypeShare is the protocol type of share groups.
const TypeShare = "share"

// String returns the name that ListGroups uses.
func (k Kind) String() string {
	return [...]string{"classic", "consumer", "share", "unknown"}[min(k, KindShare+1)]
}

// protocolType returns the protocol type of a managed group.
func (k Kind) protocolType() string {
	if k == KindShare {
		return TypeShare
	}
	return TypeConsumer
}
