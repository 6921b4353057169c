package connector

import (
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/plain"
	"github.com/millstream-io/millstream/partition/placement"
)

// DesiredState says which tasks a connector should run. The zero value means none.
type DesiredState struct {
	Generation uint64 // identifies the connector's settings
	Tasks      int
	Fenced     bool // a new attempt fences older ones, so an attempt may outlast its lease for a while
	Spec       any  // comparable; passed on in Attempt.Spec
}

// Attempt is one run of a task, from its placement with a new epoch until it returns.
type Attempt struct {
	Spec     any
	Task     int
	Epoch    uint64
	Producer placement.TaskProducer
	Peers    []placement.TaskProducer // of the other tasks
	Retired  []placement.TaskProducer // of tasks that the connector had before
}

// Outcome is how an attempt has ended. After the zero Outcome the next attempt starts at once.
type Outcome struct {
	Err      string // the error that ended it; the task is retried with backoff
	Fatal    bool   // the task is retried only after a Restart
	Finished bool   // there is nothing left to do
	Advanced bool   // it made progress, which resets the backoff
}

// TaskStatus is the status of a task that is placed on this node.
type TaskStatus struct {
	Begun      bool // an attempt has started on this node
	Restarting bool
	Failed     bool // LastError was fatal
	Finished   bool

	FailingSince time.Time // no attempt has made progress since then
	Retries      int64
	LastError    string
	LastErrorAt  time.Time
}

// Changed reports that the table or the desired states may have changed. It has no response.
type Changed struct{}

// Close stops and releases all tasks. The response is Done, once that is complete.
type Close struct{}

// Restart restarts those of the tasks that run on this node. The response is Done.
type Restart struct {
	Connector string
	Tasks     []int
}

// ForgetTopics empties a connector's list of active topics on this node (KIP-558). The response is Done.
type ForgetTopics struct{ Connector string }

// Done is a response without content.
type Done struct{}

// Report requests the status of connectors on this node. The response is Reported.
type Report struct {
	Connectors []string
	Topics     bool // include their active topics

	// Release 0.3.0 ignores the following fields.
	Tables bool `json:",omitempty"` // include the state of their captured tables
	Flush  bool `json:",omitempty"` // request a flush of those first
	Mirror bool `json:",omitempty"` // include the progress of mirrors
}

// Reported carries the result of Ports.Report.
type Reported struct{ JSON []byte }

// Codecs returns the encodings of the messages between nodes. A codec number never changes its type.
func Codecs(now func() time.Time) []actors.Codec {
	return []actors.Codec{
		plain.Message[Restart](50, now), plain.Message[ForgetTopics](51, now), plain.Message[Done](52, now),
		plain.Large(plain.Message[Report](53, now)), plain.Large(plain.Message[Reported](54, now)),
	}
}
