package config

import (
	"slices"
	"strings"
)

// The topic keys of schema id validation, spelled as in Confluent Server.
const (
	KeyKeyValidation   = "confluent.key.schema.validation"
	KeyValueValidation = "confluent.value.schema.validation"
	KeyKeyStrategy     = "confluent.key.subject.name.strategy"
	KeyValueStrategy   = "confluent.value.subject.name.strategy"
)

// SubjectStrategy says under which subject the schema of a key or a value must be registered. It is the name of a Java class.
type SubjectStrategy string

// The subject name strategies. The record name is the full name of an Avro type or a Protobuf message, or a JSON Schema's title.
const (
	TopicNameStrategy       SubjectStrategy = strategyPackage + "TopicNameStrategy"       // TOPIC-key and TOPIC-value
	RecordNameStrategy      SubjectStrategy = strategyPackage + "RecordNameStrategy"      // the record name
	TopicRecordNameStrategy SubjectStrategy = strategyPackage + "TopicRecordNameStrategy" // TOPIC-, then the record name
)

const strategyPackage = "io.confluent.kafka.serializers.subject."

// Validation is the configuration of a topic that validates schema ids. A strategy is empty for the part of a record that is not
// validated. It is immutable.
type Validation struct{ Key, Value SubjectStrategy }

var strategies = []string{string(TopicNameStrategy), string(RecordNameStrategy), string(TopicRecordNameStrategy)}

var validationKeys = []*key{
	{
		name: KeyKeyValidation, kind: TypeBool, preset: "false", oneOf: booleans,
		doc: "Whether a key that is not null must begin with the id of a schema that is registered under its subject.",
	},
	{
		name: KeyValueValidation, kind: TypeBool, preset: "false", oneOf: booleans,
		doc: "Whether a value that is not null must begin with the id of a schema that is registered under its subject.",
	},
	{
		name: KeyKeyStrategy, kind: TypeString, preset: string(TopicNameStrategy), oneOf: strategies,
		doc: "How " + KeyKeyValidation + " finds the subject: by the topic's name, the record's name, or both.",
	},
	{
		name: KeyValueStrategy, kind: TypeString, preset: string(TopicNameStrategy), oneOf: strategies,
		doc: "How " + KeyValueValidation + " finds the subject: by the topic's name, the record's name, or both.",
	},
}

// validationOf returns nil unless the settings turn on the validation of keys or values.
func validationOf(settings map[string]string) *Validation {
	strategy := func(enable, named string) SubjectStrategy {
		switch {
		case settings[enable] != "true":
			return ""
		case slices.Contains(strategies, settings[named]):
			return SubjectStrategy(settings[named])
		}
		return TopicNameStrategy
	}
	v := Validation{Key: strategy(KeyKeyValidation, KeyKeyStrategy), Value: strategy(KeyValueValidation, KeyValueStrategy)}
	if v == (Validation{}) {
		return nil
	}
	return &v
}

// NamesValidation reports whether settings have a key of schema id validation, whatever its value.
func NamesValidation(settings map[string]string) bool {
	return slices.ContainsFunc(validationKeys, func(k *key) bool {
		_, set := settings[k.name]
		return set
	})
}

// isIdleStrategy reports whether a key is the strategy of a part that the topic does not validate.
func (t *Topic) isIdleStrategy(name string) bool {
	return name == KeyKeyStrategy && t.Overrides[KeyKeyValidation] != "true" ||
		name == KeyValueStrategy && t.Overrides[KeyValueValidation] != "true"
}

// String is the name of the class, without its package.
func (s SubjectStrategy) String() string { return strings.TrimPrefix(string(s), strategyPackage) }
