package config

// Source says where a value comes from; numbers as in Kafka's DescribeConfigs.
type Source int8

// The sources.
const (
	SourceTopic         Source = 1 // set on the topic
	SourceDynamicBroker Source = 2 // set for this member while it runs
	SourceCluster       Source = 3 // a cluster-wide default, set while the cluster runs
	SourceBroker        Source = 4 // set in the member's configuration
	SourceDefault       Source = 5 // this build's default
	SourceLogger        Source = 6 // the level of a node's logger
	SourceGroup         Source = 8 // set on the group
)

// Name is the source as Millstream's own APIs name it.
func (s Source) Name() string {
	switch s {
	case SourceTopic:
		return "topic"
	case SourceGroup:
		return "group"
	case SourceCluster:
		return "cluster"
	}
	return "default"
}

// ValueType is the type of a key's value; numbers as in Kafka's DescribeConfigs.
type ValueType int8

// The value types.
const (
	TypeBool     ValueType = 1
	TypeString   ValueType = 2
	TypeInt      ValueType = 3
	TypeLong     ValueType = 5
	TypeDouble   ValueType = 6
	TypeList     ValueType = 7
	TypeClass    ValueType = 8
	TypePassword ValueType = 9
)

// Entry is one key of a resource as DescribeConfigs tells it.
type Entry struct {
	Key      string
	Value    string
	Default  string
	Source   Source
	Type     ValueType
	ReadOnly bool
	Doc      string
	Note     string // why a value that was set on the topic has no effect, or less than it says; else empty

	Inherited string `json:",omitempty"` // the cluster-wide default, which takes the place of Default; empty for none
}
