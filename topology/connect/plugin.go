package connect

import (
	"context"

	"github.com/millstream-io/millstream/proto/record"
)

// Plugin is a type of connector. Exactly one of Source, Receive and Sink is set.
type Plugin struct {
	Name      string   // the value of connector.class, such as "file-source"
	Aliases   []string // other accepted names, such as the Kafka Connect class whose settings it shares
	Doc       string   // one sentence
	Guarantee Guarantee
	Keys      []Key // its own settings, without those that all connectors have

	// Foreign lists the settings of other products' connectors that are not in Keys.
	Foreign []Foreign
	// Adapt may change the settings before defaults are filled in, for example to add defaults that depend on the class name. It
	// does no I/O. It may be nil.
	Adapt func(Config)
	// Warn returns warnings about settings, as the user gave them, that are valid but may surprise. It does no I/O. It may be
	// nil.
	Warn func(given Config) []Problem
	// Advise returns the warnings that only the external system can reveal. It is called after a Check without problems. It may
	// be nil.
	Advise func(context.Context, Task) []Problem

	// Changes marks a change data capture source, whose records are row changes. A record that fails stops the task, unless the
	// user has set errors.tolerance=all.
	Changes bool
	// Snapshots marks a source that carries out the requests in Task.Snapshots.
	Snapshots bool
	// Tables marks a sink that maintains tables. It gets change events in the order of their source, and the results of SQL with
	// the types of the catalog.
	Tables bool

	// GuaranteeOf returns the delivery guarantee for validated settings, if some settings weaken it. It may be nil.
	GuaranteeOf func(Config) Guarantee

	// KeyConverter and ValueConverter are the defaults for the converter settings. "" means json for a source and auto for a
	// sink.
	KeyConverter, ValueConverter string

	// Validate finds the problems in settings that Keys cannot express. It does no I/O. It may be nil.
	Validate func(Config) []Problem
	// Check tests the connection to the external system, and changes nothing there. It may be nil.
	Check func(context.Context, Task) []Problem
	// Tasks returns how many tasks the external system can use, at most limit. It does no I/O. If it is nil, a source has one
	// task and a sink has limit.
	Tasks func(c Config, limit int) int
	// Writes returns the topics that the connector is known to write, so that ACLs can be checked early. It may be nil.
	Writes func(Config) []string
	// Forget removes what a source has created in the external system. It is called when the source offsets are deleted. It may
	// be nil.
	Forget func(context.Context, Task) error
	// CheckOffset rejects a source offset that a user has changed or added, if the source would not continue there. Its error says
	// what to do instead. was is zero for a new source partition. It does no I/O. It may be nil.
	CheckOffset func(given Config, was, to Position) error

	Source func(Task) Source
	// Receive converts a request to the connector's webhook into records, on whichever node gets the request. It authenticates
	// the request, and may be called concurrently. Errors: ErrNotLetIn; any other error means a bad request.
	Receive func(Task, Request) ([]Record, error)
	Sink    func(Task) Sink
}

// IsSink reports whether the plugin is a sink, which reads topics.
func (p *Plugin) IsSink() bool { return p.Sink != nil }

// Guarantee is a delivery guarantee: how often a record arrives despite crashes.
type Guarantee uint8

// The delivery guarantees. An ExactlyOnce source gives each record a Position, and reads the same records again after the same
// Position. Records that are already in the topics are then skipped.
const (
	AtLeastOnce Guarantee = iota
	ExactlyOnce
	AtMostOnce // the external system cannot replay records
)

// String returns the guarantee in words.
func (g Guarantee) String() string {
	switch g {
	case ExactlyOnce:
		return "exactly once"
	case AtMostOnce:
		return "at most once"
	}
	return "at least once"
}

// Source is one attempt of a source task, which reads from an external system. Close is called even if Open has failed.
type Source interface {
	// Open connects. Its context lasts until Close.
	Open(ctx context.Context, from Resume) error
	// Read returns the next records, at most about a megabyte. The caller owns the records, but the next call may reuse the
	// slice. If there are none, Read waits at most 200 ms. io.EOF, without records, means that there will never be more.
	Read(ctx context.Context) ([]Record, error)
	// Acked reports that all records up to these source offsets are durable and will not be requested again. up has the newest
	// offset of each source partition that has advanced.
	Acked(ctx context.Context, up []Position) error
	Close() error
}

