package main

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Events is the large topic. A key is "KIND/USER".
var Events = eventsIn("replicator-events")

// Service is a consumer that wants some kinds of events in its own topic.
type Service struct {
	Topic topology.Topic[string, []byte]
	Kinds []string
}

// Services are the services that the replicator feeds.
var Services = []Service{
	{eventsIn("replicator-chat"), []string{"chat"}},
	{eventsIn("replicator-billing"), []string{"purchase", "subscription"}},
	{eventsIn("replicator-safety"), []string{"chat", "report"}},
}

func eventsIn(name string) topology.Topic[string, []byte] {
	return topology.NewTopic(name, serde.String, serde.Bytes)
}

// Wants reports whether an event is for the service.
func (s Service) Wants(key string, _ []byte) bool {
	kind, _, _ := strings.Cut(key, "/")
	return slices.Contains(s.Kinds, kind)
}

// Replicator is the topology.
func Replicator() (*topology.Topology, error) {
	b := topology.NewBuilder("replicator")
	events := topology.From(b, Events)
	for _, s := range Services {
		events.Filter(s.Wants).To(s.Topic)
	}
	return b.Build()
}
