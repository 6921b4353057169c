package connect

import "github.com/millstream-io/millstream/topology/connect/data"

// Transform is a kind of step that changes single records, named in the settings as transforms.ALIAS.type.
type Transform struct {
	Name    string   // "MaskField$Value"
	Aliases []string // such as Kafka's name of the class
	Doc     string
	Keys    []Key
	// New gets the settled settings below transforms.ALIAS. The Step is used by one goroutine at a time.
	New func(Config) (Step, []Problem)
}

// Step changes a record, and says whether it goes on. It replaces the trees and headers that it changes. An error is the record's.
type Step func(r *Record) (keep bool, err error)

// Format is a kind of converter, named in the settings as key.converter and value.converter.
type Format struct {
	Name    string   // "json"
	Aliases []string // such as Kafka's name of the class
	Doc     string
	Keys    []Key
	// New gets the settled settings below key.converter or value.converter. The Converter is used by one goroutine at a time.
	New func(c Config, isKey bool) (Converter, []Problem)
}

// Converter stands between values and the bytes of a topic. An error is the record's, unless serde.ErrUnavailable (it may pass) or
// serde.ErrUnusable (no record will do) is in its chain.
type Converter interface {
	// Append adds the bytes of v to dst. It is not asked for a null Tree, which is null in the topic.
	Append(dst []byte, topic string, v data.Value) ([]byte, error)
	// Decode is not asked for null. The Value does not share b.
	Decode(topic string, b []byte) (data.Value, error)
}
