package listeners

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/nats"
	natsactors "github.com/millstream-io/millstream/cluster/gateway/nats/actorapi"
	"github.com/millstream-io/millstream/cluster/gateway/nats/jetstream"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/cluster/internal/calls"
	"github.com/millstream-io/millstream/cluster/internal/probe"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	natsproto "github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// NewRouter creates the router of core NATS subjects; nil without a NATS listener. post sends to the router of another node.
func (s *Set) NewRouter(post func(to record.MemberID, parts [][]byte, done func(error))) *router.Router {
	if !s.c.Protection.Listener("nats").Opens() && !s.c.Protection.Listener("websocket").Opens() {
		return nil
	}
	plan := s.c.Memory.Plan
	subscriptions := plan.Subscriptions(router.DefaultMemberBytes)
	return router.New(router.Options{
		MemberBytes: subscriptions, ConnectionBytes: min(router.DefaultConnectionBytes, subscriptions/4*3),
		OutboxBytes: plan.Outbox(router.DefaultOutboxBytes), Observer: s.c.Metrics.Router(), Post: post,
	})
}

// Republisher returns the function by which streams send messages to the subscribers of all nodes; nil without a router.
func (*Set) Republisher(r *router.Router) func([]natsproto.Message) {
	if r == nil {
		return nil
	}
	return func(messages []natsproto.Message) {
		out := make([]router.Outgoing, len(messages))
		for i, m := range messages {
			out[i] = router.Outgoing{To: m.Subject, Message: m}
		}
		r.Send(out)
	}
}

// NATSConfig is what the NATS gateway needs of its node.
type NATSConfig struct {
	Self   record.MemberID
	Router *router.Router
	Port   broker.Port // without the authorizer
	Calls  *calls.Service
	Ahead  func(time.Time) time.Duration // see clocks.Tracker.Ahead
	Table  func() *placement.Table
	Events jetstream.Events
	Inner  broker.Inner // for restores

	Cluster, LinkAddress string // empty on a node that no other can join
	Advertised           string // empty: derived from the listener and the link
	Optional             bool   // the node starts although it cannot listen for TCP clients

	Origins []string // of the pages that may open a WebSocket
}

// openNATS opens the listeners for WebSocket and TCP clients that are configured.
func (s *Set) openNATS(optional bool) (err error) {
	if s.NATSWebSocket, err = open(s.c.Protection.Listener("websocket").Door, ""); err != nil {
		return err
	}
	s.NATS, err = open(s.c.Protection.Listener("nats").Door, "")
	if err != nil && optional {
		s.c.Logger.Warn("nats listener stays closed", "err", err)
		return nil
	}
	return err
}

// ServeNATS opens the NATS listeners that are configured, and serves them with one gateway. Call it after the other listeners are open,
// so that an optional NATS listener does not take their address.
func (s *Set) ServeNATS(c NATSConfig) error {
	origins, err := nats.ParseOrigins(c.Origins)
	if err != nil {
		return err
	}
	if err := s.openNATS(c.Optional); err != nil || s.NATS == nil && s.NATSWebSocket == nil {
		c.Events.HearEvents(nil)
		return err
	}
	budget := s.c.Memory
	o := nats.Options{
		Logger: s.c.Logger, Name: fmt.Sprintf("millstream-%d", c.Self), Router: c.Router, APILevel: jetstream.APILevel,
		Requests: budget.Requests, Responses: budget.Responses,
		DrainTimeout: DrainTimeout, Observer: s.c.Metrics.NATS(), Security: s.c.Protection.ForListener("nats"),
		Cluster: c.Cluster, Origins: origins,
		// A quarter of the open files is left to the log.
		MaxConnections: budget.Plan.Connections(nats.MemoryPerConnection, min(nats.DefaultMaxConnections, openFiles()/4*3)),
	}
	port := s.c.Protection.Guard(c.Port)
	streams := jetstream.Options{
		Logger: s.c.Logger, Now: s.c.Now, Unstored: s.c.Metrics.Unstored, Quotas: o.Security.Quotas,
		Requests: budget.Requests, Responses: budget.Responses, Ahead: c.Ahead, Events: c.Events,
		KnowConsumerFeatures: func() error { return meta.KnowConsumerFeatures(c.Table()) },
		KnowPublishing:       func() error { return meta.KnowPublishing(c.Table()) },
		Restores:             c.restores(s.c.Protection.Note),
	}
	if o.Security.Authenticator != nil {
		o.Rules, streams.Unguarded, streams.Allows = port, c.Port, s.c.Protection.Allows
	}
	o.Service = func(sender router.Sender) router.Service {
		actors := natsactors.Options{Actors: c.Calls, ACLs: port, Quotas: streams.Quotas, Logger: s.c.Logger}
		return natsactors.New(jetstream.New(port, sender, streams), actors)
	}
	if l := s.NATSWebSocket; l != nil {
		o.WebSocket, o.Security = l.socket, s.c.Probes.AddListener(probe.NATSWebSocket, "", l.socket, o.Security)
	}
	var tcp net.Listener
	if l := s.NATS; l != nil {
		tcp, o.Security = l.socket, s.c.Probes.AddListener(probe.NATS, "", l.socket, o.Security)
		o.Advertised = cmp.Or(c.Advertised, reachable(l.Listens(), c.LinkAddress))
	}
	s.serve(cmp.Or(s.NATS, s.NATSWebSocket), "nats", func(ctx context.Context) error {
		nats.Serve(ctx, tcp, o)
		return nil
	})
	return nil
}

// reachable is the address under which clients of other nodes find a listener, derived from this node's link address. It is empty
// if that address would lead them to their own machine.
func reachable(listens, link string) string {
	host, port, _ := net.SplitHostPort(listens) // an invalid address has no host
	linkHost, _, _ := net.SplitHostPort(link)
	switch ip := net.ParseIP(host); {
	case ip == nil || linkHost == "":
		return ""
	case ip.IsUnspecified():
		return net.JoinHostPort(linkHost, port)
	case ip.IsLoopback() && linkHost != "localhost" && !net.ParseIP(linkHost).IsLoopback():
		return ""
	}
	return listens
}

// restores lets the gateway write topics as a mirror does. The gateway checks the ACLs.
func (c NATSConfig) restores(note func(audit.Event)) *jetstream.Restores {
	target := runner.MirrorCluster(runner.Attempt{Port: c.Inner, Task: connect.Task{Connector: placement.StreamRestore}})
	return &jetstream.Restores{
		Logs: target.(mirror.Provider).MirrorTarget().Logs, Self: c.Self, Know: func() error { return meta.KnowStreamCopies(c.Table()) },
		Audit: func(who caller.Who, topic string, err error) {
			if p := who.Principal; p != nil {
				e := audit.Event{Kind: audit.Changed, User: p.Name, Door: p.Door, Remote: who.Remote, Operation: "restore stream"}
				if e.Resource, e.Name = "topic", topic; err != nil {
					e.Error = fmt.Sprintf("%.500s", err)
				}
				note(e)
			}
		},
	}
}
