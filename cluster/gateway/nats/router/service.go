package router

import (
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/nats"
)

// Service sees what the clients of this member publish: after the subscribers, and before them where the client has a login.
// JetStream is one.
type Service interface {
	// Open begins the session of a connection that has said CONNECT.
	Open(c Client) Session
	// Close ends all work and tells who waits. It is called when no more is read, and connections are still written to.
	Close()
}

// Session is a service's side of one connection. Its methods are called by the connection's reader, one at a time. They may
// block to slow that client down, until Client.Gone.
type Session interface {
	// Publish offers a message, whose subject is not checked and whose bytes are valid during the call. False says that it is none
	// of the service's business: if nobody listens either, a request is answered with "no responders". The
	// service clears m.Reply where no subscriber is to answer beside it.
	Publish(m *nats.Message) (taken bool)
	// Flush says that all was offered that has arrived, or that a PING is about to be answered.
	Flush()
	// Close says that nothing more is offered. What is under way goes on.
	Close()
}

// Client is one connection, as a service sees it. It is safe for concurrent use.
type Client interface {
	Who() caller.Who
	// Send is Sender.Send. Where the connection has a login, the messages are for it alone.
	Send(out []Outgoing) (unheard []int)
	// Gone is closed when the connection ends or the door closes.
	Gone() <-chan struct{}
}

// Outgoing is a message for those who listen to To. They see the message's own subject, or To where it has none.
type Outgoing struct {
	To    []byte
	Among *Circle // nil: everybody, on all members
	nats.Message
}

// Sender is how a service speaks. It is safe for concurrent use, and no call blocks. Those who listen may be clients of
// other members.
type Sender interface {
	// Send copies messages to those who listen, in order, to one of each queue group, and wakes each writer once. It returns
	// the indexes of the messages that nobody listens to.
	Send(out []Outgoing) (unheard []int)
	// Listening reports whether somebody listens to a subject; here, whether a client of this member does.
	Listening(subject string) (anywhere, here bool)
	// Subscribed is Listening for those who have named the subject itself, without wildcards; with a queue, in that group.
	Subscribed(subject, queue string) (anywhere, here bool)
	// Watch calls changed whenever these two, or Listener, may say something else of the subject, until stop. changed must not block.
	Watch(subject string, changed func()) (stop func())
	// Crowded reports whether much waits already for a connection that listens to the subject. If so, it calls room once,
	// when that has been written or the connection is gone. room must not block.
	Crowded(subject string, room func()) bool
	// Listener finds a connection of a circle that listens to a subject; with a queue, in that group.
	Listener(subject, queue string, among *Circle) (who caller.Who, found bool)
	// CrowdedAmong is Crowded for the connections of a circle.
	CrowdedAmong(subject string, among *Circle, room func()) bool
	// Announce gives a note to the services of the other members, as far as they can be reached.
	Announce(note []byte)
	// Hear names who gets the notes of other members; nil is heard when a member comes that may have announced in vain.
	// heard must not block.
	Hear(heard func(note []byte))
}
