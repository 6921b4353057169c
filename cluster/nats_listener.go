package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/cluster/gateway/nats"
	"github.com/millstream-io/millstream/cluster/gateway/nats/actorapi"
	"github.com/millstream-io/millstream/cluster/gateway/nats/jetstream"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/cluster/internal/probe"
	"github.com/millstream-io/millstream/proto/record"
)

// The actor that receives messages from the NATS routers of other nodes. A node without a NATS listener has none.
const (
	routerKind = "router"
	routerName = "nats"
)

// routerTimeout is how long a router waits for the acknowledgement of a forwarded message.
const routerTimeout = 10 * time.Second

// NATSAddr is the "host:port" of the NATS listener, or empty if there is none.
func (m *Member) NATSAddr() string { return m.nats.address() }

// openRouter creates the router of core NATS subjects. It precedes the link, so that it learns of every node.
func (m *Member) openRouter() error {
	if m.config.NATS == "" && m.config.NATSListener == nil {
		return nil
	}
	subscriptions := m.memory.Plan.Subscriptions(router.DefaultMemberBytes)
	m.router = router.New(router.Options{
		MemberBytes: subscriptions, ConnectionBytes: min(router.DefaultConnectionBytes, subscriptions/4*3),
		OutboxBytes: m.memory.Plan.Outbox(router.DefaultOutboxBytes),
		Observer:    m.metrics.Router(),
		Post: func(to record.MemberID, parts [][]byte, done func(error)) {
			m.system.On(to, routerKind, routerName, actors.AnyEpoch).
				Ask(m.config.Now().Add(routerTimeout), routerMessage{m.id.member, parts}, func(_ any, err error) { done(err) })
		},
	})
	if !m.config.linked() {
		return nil
	}
	m.system.Register(actors.Kind{
		Name: routerKind, Restart: supervise.Task(), New: func(actors.Identity) actors.Actor { return routerReceiver{m.router} },
	})
	if _, err := m.system.Activate(routerKind, routerName, 1); err != nil {
		return fmt.Errorf("start receiving NATS messages from other nodes: %w", err)
	}
	return nil
}

// openNATS serves the NATS protocol, if configured. It opens after the other listeners, so that an optional NATS listener does
// not take their address.
func (m *Member) openNATS() error {
	l, err := m.config.door("nats").Open()
	if err != nil && m.config.NATSOptional {
		m.config.Logger.Warn("nats listener stays closed", "err", err)
		return nil
	}
	if l == nil {
		return err
	}
	m.nats = newDoor(l)
	// A quarter of the open files is left to the log.
	o := nats.Options{
		Logger: m.config.Logger, Name: fmt.Sprintf("millstream-%d", m.id.member), Router: m.router, APILevel: jetstream.APILevel,
		Requests: m.memory.Requests, Responses: m.memory.Responses,
		DrainTimeout: closeTimeout, Observer: m.metrics.NATS(), Security: m.protection.forListener("nats"),
		MaxConnections: m.memory.Plan.Connections(nats.MemoryPerConnection, min(nats.DefaultMaxConnections, openFiles()/4*3)),
	}
	port := m.protection.guard(m.port())
	streams := jetstream.Options{Logger: m.config.Logger, Now: m.config.Now, Unstored: m.metrics.Unstored, Quotas: o.Security.Quotas}
	streams.Requests, streams.Responses, streams.Ahead = o.Requests, o.Responses, m.clocks.ahead
	if o.Security.Authenticator != nil {
		o.Rules, streams.Unguarded = port, m.port()
	}
	o.Service = func(s router.Sender) router.Service {
		return actorapi.New(jetstream.New(port, s, streams), actorapi.Options{
			Actors: m.calls, ACLs: port, Quotas: streams.Quotas, Logger: m.config.Logger,
		})
	}
	if m.config.linked() {
		o.Cluster, o.Advertised = m.id.cluster, reachable(m.nats.listens, m.linkAddress)
	}
	if m.config.AdvertisedNATS != "" {
		o.Advertised = m.config.AdvertisedNATS
	}
	o.Security = m.probes.AddListener(probe.NATS, "", l, o.Security)
	m.serve(m.nats, "nats", func(ctx context.Context) error {
		nats.Serve(ctx, l, o)
		return nil
	})
	return nil
}

// reachable is the address under which clients of other nodes find a listener, derived from this node's link address. It is empty
// if that address would lead them to their own machine.
func reachable(door, link string) string {
	host, port, _ := net.SplitHostPort(door) // an invalid address has no host
	member, _, _ := net.SplitHostPort(link)
	switch ip := net.ParseIP(host); {
	case ip == nil || member == "":
		return ""
	case ip.IsUnspecified():
		return net.JoinHostPort(member, port)
	case ip.IsLoopback() && member != "localhost" && !net.ParseIP(member).IsLoopback():
		return ""
	}
	return door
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