// Resume is the point from which a source continues.
type Resume struct {
	// Positions holds the last acknowledged offset of each source partition (Where) of the connector, whichever task read it.
	Positions map[string]Position
	// Written lists the offsets, without Note, of later records that are already in the topics, ascending for each source
	// partition. Only a source that cannot read the same records again needs them.
	Written []Position
}

// Describer is a change data capture Source that can list its tables, so that SQL needs no declarations for them.
type Describer interface {
	// Describe is called in place of Open, with Task.Preview set. It reads no rows.
	Describe(ctx context.Context) ([]TableSample, error)
}

// TableSample shows the topic and the schemas of a table's records.
type TableSample struct {
	Table  string // without its schema or database
	Record Record // of a row whose columns are all null
	// Schema is the schema of the table, or its database in MySQL. "" means public.
	//
	// Unstable: it is for the engine.
	Schema string
}

// Follower is a Source that needs the topic, partition and offset at which its records were stored.
type Follower interface {
	// Stored is called for each durable record of this task attempt, before Acked covers it.
	Stored(p Position, at Place)
}

// Sink is one attempt of a sink task, which writes to an external system. Close is called even if Open has failed.
type Sink interface {
	// Open connects. The task attempt keeps these partitions until it ends. The context lasts until Close.
	Open(ctx context.Context, parts []Partition) error
	// Write returns when the records are durable in the external system. The records of a partition are in order, and an earlier
	// task attempt may have written some of them. The sink may retain the trees, but not the slice. Errors: Refused, or an error
	// marked by Unfit or Fatal; any other error is retriable.
	Write(ctx context.Context, records []Record) error
	Close() error
}

// Holder is a Sink that buffers records, so its Write may return before they are durable.
type Holder interface {
	// Held returns the first offset that is not durable yet, for each partition that has one. It is called several times a
	// second, even when no records arrive, and may flush what is due.
	Held(ctx context.Context) (map[Partition]record.Offset, error)
}

// Bookkeeper is a Sink that stores offsets in the external system, and skips the records that it has written before.
type Bookkeeper interface {
	// Readings is called before Open with an identifier for the consumption of each partition. The identifier stays the same
	// across task attempts, until a user sets or deletes the committed offset or the topic is recreated, restored or
	// recovered. Offsets stored under another identifier must be ignored. It has at most 64 bytes.
	Readings(map[Partition]string)
}

// Skipper is a Bookkeeper that reports its stored offsets. If one is beyond what the cluster has sent, as after a start from an older
// snapshot, the task warns and opens a new Sink with another identifier.
type Skipper interface {
	Bookkeeper
	// Remembered returns, for at least the partitions of these records, the offset below which Write would skip. It is called after
	// Open without records, and before each Write. It writes no record, and may block. The caller does not change the result.
	Remembered(context.Context, []Record) (map[Partition]record.Offset, error)
	// Routes reports whether there is a separate offset for each topic that transforms give to a partition's records. Remembered then
	// returns the highest for those records. Routes may be called before Open, and does no I/O.
	Routes() bool
}

// Measurer is a Source or a Sink with metrics of its own for the status, such as the bytes that a database retains for it.
type Measurer interface {
	// Figures returns the metrics, and does no I/O. Names are in snake case and end in their unit. "lag_records" and "lag_bytes"
	// are shown as the lag.
	Figures() map[string]int64
}

// Warner is a Source or a Sink that reports problems that do not stop it, such as a table whose topic lacks changes or an object
// that it cannot read. The connector is degraded while there is a warning.
type Warner interface {
	// Warnings does no I/O. Each warning names its subject, what is wrong and what to do, and reveals no record data.
	Warnings() []string
}

// Request is an HTTP request to a webhook.
type Request struct {
	Headers map[string][]string // by their canonical names
	Query   map[string][]string
	Body    []byte
}
