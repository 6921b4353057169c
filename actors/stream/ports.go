package stream

import (
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/partition/stream/index"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// KindName is the name of the kind. The caller of Activate chooses the names of its identities.
const KindName = "stream"

// Request is sent with Ask, with the same deadline. Body is a request of partition/stream, by value; the response is the type
// documented there, by value, or an error. Requests from one goroutine keep their order. fault.NotLeader from the runtime may
// mean that the stream has just passivated: activate it and retry, unless the request was a Publish.
type Request struct {
	Body     any
	Deadline time.Time
	Ticket   uint64 // identifies a Take for GiveUp; unique on this node; 0: none
}

// GiveUp ends the wait of the Take with that ticket. The Take still gets a response.
type GiveUp struct{ Ticket uint64 }

// Missing reports that the log lacks records that a response has named. They are removed from the stream and its queues.
type Missing = stream.Missing

// Reconfigured signals that Ports.Settings may have changed.
type Reconfigured struct{}

// Over signals that the leader's term has ended. The stream responds to its publishes and stops; the runtime fails other requests.
type Over struct{}

// Ports holds the dependencies of one incarnation of a stream. Its functions must not block, except Cache. Those with done are
// called in Receive, and done runs exactly once, on any goroutine.
type Ports struct {
	Name  string // for errors: "orders/0"
	Topic record.TopicID

	// Ahead is how far this node's clock is ahead of the median clock when it reads now. It is called in a Step, and may be nil.
	Ahead func(now time.Time) time.Duration

	// Settings is called for each request, so it must be cheap.
	Settings func() stream.Settings
	// View includes everything acknowledged before the call. It may be called on any goroutine.
	View func() stream.View
	// Fetch reads committed batches as stream.Fetched describes, and waits until the deadline for the first. Reaching the
	// deadline is not an error. done still runs after cancel, which any goroutine may call. The batches are read-only and are
	// never released.
	Fetch func(f stream.Fetch, deadline time.Time, done func(batches [][]byte, err error)) (cancel func())
	// Append appends with acks=all, in the order of the calls, if the leader's term is still the activation's epoch. It owns the
	// frame. base is that of stream.Appended. fault.NotLeader and fault.FencedLeaderEpoch end the incarnation.
	Append func(frame []byte, expectEnd *record.Offset, deadline time.Time, done func(base record.Offset, err error))
	// Skip carries out stream.Effects.Skip, with the errors of Append.
	Skip func(to record.Offset, deadline time.Time, done func(error))
	// Keep carries out stream.Effects.Keep, with the errors of Append.
	Keep func(frame []byte, expectEnd *record.Offset, deadline time.Time, done func(error))
	// ReadOrigin reads the origin of a mirror or a source. It sets all fields of the response but Token.
	ReadOrigin func(r stream.ReadOrigin, deadline time.Time, done func(stream.OriginRead))
	// Charge counts bytes towards the quotas of a source's owner, in Receive.
	Charge func(stream.Charge)
	// Trim deletes the records before an offset.
	Trim func(to record.Offset, deadline time.Time, done func(error))

	// Load fences all older incarnations of the stream, then reads its rows. It is retried after an error;
	// fault.FencedLeaderEpoch means that a newer incarnation has started.
	Load func(deadline time.Time, done func([]state.StateRow, error))
	// Save stores rows. Its errors are those of stream.Saved.
	Save func(s stream.Save, deadline time.Time, done func(error))
	// Bury reads the records and writes them to the dead-letter topic. It is retried after an error.
	Bury func(b stream.Bury, deadline time.Time, done func(error))

	// Cache opens the index's state database; with wipe, it replaces it with an empty one. It runs on the pool and may block. The
	// incarnation closes the database, possibly after the next one has started. Nil keeps the index in memory.
	Cache func(wipe bool) (index.Cache, error)
	// Missed receives the new count of a queue's missed records, in Receive. May be nil.
	Missed func(stream.MissedBy)
	// Count receives metrics, in Receive. However an incarnation ends, its Queues deltas sum to 0. May be nil.
	Count func(stream.Counts)
	// Dropped is told of lost records, in Receive. May be nil.
	Dropped func(stream.Drop)
	// Events receives what has happened to queues, in Receive. May be nil.
	Events func([]stream.Event)
	// BadSchedule is told of schedules that will not fire, in Receive. May be nil.
	BadSchedule func(stream.BadSchedule)
	// CopyWarning is told why a mirror or a source has stopped or missed records, in Receive. May be nil.
	CopyWarning func(string)
	// Republish sends messages to the subscribers of their subjects, in Receive. May be nil.
	Republish func([]nats.Message)
}

// Kind returns the actor kind. ports is called once per incarnation; zero Ports mean that this node no longer leads the
// partition, and the activation stops. submit runs a job on the streams' own workers, so that streams and replicas do not wait
// for each other. It returns at once, with an error if the job will never run.
func Kind(ports func(actors.Identity) Ports, submit func(job func()) error, restart supervise.Policy) actors.Kind {
	return actors.Kind{
		Name:    KindName,
		Restart: restart,
		New:     func(id actors.Identity) actors.Actor { return newShell(ports(id), submit).stepper },
	}
}
