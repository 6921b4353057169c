package worker

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/transform"
)

// The settings that all connectors have.
const (
	keyName           = "name"
	keyClass          = "connector.class"
	keyTasks          = "tasks.max"
	keyTopics         = "topics"
	keyPattern        = "topics.regex"
	keyKeyConverter   = "key.converter"
	keyValueConverter = "value.converter"
	keyRegistry       = "schema.registry.url" // after the prefix of a converter
	keyTolerance      = "errors.tolerance"
	keyDeadLetters    = "errors.deadletterqueue.topic.name"
	keyCreation       = "topic.creation.default."
	keyPartitions     = keyCreation + "partitions"
	keyReplicas       = keyCreation + "replication.factor"
	keyCreationGroups = "topic.creation.groups"
	keyCreate         = "topic.creation.enable"
)

// commonKeys returns the settings that p has in addition to its own.
func commonKeys(p *connect.Plugin) []connect.Key {
	converter := func(own string) string {
		switch {
		case own != "":
			return own
		case p.IsSink():
			return "auto"
		}
		return "json"
	}
	keys := []connect.Key{
		{Name: keyName, Doc: "the name of the connector"},
		{Name: keyClass, Required: true, Doc: "the name of its plugin"},
		{Name: keyTasks, Type: connect.Int, Default: "1", Min: 1, Max: placement.MaxPartitions, Doc: "the maximum number of tasks"},
		{Name: keyKeyConverter, Default: converter(p.KeyConverter), Doc: "the converter for keys in topics"},
		{Name: keyValueConverter, Default: converter(p.ValueConverter), Doc: "the converter for values in topics"},
		{Name: "transforms", Type: connect.List, Doc: "the aliases of the transforms, in their order"},
		{Name: transform.OptionalKey, Type: connect.List,
			Doc: "fields that transforms name, or patterns of hidden columns, that records may lack; the status warns of any other"},
		{Name: transform.UnmaskedKey, Type: connect.List,
			Doc: "fields whose numbers are no personal data; the status warns of any other number that fits a pattern of MaskPattern"},
		{Name: transform.RekeyedKey, Default: "warn", Choices: []string{"warn", "accept"},
			Doc: "whether the status warns if a transform changes the key, the identifying fields or the topic of a row that a copy may keep"},
		{Name: "predicates", Type: connect.List, Doc: "the aliases of the predicates that transforms name"},
		{Name: keyTolerance, Default: "all", Choices: []string{"all", "none"}, Doc: "a bad record is a dead letter (all), or fatal (none)"},
		{Name: keyDeadLetters, Doc: "where dead letters go, instead of connect-NAME-dead-letter"},
		{Name: keyCreate, Type: connect.Bool, Default: "true", Doc: "make the topics that it writes where they are missing"},
		{Name: keyPartitions, Type: connect.Int, Min: -1, Max: placement.MaxPartitions,
			Doc: "partitions of the topics that it makes; -1: the default"},
		{Name: keyReplicas, Type: connect.Int, Min: -1, Max: 1<<15 - 1, Doc: "replicas of the topics that it makes; -1: the default"},
		{Name: keyCreation, Prefix: true, Doc: "further settings of the topics that it makes, such as cleanup.policy"},
		{Name: keyCreationGroups, Type: connect.List, Doc: "groups of topics with settings of their own, below topic.creation.GROUP."},
	}
	if p.IsSink() {
		keys = slices.Insert(keys, 3,
			connect.Key{Name: keyTopics, Type: connect.List, Doc: "the topics that it reads"},
			connect.Key{Name: keyPattern, Doc: "instead of topics: a regular expression for the whole name of those that it reads"})
		keys = append(keys, filteredKey)
	}
	return slices.DeleteFunc(keys, func(k connect.Key) bool { return findKey(p.Keys, k.Name) != nil })
}

// findKey returns the description of a setting, or nil.
func findKey(keys []connect.Key, name string) *connect.Key {
	var found *connect.Key
	for i, k := range keys {
		if k.Name == name && !k.Prefix {
			return &keys[i]
		}
		if k.Prefix && len(name) > len(k.Name) && strings.HasPrefix(name, k.Name) {
			found = &keys[i]
		}
	}
	return found
}

// isIgnoredKey reports whether a setting is common in Kafka Connect's files, and has no effect here.
func isIgnoredKey(key string) bool {
	for _, converter := range []string{keyKeyConverter, keyValueConverter} {
		if rest, ok := strings.CutPrefix(key, converter+"."); ok {
			return rest == "schemas.enable" || rest == "enhanced.avro.schema.support" || rest == "connect.meta.data" || rest == "plugin.version" ||
				hasAnyPrefix(rest, "schema.registry.", "basic.auth.", "apicurio.registry.", "bearer.auth.", "schemas.cache.")
		}
	}
	if isClientOverride(key) {
		return true
	}
	return hasAnyPrefix(key, "errors.log.", "errors.retry.", "header.converter.") || slices.Contains([]string{
		"header.converter", "config.action.reload", "tasks.max.enforce", "connector.plugin.version", "exactly.once.support",
		"errors.deadletterqueue.topic.replication.factor", "errors.deadletterqueue.context.headers.enable",
		"offset.flush.interval.ms", "offset.flush.timeout.ms", "offsets.storage.topic", "transaction.boundary.interval.ms",
	}, key)
}

func hasAnyPrefix(s string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(s, p) })
}

// maxNameBytes leaves room for the prefixes and suffixes of the connector's topic names.
const maxNameBytes = 200

// nameProblem returns why a connector name is invalid, or "".
func nameProblem(name string) string {
	const hint = "use 1 to 200 of a-z, A-Z, 0-9, '.', '_' and '-'"
	switch {
	case name == "":
		return "is needed: " + hint
	case name == rootLogger:
		return "is taken by the logger of all connectors: choose another"
	case len(name) > maxNameBytes || config.CheckName(name) != nil:
		return "becomes a part of the names of topics: " + hint
	}
	return ""
}
