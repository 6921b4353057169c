package plan

import (
	"encoding/json"
	"strings"
)

// TopicList is a comma-separated list of topic names, and an array in JSON. Unlike a slice, it keeps its struct comparable.
type TopicList string

func topicList(names []string) TopicList { return TopicList(strings.Join(names, ",")) }

// Names returns the names, in their order.
func (l TopicList) Names() []string {
	return strings.FieldsFunc(string(l), func(r rune) bool { return r == ',' })
}

// MarshalJSON implements json.Marshaler.
func (l TopicList) MarshalJSON() ([]byte, error) { return json.Marshal(l.Names()) }

// UnmarshalJSON implements json.Unmarshaler.
func (l *TopicList) UnmarshalJSON(text []byte) error {
	var names []string
	err := json.Unmarshal(text, &names)
	*l = topicList(names)
	return err
}
