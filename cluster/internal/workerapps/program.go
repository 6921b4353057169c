package workerapps

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor/batch"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// The bytes of states and messages in a batch, and in all batches of a task.
const (
	bytesPerBatch = 1 << 20
	bytesPerTask  = 8 << 20
)

// batchesPerTask lets a task prepare one batch while a worker has another. More large ones would only wait, and a task must store
// every message that is unfinished at a commit.
func batchesPerTask(t actorType) int { return min(max(2048/t.MaxBatch, 2), 64) }

// program is the topology of a set of actor types. It is immutable.
type program struct {
	app             *application
	topology        *topology.Topology
	inputs, outputs []string // declared, sorted
	internal        []string // mailboxes, replies and changelogs, sorted
}

func compile(a *application, types []actorType) (*program, error) {
	p, b := &program{app: a}, topology.NewBuilder(a.name, topology.ExactlyOnce())
	var names []string
	for _, t := range types {
		names = append(names, t.Name)
	}
	inputs := map[string]topology.Stream[string, []byte]{}
	for i, t := range types {
		b.Place(t.Name, i+1)
		h := &handler{p, t}
		actors := batch.Define(b, batch.Config{
			Type: t.Name, StateFormat: t.StateFormat, Partitions: t.Partitions, Methods: t.Methods, Handle: h.handle, OnError: h.onError,
			Asks: names, Emits: t.Outputs, EmitsAny: true, ExpireAfter: time.Duration(t.ExpireAfterMs) * time.Millisecond,
			InFlight: batchesPerTask(t), BatchMessages: t.MaxBatch, BatchBytes: min(bytesPerTask/batchesPerTask(t), bytesPerBatch),
			Attempts: t.Attempts, Timeout: batch.NoTimeout,
			// Only an actor stops, because a stopped application could be neither queried nor described.
			Block: true, Round: a.round, Serves: h.serves, Watch: h.watchBlocked, FailCalls: t.FailCalls, CallFailed: h.callFailed,
		})
		for _, topic := range t.Inputs {
			if _, read := inputs[topic]; !read {
				inputs[topic] = topology.From(b, topology.NewTopic(topic, serde.String, serde.Bytes))
			}
			batch.FeedMethod(actors, h.messagesOf(inputs[topic], topic), serde.Bytes, t.InputOptions[topic].Method)
		}
		p.inputs, p.outputs = append(p.inputs, t.Inputs...), append(p.outputs, t.Outputs...)
		p.internal = append(p.internal, mailbox.Topic(a.name, t.Name), mailbox.RepliesTopic(a.name, t.Name))
	}
	var err error
	if p.topology, err = b.Build(); err != nil {
		return nil, invalid("application %q: %v", a.name, err)
	}
	for _, s := range p.topology.Graph().Stores {
		p.internal = append(p.internal, s.Changelog)
	}
	p.inputs, p.outputs, p.internal = sortedSet(p.inputs), sortedSet(p.outputs), sortedSet(p.internal)
	return p, nil
}

func (p *program) declaredTopics() []string { return sortedSet(slices.Concat(p.inputs, p.outputs)) }
