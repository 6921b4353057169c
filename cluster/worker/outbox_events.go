package worker

// An outbox's events and unwrapped rows both come from a capture, and look alike, so the settings tell them apart. A record is an event if
// EventRouter gets every envelope, or if it has left its topic and nothing else can have moved it. In doubt it is a row, which may cause a
// needless warning.

import (
	"slices"
	"strings"
	"sync"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/transform"
)

var builtInTransforms = sync.OnceValue(transform.BuiltIn)

func routesOutbox(kind string) bool { return strings.HasSuffix(kind, "EventRouter") }

// mayRouteRows reports whether a type of transform other than EventRouter may change a record's topic.
func mayRouteRows(kind string) bool {
	isBuiltIn := slices.ContainsFunc(builtInTransforms(), func(t connect.Transform) bool {
		return t.Name == kind || slices.Contains(t.Aliases, kind)
	})
	return !isBuiltIn || strings.HasSuffix(kind, "Router") && !routesOutbox(kind)
}

func routesOnlyEvents(c connect.Config) bool {
	return hasTransform(c, routesOutbox) && !hasTransform(c, mayRouteRows)
}

// routesAllEnvelopes reports whether the first transform is an EventRouter without a predicate. It passes other records on.
func routesAllEnvelopes(c connect.Config) bool {
	aliases := c.List("transforms")
	return len(aliases) > 0 && routesOutbox(c["transforms."+aliases[0]+".type"]) && c["transforms."+aliases[0]+".predicate"] == ""
}

func (d *defined) capturesEnvelopes() bool {
	return d.Plugin == "postgres-cdc" || d.Plugin == "mysql-cdc"
}

// writesEvents reports whether all that a capture writes to a topic are an outbox's events.
func (d *defined) writesEvents(topic string) bool {
	return d.capturesEnvelopes() && routesAllEnvelopes(d.Config) || routesOnlyEvents(d.Config) && !d.namesTopic(topic)
}

// eventTest returns iceberg.Services.IsEvent. sourceOf returns nil for an unknown connector.
func eventTest(sink connect.Config, sourceOf func(name []byte) *defined) func(source []byte, r *connect.Record) bool {
	routesEvents := routesOnlyEvents(sink)
	var last struct { // records come in runs
		source  *defined
		topic   string
		isEvent bool
	}
	return func(source []byte, r *connect.Record) bool {
		if routesEvents && r.Topic != r.Place.Topic {
			return true
		}
		if d := sourceOf(source); d != last.source || r.Place.Topic != last.topic {
			getsEnvelopes := d != nil && d.capturesEnvelopes() && d.Config["transforms"] == ""
			last.source, last.topic = d, r.Place.Topic
			last.isEvent = getsEnvelopes && routesAllEnvelopes(sink) || d != nil && d.writesEvents(last.topic)
		}
		return last.isEvent
	}
}
