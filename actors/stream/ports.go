package stream

import (
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/partition/stream/index"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// KindName is the name of the kind. Whoever activates it chooses the names of its identities.
const KindName = "stream"

// Request is asked, with the same deadline. Body is one of the requests of partition/stream, by value, and the answer is what
// that names, by value, or an error. Requests of one goroutine keep their order. After fault.NotLeader from the runtime the
// stream may just have gone to sleep: activate it and ask again, unless it was a Publish.
type Request struct {
	Body     any
	Deadline time.Time
	Ticket   uint64 // names a Take for GiveUp: unique among those of this member; 0: none
}

// GiveUp is told, and ends the wait of the Take with that ticket. The Take is answered all the same.
type GiveUp struct{ Ticket uint64 }

// Missing is told when the log does not have records that an answer has named. They leave the stream and its queues.
type Missing = stream.Missing

// Reconfigured is told when Ports.Settings may have changed.
type Reconfigured struct{}

// Over tells a stream that its term is over: it ends, and the runtime refuses whoever waits for it.
type Over struct{}

// Ports is what one life of a stream works with. Its functions must not block, but for Cache. Those with done are called in
// Receive, and done runs exactly once, on any goroutine.
type Ports struct {
	Name  string // for errors: "orders/0"
	Topic record.TopicID

	// Settings is read for each request, so it is cheap.
	Settings func() stream.Settings
	// View has all that was acknowledged before the call. Any goroutine calls it.
	View func() stream.View
	// Fetch reads committed batches as stream.Fetched describes them, and waits until the deadline for the first. The deadline
	// alone is no error. After cancel, which any goroutine may call, done still runs. The batches are only read, and never given back.
	Fetch func(f stream.Fetch, deadline time.Time, done func(batches [][]byte, err error)) (cancel func())
	// Append appends with acks=all, in the order of the calls, if the leader's term is still the activation's epoch. It owns
	// the frame. base is that of stream.Appended. fault.NotLeader and fault.FencedLeaderEpoch end the life.
	Append func(frame []byte, expectEnd *record.Offset, deadline time.Time, done func(base record.Offset, err error))
	// Trim deletes the records before an offset.
	Trim func(to record.Offset, deadline time.Time, done func(error))

	// Load fences all older lives of the stream, and reads its rows behind that. After an error it is called again;
	// fault.FencedLeaderEpoch says that a newer life has begun.
	Load func(deadline time.Time, done func([]state.StateRow, error))
	// Save stores rows. Its errors are those of stream.Saved.
	Save func(s stream.Save, deadline time.Time, done func(error))
	// Bury reads the records and writes their dead letters. After an error it is called again.
	Bury func(b stream.Bury, deadline time.Time, done func(error))

	// Cache opens the state database of the index, with wipe an empty one in its place, on the pool, and may block. The life closes
	// it, maybe after the next life has begun. Nil keeps all in memory.
	Cache func(wipe bool) (index.Cache, error)
	// Count is told what has happened, in Receive. However a life ends, its Queues add up to 0. May be nil.
	Count func(stream.Counts)
}

// Kind makes the kind; ports is asked once a life for what the named stream works with. Zero Ports say that its partition is
// not led here any more: the activation ends. submit runs a job on one of the workers that streams have for themselves, so that
// they and the replicas do not wait for each other; it returns at once, with an error where the job will never run.
func Kind(ports func(actors.Identity) Ports, submit func(job func()) error, restart supervise.Policy) actors.Kind {
	return actors.Kind{
		Name:    KindName,
		Restart: restart,
		New:     func(id actors.Identity) actors.Actor { return newShell(ports(id), submit).stepper },
	}
}
