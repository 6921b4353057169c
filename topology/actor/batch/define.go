package batch

import (
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
)

// Define adds an actor type to a topology. Build reports the faults of c.
func Define(b *topology.Builder, c Config) *topology.Mailbox {
	c = c.withDefaults()
	m := topology.NewMailbox(b, topology.MailboxSpec{
		Type: c.Type, StateFormat: c.StateFormat, Partitions: c.Partitions, OnError: c.OnError, EmitsAny: c.EmitsAny,
		Open: func(rt plan.Runtime, g *plan.Graph, m *plan.Mailbox) (plan.Instance, error) {
			return newOperator(c, rt, g, m)
		},
	})
	m.Report(c.validate())
	if c.NeedsMethods {
		m.NeedMethods()
	}
	for _, name := range c.Methods {
		m.AddMethod(name)
	}
	for _, to := range c.SendsTo {
		m.SendsTo(to, false)
	}
	for _, to := range c.Asks {
		m.SendsTo(to, true)
	}
	for _, topic := range c.Emits {
		m.Emits(topic)
	}
	return m
}

// Feed sends each record of a stream to the actor whose id is its key. Its method is that in the header mailbox.MethodHeader.
func Feed[V any](m *topology.Mailbox, s topology.Stream[string, V], value serde.Serde[V]) {
	topology.ToMailbox(s, m, value)
}

// FeedMethod is Feed for one method, whatever the header says. "" leaves the choice to the header.
func FeedMethod[V any](m *topology.Mailbox, s topology.Stream[string, V], value serde.Serde[V], method string) {
	if method == "" {
		Feed(m, s, value)
		return
	}
	topology.ToMethod(s, m, value, method)
}
