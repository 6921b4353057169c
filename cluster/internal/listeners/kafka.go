package listeners

import (
	"context"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/kafka"
	"github.com/millstream-io/millstream/cluster/internal/probe"
)

// Named is an additional listener for Kafka clients; see cluster.NamedListener.
type Named struct{ Name, Address, Advertised string }

// OpenKafka opens the default listener and the named ones without serving them: the node first registers their addresses.
func (s *Set) OpenKafka(advertised string, named []Named) (err error) {
	door := s.c.Protection.Listener("kafka").Door
	if s.Kafka, err = open(door, advertised); err != nil {
		return err
	}
	for _, n := range named {
		door.Name, door.Given, door.Address = "Kafka "+n.Name, nil, n.Address
		l, err := open(door, n.Advertised)
		if err != nil {
			return err
		}
		l.name = n.Name
		s.named = append(s.named, l)
	}
	return nil
}

// Named returns the Kafka listener with a name, or nil.
func (s *Set) Named(name string) *Listener {
	if i := slices.IndexFunc(s.named, func(l *Listener) bool { return l.name == name }); i >= 0 {
		return s.named[i]
	}
	return nil
}

// NamedAddresses is "name=host:port,…", as the metadata stores it.
func (s *Set) NamedAddresses() string {
	var pairs []string
	for _, l := range s.named {
		pairs = append(pairs, l.name+"="+l.advertised)
	}
	slices.Sort(pairs)
	return strings.Join(pairs, ",")
}

// ServeKafka serves the open Kafka listeners. local is this node's broker, because Kafka's clients route their own requests. o has the
// node's services and the gateway's logger; its addresses, limits and security are set here.
func (s *Set) ServeKafka(local broker.Port, o kafka.Options) {
	if s.Kafka == nil {
		return
	}
	budget := s.c.Memory
	o.Now, o.DrainTimeout = s.c.Now, DrainTimeout
	o.Requests, o.Responses = budget.Requests, budget.Responses
	o.MaxConnections = budget.Plan.Connections(kafka.MemoryPerConnection, kafka.DefaultMaxConnections)
	if o.Observer == nil {
		o.Observer = s.c.Metrics.Kafka()
	}
	for _, l := range append([]*Listener{s.Kafka}, s.named...) {
		o := o
		o.Advertised, o.Listener = l.advertised, l.name
		o.Security = s.c.Probes.AddListener(probe.Kafka, l.name, l.socket, s.c.Protection.ForListener("kafka"))
		s.serve(l, "kafka", func(ctx context.Context) error { return kafka.Serve(ctx, l.socket, s.c.Protection.Guard(local), o) })
	}
}
