package dispatch

import (
	"encoding/json"
	"errors"
	"maps"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/plain"
	"github.com/millstream-io/millstream/actors/supervise"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/record"
)

// The actor that serves other nodes.
const (
	kindName  = "dispatch"
	actorName = "workers"
)

// A node with workers announces them at each change and at this interval. A node without any sends nothing.
const (
	announceInterval = 500 * time.Millisecond
	announcementLife = 5 * time.Second
)

// announcement is the capacity of a node's workers. Field names are wire format.
type announcement struct {
	Node     record.MemberID
	Capacity map[uint64]int // by generation
}

// peer is the last announcement of another node.
type peer struct {
	capacity map[uint64]int
	at       time.Time
}

func (p peer) fresh() bool { return time.Since(p.at) < announcementLife }

func (d *Dispatcher) activate() error {
	d.o.System.Register(actors.Kind{Name: kindName, Restart: supervise.Task(), New: func(actors.Identity) actors.Actor { return server{d} }})
	_, err := d.o.System.Activate(kindName, actorName, 1)
	return err
}

// announce sends this node's capacity to the others. The caller holds the lock, which keeps announcements in order.
func (d *Dispatcher) announce() {
	a := announcement{Node: d.o.Self, Capacity: map[uint64]int{}}
	for generation, p := range d.pools {
		a.Capacity[generation] = p.capacity()
	}
	for _, node := range d.o.Peers() {
		d.o.System.On(node, kindName, actorName, actors.AnyEpoch).Tell(a)
	}
	d.announced = time.Now()
}

func (d *Dispatcher) takeAnnouncement(a announcement) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if before := d.peers[a.Node]; !before.fresh() || !maps.Equal(before.capacity, a.Capacity) {
		d.wake()
	}
	d.peers[a.Node] = peer{maps.Clone(a.Capacity), time.Now()}
}

// silent reports whether a node has stopped announcing, as a frozen one does.
func (d *Dispatcher) silent(node record.MemberID) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return !d.peers[node].fresh()
}

// avoid keeps requests from a route until its node's next announcement.
func (d *Dispatcher) avoid(to route) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.peers[to.node].capacity, to.generation)
}

// forward is submit for the workers of another node, which enforces the timeout.
func (d *Dispatcher) forward(node record.MemberID, q Request, done func(Response)) {
	deadline := d.o.Now().Add(queueTime + MaxInFlight*q.Timeout)
	d.o.System.On(node, kindName, actorName, actors.AnyEpoch).Ask(deadline, q, func(m any, _ error) {
		r, _ := m.(Response) // after an error, the batch is sent again
		done(r)
	})
}

// server takes the requests and announcements of other nodes.
type server struct{ d *Dispatcher }

type finished struct {
	to       actors.Asker
	response Response
}

// Receive implements actors.Actor.
func (s server) Receive(c actors.Context, m any) {
	switch m := m.(type) {
	case Request:
		to, post := c.Asker(), c.Post()
		s.d.submit(m, func(r Response) { post(finished{to, r}) })
	case finished:
		c.ReplyTo(m.to, m.response)
		m.response.Lease.Release()
	case announcement:
		s.d.takeAnnouncement(m)
	case actors.Started, actors.Stopping:
	default:
		c.Unknown(m)
	}
}

// Codecs returns the codecs of the messages between nodes; now is the node's clock.
func Codecs(now func() time.Time) []actors.Codec {
	return []actors.Codec{plain.Message[announcement](90, now), {
		Number: 91, Type: Request{}, Bulk: true,
		Encode: func(m any) ([]byte, error) { return encode(m, m.(Request).Batch) },
		Decode: func(b []byte) (any, error) {
			q := Request{Batch: &apiv1.WorkBatch{}}
			err := decode(b, &q, q.Batch)
			return q, err
		},
	}, {
		Number: 92, Type: Response{}, Bulk: true,
		Encode: func(m any) ([]byte, error) { return encode(m, m.(Response).Result) },
		Decode: func(b []byte) (any, error) {
			r := Response{Result: &apiv1.WorkResult{}}
			err := decode(b, &r, r.Result)
			if len(r.Result.States) == 0 {
				r.Result = nil
			}
			return r, err
		},
	}}
}

// encode writes the length of the header, the header as JSON, and the body.
func encode(header any, body proto.Message) ([]byte, error) {
	text, err := json.Marshal(header)
	if err != nil {
		return nil, err
	}
	return proto.MarshalOptions{}.MarshalAppend(protowire.AppendBytes(make([]byte, actors.LetterRoom), text), body)
}

func decode(b []byte, header any, body proto.Message) error {
	text, n := protowire.ConsumeBytes(b)
	if n < 0 {
		return protowire.ParseError(n)
	}
	return errors.Join(json.Unmarshal(text, header), proto.Unmarshal(b[n:], body))
}
