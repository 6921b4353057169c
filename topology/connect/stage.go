package connect

import "github.com/millstream-io/millstream/topology/connect/data"

// Transform is a type of single message transform (SMT), selected by the setting transforms.ALIAS.type.
type Transform struct {
	Name    string   // "MaskField$Value"
	Aliases []string // such as the name of Kafka's class
	Doc     string
	Keys    []Key
	// New gets the validated settings with the prefix transforms.ALIAS removed. The Step is used by one goroutine at a time.
	New func(Config) (Step, []Problem)
}

// Step is a configured SMT. It changes a record and reports whether to keep it. It must replace, not modify, the trees and
// headers that it changes. An error applies to that record only. It may get a record more than once.
type Step func(r *Record) (keep bool, err error)

// Format is a type of converter, selected by the settings key.converter and value.converter.
type Format struct {
	Name    string   // "json"
	Aliases []string // such as the name of Kafka's class
	Doc     string
	Keys    []Key
	// New gets the validated settings with the prefix key.converter or value.converter removed. The Converter is used by one
	// goroutine at a time.
	New func(c Config, isKey bool) (Converter, []Problem)
}

// Converter converts between values and the bytes in a topic. An error applies to that record only, unless it wraps
// serde.ErrUnavailable (retriable) or serde.ErrUnusable (every record would fail).
type Converter interface {
	// Append appends the encoding of v to dst. It is not called for a null Tree, which is null in the topic.
	Append(dst []byte, topic string, v data.Value) ([]byte, error)
	// Decode is not called for null. The Value shares no memory with b.
	Decode(topic string, b []byte) (data.Value, error)
}
