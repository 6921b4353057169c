package worker

import (
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
)

// isClientOverride reports whether a setting is for one of Kafka Connect's own clients (KIP-458). Connectors here have no such clients.
func isClientOverride(key string) bool {
	return hasAnyPrefix(key, "consumer.override.", "producer.override.", "admin.override.")
}

// shapingOverrides lists the client settings that decide which records go where, so that they cannot be ignored.
var shapingOverrides = []connect.Foreign{
	{Name: "bootstrap.servers", Instead: "remove this setting, and reach another cluster with kafka-source or kafka-sink"},
	{Name: "group.id", Instead: "remove this setting, and take over that group's offsets with millstream connect offsets --set"},
	{Name: "auto.offset.reset", Only: []string{"earliest"}, Instead: "choose the start with millstream connect offsets --set"},
	{Name: "isolation.level", Only: []string{"read_committed"}, Instead: "remove this setting: a sink reads committed records"},
	{Name: "partitioner.class", Instead: "remove this setting: records are partitioned by their keys"},
	{Name: "partitioner.ignore.keys", Only: []string{"false"}, Instead: "remove this setting: records are partitioned by their keys"},
}

// foreignOf returns the entry of a setting that belongs to another product, or nil.
func foreignOf(p *connect.Plugin, key string) *connect.Foreign {
	if f := connect.FindForeign(p.Foreign, key); f != nil || !isClientOverride(key) {
		return f
	}
	_, name, _ := strings.Cut(key, ".override.")
	return connect.FindForeign(shapingOverrides, name)
}
