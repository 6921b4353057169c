package topology

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/plan"
)

// Mailbox is the place of an actor type in a topology that is being built. It serves package actor, which applications use instead.
type Mailbox struct {
	b       *Builder
	plan    *plan.Mailbox
	node    *node
	spec    MailboxSpec
	sendsTo map[string]bool // by type, whether replies come back

	needsMethods bool
}

// MailboxSpec describes an actor type to NewMailbox.
type MailboxSpec struct {
	Type        string
	StateFormat string      // see serde.Format
	Partitions  int         // 0: see plan.Partitions
	OnError     ErrorPolicy // nil: the builder's
	EmitsAny    bool        // it may write topics that are not declared

	// Open makes the running form for one task.
	Open func(plan.Runtime, *plan.Graph, *plan.Mailbox) (plan.Instance, error)
}

// NewMailbox adds an actor type, and turns ExactlyOnce on.
func NewMailbox(b *Builder, spec MailboxSpec) *Mailbox {
	must(b != nil, "an actor type is defined without a builder")
	source := b.add(kindSource, nodeOptions{name: spec.Type + ".mailbox", onError: spec.OnError}, 0)
	source.Topic, source.Internal, source.Mailbox = mailbox.Topic(b.app, spec.Type), true, true
	n := b.add(plan.KindActor, nodeOptions{name: spec.Type, onError: spec.OnError}, 0)
	n.Timing.Defers = true
	b.connect(source, n)
	m := &Mailbox{b: b, node: n, spec: spec, sendsTo: map[string]bool{}, plan: &plan.Mailbox{
		Type: spec.Type, Source: source.Node, Node: n.Node, Sends: map[string]*plan.Node{}, Emits: map[string]*plan.Node{},
	}}
	store := func(name string) *plan.Store {
		return b.own(n, Store[string, []byte]{decl[string, []byte]{name: name, inner: true}}, 0).Store
	}
	m.plan.State, m.plan.System = store(mailbox.StateStore(spec.Type)), store(mailbox.SystemStore(spec.Type))
	m.plan.State.KeyFormat, m.plan.State.ValueFormat = serde.Format(serde.String), spec.StateFormat
	m.plan.Replies = m.addInternalSink("replies", mailbox.RepliesTopic(b.app, spec.Type))
	if spec.EmitsAny {
		m.plan.EmitsAny = m.addSink("emit", "")
		m.plan.EmitsAny.Dynamic = true
	}
	m.connect(m)
	if b.built {
		return m // add has noted it
	}
	if first := b.sources[source.Topic]; first != nil {
		b.fault(n.at, "the mailbox of actor type %q is already read by %s", spec.Type, first.Node)
	}
	self := m.plan.Sends[spec.Type]
	b.exactlyOnce, b.sources[source.Topic], b.mailboxes = true, source, append(b.mailboxes, m)
	b.internal = append(b.internal, &repartition{sink: b.nodes[self.ID], source: source, Repartition: &plan.Repartition{
		Topic: source.Topic, Sink: self, Source: source.Node, Partitions: spec.Partitions,
	}})
	m.Report(plan.CheckTopicName(source.Topic))
	return m
}

// App is the id of the application.
func (m *Mailbox) App() string { return m.b.app }

// Report makes Build fail with err, unless that is nil.
func (m *Mailbox) Report(err error) {
	if err != nil {
		m.b.fault(cmp.Or(m.b.place, caller()), "actor type %q: %w", m.spec.Type, err)
	}
}

// SendsTo declares messages to another type, and with asks also its replies. It reports false after Build.
func (m *Mailbox) SendsTo(actorType string, asks bool) bool {
	m.sendsTo[actorType] = m.sendsTo[actorType] || asks
	return !m.b.built
}

// NeedMethods makes Build fail without a call of AddMethod.
//
// Unstable: it serves package actor.
func (m *Mailbox) NeedMethods() { m.needsMethods = true }

// AddMethod declares a method; "" stands for the messages without one. It reports false after Build.
//
// Unstable: it serves package actor.
func (m *Mailbox) AddMethod(name string) bool {
	m.Report(mailbox.CheckMethod(name))
	switch at, isDeclared := slices.BinarySearch(m.plan.Methods, name); {
	case m.b.built:
		return false
	case isDeclared:
		m.Report(fmt.Errorf("the method %q is defined twice", name))
	default:
		m.plan.Methods = slices.Insert(m.plan.Methods, at, name)
	}
	return true
}

// Emits declares that the handler writes a topic.
func (m *Mailbox) Emits(topic string) {
	if m.Report(plan.CheckTopicName(topic)); m.plan.Emits[topic] == nil && !m.b.built {
		m.plan.Emits[topic] = m.addSink("emit."+topic, topic)
	}
}

// FromMailbox returns what the handler emits to t as a stream. The records go through a repartition topic instead of t.
func FromMailbox[K, V any](m *Mailbox, t Topic[K, V]) Stream[K, V] {
	b := m.b
	r := b.repartition(nodeOptions{name: "output." + m.spec.Type + "." + t.Name})
	if m.plan.Emits[t.Name] != nil {
		b.faults = append(b.faults, refused(r.sink.at, "actor type %q has the output %s twice", m.spec.Type, t.Name).
			WithHint("take its stream once, and write that to the topic with To"))
	} else if !b.built {
		b.connect(m.node, r.sink)
		m.plan.Emits[t.Name] = r.sink.Node
	}
	r.source.Timing.Retimes = t.eventTime != nil
	t.Name, t.Key, t.Value = r.Topic, resolve(b, r.sink, "key", t.Key), resolve(b, r.sink, "value", t.Value)
	return Stream[K, V]{read(b, r.source, t)}
}

