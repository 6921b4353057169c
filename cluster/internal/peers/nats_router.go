package peers

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/proto/record"
)

// The actor that receives messages from the NATS routers of other nodes. A node without a NATS listener has none.
const (
	routerKind = "router"
	routerName = "nats"
)

// routerTimeout is how long a router waits for the acknowledgement of a forwarded message.
const routerTimeout = 10 * time.Second

// PostToRouter implements router.Options.Post.
func (p *Peers) PostToRouter(to record.MemberID, parts [][]byte, done func(error)) {
	p.c.System.On(to, routerKind, routerName, actors.AnyEpoch).
		Ask(p.c.Now().Add(routerTimeout), routerMessage{p.self, parts}, func(_ any, err error) { done(err) })
}

func (p *Peers) startRouterReceiver() error {
	if p.router == nil {
		return nil
	}
	p.c.System.Register(actors.Kind{
		Name: routerKind, Restart: supervise.Task(), New: func(actors.Identity) actors.Actor { return routerReceiver{p.router} },
	})
	if _, err := p.c.System.Activate(routerKind, routerName, 1); err != nil {
		return fmt.Errorf("start receiving NATS messages from other nodes: %w", err)
	}
	return nil
}

// routerMessage is a message from one node's router to another's. It arrives in one part.
type routerMessage struct {
	from  record.MemberID
	parts [][]byte
}

func routerCodec(number uint32) actors.Codec {
	return actors.Codec{
		Number: number, Type: routerMessage{}, Bulk: true,
		Encode: func(m any) ([]byte, error) {
			l := m.(routerMessage)
			head := binary.BigEndian.AppendUint64(make([]byte, actors.LetterRoom, actors.LetterRoom+8), uint64(l.from))
			return slices.Concat(append([][]byte{head}, l.parts...)...), nil
		},
		Decode: func(b []byte) (any, error) {
			if len(b) < 8 {
				return nil, errors.New("it names no sender")
			}
			return routerMessage{record.MemberID(binary.BigEndian.Uint64(b)), [][]byte{b[8:]}}, nil
		},
	}
}

// routerReceiver passes forwarded messages to the router.
type routerReceiver struct{ router *router.Router }

// Receive implements actors.Actor.
func (d routerReceiver) Receive(c actors.Context, m any) {
	switch m := m.(type) {
	case actors.Started, actors.Stopping:
	case routerMessage:
		c.Reply(d.router.Receive(m.from, m.parts[0]))
	default:
		c.Unknown(m)
	}
}
