package sql

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
)

const debeziumSink = "io.debezium.connector.jdbc.JdbcSinkConnector"

// confluentDefaults lists the defaults of Confluent's JDBC sink that differ from this sink's, with the effect of this sink's
// default.
var confluentDefaults = []struct{ key, theirs, ours string }{
	{"auto.create", "false", "makes missing tables"},
	{"auto.evolve", "false", "adds columns to tables"},
	{"delete.enabled", "false", "deletes the row of a tombstone"},
	{"insert.mode", "insert", "overwrites the row that has a record's key"},
	{"pk.mode", "none", "finds rows by the table's or the record's key"},
}

// foreignConnection are the settings of Confluent's and Debezium's connectors that source and sink share.
var foreignConnection = append([]connect.Foreign{{Name: "connection.username", As: "connection.user"}}, connect.Unneeded(
	"dialect.name", "connection.attempts", "connection.backoff.ms", "connection.pool.", "connection.provider", "hibernate.")...)

var foreignSink = slices.Concat(foreignConnection, []connect.Foreign{
	{Name: "primary.key.mode", As: "pk.mode"},
	{Name: "primary.key.fields", As: "pk.fields"},
	{Name: "collection.name.format", As: "table.name.format"},
	{Name: "field.include.list", As: "fields.whitelist"},
	{Name: "schema.evolution", As: "auto.evolve", Values: map[string]string{"none": "false", "basic": "true"}},
	{Name: "quote.sql.identifiers", As: "quote.identifiers", Values: map[string]string{"always": "true", "never": "false"}},
	{Name: "field.exclude.list", Instead: "drop fields with the transform ReplaceField"},
	{Name: "db.timezone", Only: []string{"UTC"}, Instead: "remove this setting: times are written in UTC"},
	{Name: "use.time.zone", Only: []string{"UTC"}, Instead: "remove this setting: times are written in UTC"},
	{Name: "database.time_zone", Only: []string{"UTC"}, Instead: "remove this setting: times are written in UTC"},
	{Name: "timestamp.fields.list", Instead: "make timestamps with the transform TimestampConverter"},
	{Name: "collection.naming.strategy", Instead: "name tables with table.name.format and the transform RegexRouter"},
	{Name: "table.naming.strategy", Instead: "name tables with table.name.format and the transform RegexRouter"},
	{Name: "column.naming.strategy", Instead: "rename fields with the transform ReplaceField"},
}, connect.Unneeded("batch.size", "max.retries", "retry.backoff.ms", "table.types", "flush.max.retries", "flush.retry.delay.ms",
	"use.reduction.buffer", "trim.sensitive.log", "openlineage."))

var foreignSource = slices.Concat(foreignConnection, []connect.Foreign{
	{Name: "numeric.mapping", Only: []string{"none"}, Instead: "change types with the transform Cast"},
	{Name: "timestamp.initial", Instead: "set where it begins with millstream connect offsets"},
	{Name: "table.blacklist", Instead: "write table.include.list and table.exclude.list"},
	{Name: "schema.pattern", Instead: "name tables as SCHEMA.NAME"},
	{Name: "query.suffix", Instead: "put it into query"},
}, connect.Unneeded("validate.non.null", "query.retry.attempts", "quote.sql.identifiers", "table.types"))

// adaptSink gives unset settings the defaults of another product: Confluent's on request, and Debezium's under its class name.
func adaptSink(c connect.Config) {
	debezium := strings.TrimSpace(c["connector.class"]) == debeziumSink
	if debezium {
		for key, v := range map[string]string{"auto.create": c["auto.evolve"], "quote.identifiers": "false", "truncate.enabled": "false"} {
			if c[key] == "" {
				c[key] = v
			}
		}
	}
	if !debezium && !strings.EqualFold(strings.TrimSpace(c["defaults"]), "confluent") {
		return
	}
	keyed := c["pk.fields"] != "" || c["insert.mode"] != "" && !strings.EqualFold(c["insert.mode"], "insert")
	for _, d := range confluentDefaults {
		if c[d.key] == "" && (d.key != "pk.mode" || !keyed) {
			c[d.key] = d.theirs
		}
	}
}

// warnOfDefaults warns under Confluent's class name, where users expect Confluent's defaults.
func warnOfDefaults(given connect.Config) (problems []connect.Problem) {
	class := strings.TrimSpace(given["connector.class"])
	if !strings.Contains(class, "JdbcSink") || class == debeziumSink || given["defaults"] != "" {
		return nil
	}
	for _, d := range confluentDefaults {
		other := slices.ContainsFunc(foreignSink, func(f connect.Foreign) bool { return f.As == d.key && given[f.Name] != "" })
		if given[d.key] == "" && !other {
			problems = append(problems, connect.Problemf(d.key, "is not set, so this sink %s; Confluent's default is %s: set it, or "+
				"defaults=confluent for all of theirs", d.ours, d.theirs)...)
		}
	}
	return problems
}
