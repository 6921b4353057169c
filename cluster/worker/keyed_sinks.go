package worker

import (
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/topology/connect"
)

// keyedSinks says under which settings a sink keeps the rows of a topic by key. One that is not listed may always do so: what a program,
// a URL or another cluster does with the records is unknown.
var keyedSinks = map[string]func(c connect.Config, topic string) bool{
	"file-sink": neverKeyed, "s3-sink": neverKeyed, "influxdb-sink": neverKeyed, "graphite-sink": neverKeyed,

	"sql-sink": func(c connect.Config, _ string) bool {
		return c["insert.mode"] != "insert" && c["pk.mode"] != "none" && c["pk.mode"] != "kafka"
	},
	"iceberg-sink": func(c connect.Config, _ string) bool {
		return c["mode"] != "append" && c["iceberg.tables.route-field"] == ""
	},
	"mongodb-sink": func(c connect.Config, _ string) bool { return c["document.id"] != "offset" },
	"redis-sink":   func(c connect.Config, _ string) bool { return c["redis.type"] != "stream" },
	"opensearch-sink": func(c connect.Config, topic string) bool {
		return !c.Bool("key.ignore") && !slices.Contains(c.List("topic.key.ignore"), topic) && c["write.method"] != "create"
	},
}

func neverKeyed(connect.Config, string) bool { return false }

var filteredKey = connect.Key{
	Name: runner.FilteredKey, Default: "warn", Choices: []string{"warn", "accept"},
	Doc: "whether the status warns if a transform drops the update or deletion of a row that the target may keep by key",
}

// warnsUnless implements runner.Attempt.WarnsOfFiltered and WarnsOfRekeyed, for the setting that accepts the warning.
func (s *setup) warnsUnless(key string) func(topic string) bool {
	isKeyed, isKnown := keyedSinks[s.plugin.Name]
	return func(topic string) bool { return s.config[key] != "accept" && (!isKnown || isKeyed(s.config, topic)) }
}

// upserts implements runner.Attempt.Upserts. What any other sink does with a plain record is unknown.
func (s *setup) upserts(hasKey bool) bool {
	switch s.plugin.Name {
	case "sql-sink", "mongodb-sink", "redis-sink", "iceberg-sink": // the value may have the row's key
		return true
	case "opensearch-sink":
		return hasKey
	}
	return false
}

// valueField matches a placeholder of redis.key, and has its path in the row.
var valueField = regexp.MustCompile(`\$\{value\.(?:after\.|before\.)?([^}]+)`)

// idFields returns the fields of values by which the settings identify a sink's rows.
func (s *setup) idFields() (names []string) {
	switch c := s.config; s.plugin.Name {
	case "iceberg-sink":
		for key := range c {
			if strings.HasPrefix(key, "iceberg.") && strings.HasSuffix(key, "id-columns") {
				names = append(names, c.List(key)...)
			}
		}
	case "sql-sink":
		if c["pk.mode"] != "record_key" {
			return c.List("pk.fields")
		}
	case "mongodb-sink":
		if c["document.id"] != "key" {
			return []string{"_id"}
		}
	case "redis-sink":
		for _, match := range valueField.FindAllStringSubmatch(c["redis.key"], -1) {
			names = append(names, match[1])
		}
	}
	return names
}
