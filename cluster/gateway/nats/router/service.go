package router

import (
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/nats"
)

// Service sees what this node's clients publish: after the subscribers, or before them if the client is authenticated. JetStream
// is a Service.
type Service interface {
	// Open begins the session of a connection that has sent CONNECT.
	Open(c Client) Session
	// Close ends all work and notifies waiting clients. It is called after reading has stopped, while connections can still be
	// written to.
	Close()
}

// Session is a service's side of one connection. Its methods are called by the connection's reader, one at a time. They may
// block to slow that client down, until Client.Gone.
type Session interface {
	// Publish offers a message, whose subject is not validated and whose bytes are valid only during the call. It returns false
	// if the service does not handle it; if it has no subscriber either, a request gets "no responders". The service clears
	// m.Reply if no subscriber may reply besides it.
	Publish(m *nats.Message) (taken bool)
	// Flush is called when everything received so far has been offered, or before a PING is answered.
	Flush()
	// Close is called when nothing more will be offered. Work in flight continues.
	Close()
}

// Client is one connection, as a service sees it. It is safe for concurrent use.
type Client interface {
	Who() caller.Who
	// Send is Sender.Send. If the connection is authenticated, only it receives the messages.
	Send(out []Outgoing) (unheard []int)
	// Gone is closed when the connection ends or the listener closes.
	Gone() <-chan struct{}
}

// Outgoing is a message for the subscribers of To. They see the message's own subject, or To if it has none.
type Outgoing struct {
	To       []byte
	Among    *Scope // nil: everybody, on all nodes
	Advisory bool   // the node itself is its author; nothing else reaches the subjects of advisories
	nats.Message
}

// Sender is how a service sends messages. It is safe for concurrent use, and no call blocks. Subscribers may be clients of other
// nodes.
type Sender interface {
	// Send copies messages to their subscribers, in order, to one of each queue group, and wakes each writer once. It returns the
	// indexes of the messages without a subscriber.
	Send(out []Outgoing) (unheard []int)
	// Listening reports whether a subject has a subscriber on any node, and whether it has one on this node.
	Listening(subject string) (anywhere, here bool)
	// Subscribed is like Listening, but counts only subscriptions to the literal subject, and with a queue only those in that
	// group.
	Subscribed(subject, queue string) (anywhere, here bool)
	// Watch calls changed whenever Listening, Subscribed or Listener may give another result for the subject, until stop is
	// called. changed must not block.
	Watch(subject string, changed func()) (stop func())
	// Crowded reports whether a subscriber of the subject already has much pending output (backpressure). If so, it calls room
	// once, when that output has been written or the connection is gone. room must not block.
	Crowded(subject string, room func()) bool
	// Listener finds a connection in a scope that subscribes to a subject; with a queue, in that group.
	Listener(subject, queue string, among *Scope) (who caller.Who, found bool)
	// CrowdedAmong is Crowded for the connections of a scope.
	CrowdedAmong(subject string, among *Scope, room func()) bool
	// Announce sends a notification to the services of the other nodes, best effort.
	Announce(note []byte)
	// Hear sets the function that receives other nodes' notifications. It receives nil when a node connects whose notifications
	// may have been lost. heard must not block.
	Hear(heard func(note []byte))
}