// ToMailbox sends each record of a stream to the actor whose id is its key. Records without a key are skipped and counted.
func ToMailbox[V any](s Stream[string, V], m *Mailbox, value serde.Serde[V]) {
	toMailbox(s, m, value, inputMethod{isInHeader: true})
}

// ToMethod is ToMailbox for one method. "" stands for no method. The records' headers have no say.
//
// Unstable: it serves package actor.
func ToMethod[V any](s Stream[string, V], m *Mailbox, value serde.Serde[V], method string) {
	toMailbox(s, m, value, inputMethod{name: method})
}

// inputMethod is the method of the records of a stream.
type inputMethod struct {
	name       string
	isInHeader bool
}

func toMailbox[V any](s Stream[string, V], m *Mailbox, value serde.Serde[V], method inputMethod) {
	must(s.stream != nil, "an actor type is fed by a Stream that no source made")
	n := s.b.add(kindSink, nodeOptions{onError: m.spec.OnError}, 0)
	n.Topic, n.Internal, n.Mailbox = m.plan.Source.Topic, true, true
	if s.b != m.b {
		m.b.fault(n.at, "actor type %q is fed by a stream of another builder", m.spec.Type)
	}
	s.attach(n, func(in *instance) flow[string, V] {
		w := &mailboxWriter[V]{in: in, node: n.Node, method: method, info: serde.Info{Topic: mailbox.SerdeTopic(n.Topic, method.name)}}
		w.value = newEncoder(value)
		w.hasMethods = len(m.plan.Methods) > 0
		if n.retimed {
			w.shift = in.newShift()
		}
		return w.write
	})
}

type mailboxWriter[V any] struct {
	in      *instance
	node    *plan.Node
	method  inputMethod
	info    serde.Info
	value   encoder[V]
	encoder mailbox.Encoder
	shift   *shift // nil: records keep their times on the way here

	hasMethods bool // otherwise the header of a method is one like any other, and may be meant for another reader
}

func (w *mailboxWriter[V]) write(r *Record[string, V]) error {
	if r.NullKey {
		return w.in.skip(w.node, whyNullKey)
	}
	out, err := w.encode(r)
	if err != nil {
		return w.in.rt.Refuse(StageEncode, w.node, err)
	}
	if w.shift != nil {
		w.in.wrote(w.shift, r.Time)
	}
	return w.in.rt.Send(w.node, w.node.Topic, out)
}

func (w *mailboxWriter[V]) encode(r *Record[string, V]) (*record.Record, error) {
	payload, err := w.value.encode(w.info, r.Value, r.NullValue)
	if err != nil {
		return nil, err
	}
	if err := mailbox.CheckID(r.Key); err != nil {
		return nil, err
	}
	if err := mailbox.CheckSize("a message", mailbox.Size(payload, r.Headers)); err != nil {
		return nil, err
	}
	method, headers := "", r.Headers
	if w.hasMethods {
		method, headers = mailbox.CutMethod(r.Headers)
	}
	if !w.method.isInHeader {
		method = w.method.name
	}
	return w.encoder.Encode(&mailbox.Message{
		Kind: mailbox.Input, ID: r.Key, Payload: payload, TimeMs: r.Time.UnixMilli(), Headers: headers, Method: method,
		Source: mailbox.Position{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset},
	}), nil
}

// addSink adds a sink after the handler, at the place of the type's definition.
func (m *Mailbox) addSink(name, topic string) *plan.Node {
	n := m.b.add(kindSink, nodeOptions{name: m.spec.Type + "." + name, onError: m.spec.OnError}, 0)
	n.at, n.File, n.Line, n.Topic = m.node.at, m.node.File, m.node.Line, topic
	m.b.connect(m.node, n)
	return n.Node
}

// addInternalSink adds a sink without an error policy: skipping its record would leave half of a message's effects.
func (m *Mailbox) addInternalSink(name, topic string) *plan.Node {
	n := m.addSink(name, topic)
	n.Internal, n.OnError = true, nil
	return n
}

// connect lets m send to another type.
func (m *Mailbox) connect(to *Mailbox) {
	if name := to.spec.Type; m.plan.Sends[name] == nil {
		m.plan.Sends[name] = m.addInternalSink("send."+name, to.plan.Source.Topic)
		m.plan.Sends[name].Mailbox = true
	}
}

// settleMailboxes connects the actor types, which may be defined in any order.
func (b *Builder) settleMailboxes() {
	for _, m := range b.mailboxes {
		if m.needsMethods && len(m.plan.Methods) == 0 {
			b.fault(m.node.at, "actor type %q has no method; add one with actor.Handle", m.spec.Type)
		}
		for _, name := range slices.Sorted(maps.Keys(m.sendsTo)) {
			at := slices.IndexFunc(b.mailboxes, func(to *Mailbox) bool { return to.spec.Type == name })
			if at < 0 {
				b.fault(m.node.at, "actor type %q sends to %q, which the topology does not define", m.spec.Type, name)
				continue
			}
			if m.connect(b.mailboxes[at]); m.sendsTo[name] {
				b.mailboxes[at].connect(m)
			}
		}
	}
}

// addMailboxes hands the sub-topologies of the actor types to their operators.
func (b *Builder) addMailboxes(g *plan.Graph) {
	for _, m := range b.mailboxes {
		sub := g.Subs[m.node.Sub]
		sub.Sources = []*plan.Node{m.plan.Source}
		sub.Open = func(rt plan.Runtime) (plan.Instance, error) { return m.spec.Open(rt, g, m.plan) }
		g.Mailboxes = append(g.Mailboxes, m.plan)
	}
}
