package jobreport

import (
	"encoding/json"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/app/trace"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/query"
)

// ControlTag is the tagged field of a Heartbeat that carries a Message as JSON, and in the response a Response. Such a request has no
// member id, and does not reach the group.
const ControlTag = Tag + 1

// GrowthTag is the empty tagged field of a ListOffsets request that asks for placement.Growth. A partition of the response has that as a
// big-endian int64, two int32, and an int64 and an int32 for each growth. A topic has its earlier partition counts as int32.
const GrowthTag = Tag + 2

// The timing and the limits of the control connection.
const (
	// StatusInterval is the longest time between two statuses of an instance.
	StatusInterval = time.Second
	// PollTime is how long a node holds a poll for which it has no command.
	PollTime = 2 * time.Second
	// MaxStatusBytes bounds the JSON of a Status, and MaxReplyBytes that of a Reply.
	MaxStatusBytes = 1 << 20
	MaxReplyBytes  = 12 << 20
)

// ClientID is the Kafka client id of jobs. It has ten characters, so its length is a line feed on the wire: an HTTP server rejects the
// request at once instead of waiting for more.
const ClientID = "millstream"

// Coordinator is the side of a node.
type Coordinator interface {
	// Exchange handles a Message from a sender that may read the group. It neither blocks nor retains the bytes. done is called exactly
	// once, on any goroutine, with the JSON of a Response. disconnected, if not nil, must be called if the connection closes before.
	Exchange(from Sender, group string, message []byte, done func(response []byte)) (disconnected func())
}

// Sender is the connection that a Message has come from.
type Sender struct {
	User string // empty without authentication
	Host string
	May  func(op access.Operation, topic string) bool // by the current ACLs
}

// Message goes from a job instance to its group's coordinator. One with neither a status nor a reply is a poll for commands. Responses
// on a connection keep their order, so every message ends the instance's open poll. Builds may differ: keys are only ever added.
type Message struct {
	Instance record.MemberID `json:"instance"`
	Run      uint64          `json:"run"`              // random; differs after a restart
	Status   json.RawMessage `json:"status,omitempty"` // a Status
	ReplyTo  uint64          `json:"reply_to,omitempty"`
	Reply    json.RawMessage `json:"reply,omitempty"` // a Reply
}

// Response is the coordinator's response to a Message.
type Response struct {
	Commands []Command    `json:"commands,omitempty"`
	Error    *fault.Words `json:"error,omitempty"` // fault.UnknownMember asks for a status
}

// Status is the whole state of an instance, so that a new coordinator needs only one.
type Status struct {
	UptimeMs    int64           `json:"uptime_ms"`
	Workers     int             `json:"workers"`
	Fingerprint string          `json:"fingerprint"`
	Subs        []placement.Sub `json:"subtopologies"`
	Globals     []string        `json:"globals,omitempty"` // the topics of its global tables
	DeadLetter  string          `json:"dead_letter"`
	Report      app.Report      `json:"report"`

	// Ended means that the run is over. If an error has ended it, Failure has that error, with the task and the record if there are any.
	Ended   bool      `json:"ended,omitempty"`
	Failure *app.Task `json:"failure,omitempty"`
}

// Command is a request to an instance. Exactly one of the fields after TimeoutMs is set.
type Command struct {
	ID        uint64 `json:"id"`
	TimeoutMs int64  `json:"timeout_ms"`

	Describe *Describe      `json:"describe,omitempty"`
	Draw     *string        `json:"draw,omitempty"` // the form
	Pause    *bool          `json:"pause,omitempty"`
	Skip     *Skip          `json:"skip,omitempty"`
	Gets     []query.Get    `json:"gets,omitempty"` // of one store
	Scan     *query.Scan    `json:"scan,omitempty"`
	Trace    *trace.Request `json:"trace,omitempty"`
}

// Describe requests an app.Description.
type Describe struct {
	CountRows bool `json:"count_rows,omitempty"`
}

// Skip requests that a record is skipped.
type Skip struct {
	Record  app.Offset `json:"record"`
	Execute bool       `json:"execute,omitempty"`
}

// Reply is the result of a Command.
type Reply struct {
	Error *fault.Words `json:"error,omitempty"`

	Description app.Description `json:"description,omitzero"`
	Drawing     []byte          `json:"drawing,omitempty"`
	Skip        app.Skip        `json:"skip,omitzero"`
	Rows        []Row           `json:"rows,omitempty"` // for at least one of the Gets
	Page        query.Page      `json:"page,omitzero"`
	Trace       trace.Response  `json:"trace,omitzero"`
}

// Row is the result for one of the Gets.
type Row struct {
	Index int          `json:"index"`
	Got   query.Got    `json:"got"`
	Error *fault.Words `json:"error,omitempty"`
}

// Words converts an error for a message. Nil stays nil.
func Words(err error) *fault.Words {
	if err == nil {
		return nil
	}
	return new(fault.WordsOf(err))
}

// Err is the reverse of Words.
func Err(w *fault.Words) error {
	if w == nil {
		return nil
	}
	return w.Err()
}
