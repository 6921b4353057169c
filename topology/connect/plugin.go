package connect

import (
	"context"

	"github.com/millstream-io/millstream/proto/record"
)

// Plugin is one way in or out. It has either Source, Receive or Sink.
type Plugin struct {
	Name      string   // what connector.class says: "file-source"
	Aliases   []string // other names that are taken, such as the class of Kafka Connect whose settings it shares
	Doc       string   // one sentence
	Guarantee Guarantee
	Keys      []Key // its own settings; those that all connectors have are not listed

	// Foreign are settings of other products' connectors that Keys does not have.
	Foreign []Foreign
	// Adapt gets the settings before defaults are filled in, and may change them: defaults that depend on the class name, for
	// example. It does no I/O. It may be nil.
	Adapt func(Config)
	// Warn tells what is valid about the settings, as they were given, and may surprise. It does no I/O. It may be nil.
	Warn func(given Config) []Problem
	// Advise is Warn for what only the other side can tell. It is called after a Check without problems. It may be nil.
	Advise func(context.Context, Task) []Problem

	// Changes says that the records of a source are changes of rows. One that fails stops the task, unless errors.tolerance=all is written.
	Changes bool
	// Snapshots says that a source follows Task.Snapshots.
	Snapshots bool
	// Tables says that a sink keeps tables. It gets captured changes in the order of their source, and the results of SQL with the
	// types of the catalog.
	Tables bool

	// GuaranteeOf is the guarantee with these settled settings, where some weaken it. It may be nil.
	GuaranteeOf func(Config) Guarantee

	// KeyConverter and ValueConverter are used where the settings name none. "" is json for a source and auto for a sink.
	KeyConverter, ValueConverter string

	// Validate finds what is wrong with settings, beyond what Keys say. It does no I/O. It may be nil.
	Validate func(Config) []Problem
	// Check tries the other side, and changes nothing there. It may be nil.
	Check func(context.Context, Task) []Problem
	// Tasks is how many tasks the other side can use, limit at most. It does no I/O. nil: one for a source, limit for a sink.
	Tasks func(c Config, limit int) int
	// Writes names the topics that are known to be written, so that rights can be checked early. It may be nil.
	Writes func(Config) []string
	// Forget removes what a source has left on the other side, when its positions are deleted. It may be nil.
	Forget func(context.Context, Task) error

	Source func(Task) Source
	// Receive makes records of a request to the connector's webhook, at whichever member gets it. It decides who is let in, and
	// may be called concurrently. Errors: ErrNotLetIn; any other is the sender's fault.
	Receive func(Task, Request) ([]Record, error)
	Sink    func(Task) Sink
}

// IsSink reports whether it reads topics.
func (p *Plugin) IsSink() bool { return p.Sink != nil }

// Guarantee is how often a record arrives, whatever crashes.
type Guarantee uint8

// A source that is ExactlyOnce gives each record a Position, and reads the same records again behind the same one: what is in the
// topics already is then left out.
const (
	AtLeastOnce Guarantee = iota
	ExactlyOnce
	AtMostOnce // the other side keeps nothing
)

// String is for people.
func (g Guarantee) String() string {
	switch g {
	case ExactlyOnce:
		return "exactly once"
	case AtMostOnce:
		return "at most once"
	}
	return "at least once"
}

// Source is one life of a task that brings records in. Close is called also when Open has failed.
type Source interface {
	// Open connects. Its context lasts until Close.
	Open(ctx context.Context, from Resume) error
	// Read returns the next records, about a megabyte of them at most, which are the caller's; the next call may use their list again.
	// When there are none it waits, but for 200 ms at most. io.EOF says that there will never be more; it comes without records.
	Read(ctx context.Context) ([]Record, error)
	// Acked says that all up to these positions, the newest of each Where that has moved, is durable and will not be asked for again.
	Acked(ctx context.Context, up []Position) error
	Close() error
}

// Resume is where a source goes on.
type Resume struct {
	// Positions has the last acknowledged position of each Where of the connector, whichever task has read it.
	Positions map[string]Position
	// Written are the positions, without Note, of the records behind those that are in the topics all the same; ascending for each
	// Where. Only a source that cannot read the same records again has to look at them.
	Written []Position
}

// Follower is a Source that wants to know where its records have gone.
type Follower interface {
	// Stored is called for each durable record of this life, before Acked covers it.
	Stored(p Position, at Place)
}

// Sink is one life of a task that takes records out. Close is called also when Open has failed.
type Sink interface {
	// Open connects. The life has these partitions until its end. Its context lasts until Close.
	Open(ctx context.Context, parts []Partition) error
	// Write returns when the records are durable on the other side. Those of a partition come in their order, and some may have
	// been written by an earlier life. Trees may be kept, the slice may not. Errors: Refused, or one made by Unfit or Fatal; any
	// other may pass.
	Write(ctx context.Context, records []Record) error
	Close() error
}

// Holder is a Sink whose Write may return before records are durable, since it gathers them.
type Holder interface {
	// Held tells, for each partition of which something is not durable yet, the first such offset. It is called several times a
	// second, also when no records come, and may write what is due.
	Held(ctx context.Context) (map[Partition]record.Offset, error)
}

// Bookkeeper is a Sink that keeps offsets on the other side, and leaves out the records that it has written before.
type Bookkeeper interface {
	// Readings is called before Open, with a name for the reading of each partition. A name lasts over all lives, until somebody
	// sets or deletes the position, or the topic is made anew. Offsets that were kept under another name say nothing.
	Readings(map[Partition]string)
}

// Measurer is a Source or a Sink that has figures of its own for the status, such as the bytes that a database keeps for it.
type Measurer interface {
	// Figures does no I/O. Names are in snake case and end in their unit; "lag_records" and "lag_bytes" are shown as the lag.
	Figures() map[string]int64
}

// Warner is a Source or a Sink that can tell of what it goes on without: a table whose topic lacks changes, an object that it cannot
// read. The connector is degraded for as long as there is a warning.
type Warner interface {
	// Warnings does no I/O. Each names its subject, what is wrong and what to do, and shows no record's data.
	Warnings() []string
}

// Request is what was posted to a webhook.
type Request struct {
	Headers map[string][]string // by their canonical names
	Query   map[string][]string
	Body    []byte
}
