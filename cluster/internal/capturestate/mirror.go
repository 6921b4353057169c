package capturestate

import (
	"slices"
	"strings"
)

// Mirror is a connect.Source that copies tables or collections, and reports their state without their columns.
type Mirror interface {
	// Mirrored is called between reads, with the latest flush request, and does not block. It returns what holds once all records that
	// Read has returned are durable. The caller owns the result. Its topics are those before the transforms, and may end in the wildcard *.
	Mirrored(requested uint64) *Checkpoint
}

// Refiller is a Mirror that takes snapshot requests.
type Refiller interface {
	// Refilled is called after Open. It returns the topics, before the transforms, of the tables whose requests Open has taken.
	Refilled() []string
}

// Flushes reports whether a built-in plugin is a Source or a Mirror. It goes by the name, because a node may lack the plugin.
func Flushes(plugin string) bool {
	return plugin == "postgres-cdc" || plugin == "mysql-cdc" || plugin == "mongodb-source" || plugin == "sql-source"
}

// Covers reports whether a topic is one of the table's.
func (t SourceTable) Covers(topic string) bool {
	return slices.ContainsFunc(t.Topics, func(own string) bool {
		prefix, wildcard := strings.CutSuffix(own, "*")
		return own == topic || wildcard && strings.HasPrefix(topic, prefix)
	})
}

// MayWrite is false if a source connector's settings rule a topic out. It needs no plugin.
func MayWrite(plugin string, settings map[string]string, topic string) bool {
	fixed, _, varies := strings.Cut(settings["topic"], "${")
	switch {
	case settings["transforms"] != "", strings.HasPrefix(plugin, "exec"):
		return true
	case fixed == "":
		fixed, _, _ = strings.Cut(settings["topic.prefix"], "${")
	case !varies:
		return topic == fixed
	}
	return strings.HasPrefix(topic, fixed)
}
