package connector

import (
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/plain"
	"github.com/millstream-io/millstream/partition/placement"
)

// DesiredState is what a connector is to do. The zero Wish is that nothing runs.
type DesiredState struct {
	Generation uint64 // stands for its settings
	Tasks      int
	Fenced     bool // a new life shuts the old ones out, so these may outlast their lease for a while
	Spec       any  // comparable; lives get it
}

// Attempt is one life of a task.
type Attempt struct {
	Spec     any
	Task     int
	Epoch    uint64
	Producer placement.TaskProducer
	Peers    []placement.TaskProducer // of the other tasks
	Retired  []placement.TaskProducer // of tasks that the connector had before
}

// Outcome is how a life has ended. After the zero Outcome the next one begins at once.
type Outcome struct {
	Err      string // what has ended it; it is tried again
	Fatal    bool   // … only after a Restart
	Finished bool   // there is nothing left to do
	Advanced bool   // it has done some of its work
}

// TaskStatus is how a task is doing that is placed here.
type TaskStatus struct {
	Begun      bool // it has had a life here
	Restarting bool
	Failed     bool // for LastError
	Finished   bool

	FailingSince time.Time // since then no life has got anywhere
	Retries      int64
	LastError    string
	LastErrorAt  time.Time
}

// Changed says that the table or the wishes may be others. It has no answer.
type Changed struct{}

// Close has all tasks given up; answered by Done when they are.
type Close struct{}

// Restart has tasks that live here begin anew; answered by Done.
type Restart struct {
	Connector string
	Tasks     []int
}

// ForgetTopics empties the list of topics that a connector has used here; answered by Done.
type ForgetTopics struct{ Connector string }

// Done answers what has nothing to tell.
type Done struct{}

// Report asks how connectors are doing here; answered by Reported.
type Report struct {
	Connectors []string
	Topics     bool // with those that they have used
}

// Reported is what Ports.Report has said.
type Reported struct{ JSON []byte }

// Codecs says how messages travel between members. Each number stands for one type for ever.
func Codecs(now func() time.Time) []actors.Codec {
	return []actors.Codec{
		plain.Message[Restart](50, now), plain.Message[ForgetTopics](51, now), plain.Message[Done](52, now),
		plain.Large(plain.Message[Report](53, now)), plain.Large(plain.Message[Reported](54, now)),
	}
}
