package mirror

import (
	"context"
	"errors"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/record"
)

// Logs gives access to the topics of a Target. A method that takes a slice returns one result for each element, in order.
type Logs interface {
	// Topic returns any topic, from this node's metadata.
	Topic(name string) (Topic, bool)
	// Topics returns the topics that this mirror has created, promoted or not, ascending by name.
	Topics() []Topic
	// Unmirrored returns the names of the topics that no mirror has created and that the owner may describe, ascending. It leaves out
	// those of the cluster itself.
	Unmirrored() []string
	// Rejected returns why this cluster would not take a setting, for each such key.
	Rejected(settings map[string]string) map[string]string

	// Create creates topics that only this mirror can write, and returns when Topic finds them.
	Create(ctx context.Context, topics []NewTopic) []error
	// Reshape gives a mirrored topic at least this many partitions, and changes settings; nil removes one. Error: ErrNotMirrored.
	Reshape(ctx context.Context, t Topic, partitions int, settings map[string]*string) error
	// Drop deletes a mirrored topic, and returns when Topic no longer finds it. Error: ErrNotMirrored.
	Drop(ctx context.Context, t Topic) error

	// Ranges returns the offsets of partitions.
	Ranges(ctx context.Context, parts []Partition) []Range
	// Attach is Ranges, after which the controller confirms that the topics are still mirrored. So no local record is below an End,
	// and a chain of copies may start there. Error of a Range: ErrNotMirrored.
	Attach(ctx context.Context, parts []Partition) []Range
	// Copy appends batches with the offsets and times that they have, and returns when they are durable. A partition may be named
	// once. After any error the outcome is unknown, and the partition must be attached again. Errors: ErrNotMirrored, ErrMoved.
	Copy(ctx context.Context, copies []Copy) []error
	// Trim moves the log start of a mirrored partition up to an offset, which is at most its end. Error: ErrNotMirrored.
	Trim(ctx context.Context, p Partition, start record.Offset) error
	// Read returns what a consumer with read_committed gets from an offset on, and waits for records up to wait.
	Read(ctx context.Context, reads []Read, maxBytes int, wait time.Duration) []Records

	// Promote ends the mirroring of a topic, and returns when Topic says so. A topic that is promoted keeps its Promotion, except
	// that Reverse can be turned on, and off if t shows it on. The stored Cut is where the partitions really end. Error: ErrMoved if that
	// differs from a Cut that is given without Forced.
	Promote(ctx context.Context, t Topic, p Promotion) error
}

var (
	// ErrNotMirrored means that a topic has been promoted or deleted, or belongs to another mirror.
	ErrNotMirrored = errors.New("the topic is not mirrored")
	// ErrMoved means that a partition does not end at Copy.End.
	ErrMoved = errors.New("the partition has another end offset")
	// ErrDiverged means that a partition has lost records before Read.From, whose offsets other records may have now.
	ErrDiverged = errors.New("the partition has lost records that were read")
)

// IsLocalSetting reports whether a topic setting is left to the operator of each cluster, so that a mirror neither copies nor resets it.
func IsLocalSetting(key string) bool { return config.IsLocal(key) }

// Topic is a topic of the Target. Its maps and slices are read-only.
type Topic struct {
	Name       string
	ID         record.TopicID
	Partitions int
	Settings   map[string]string // those that differ from the cluster's defaults, or were set
	Compacted  bool
	Origin     Origin     // zero if no mirror has created it
	Promotion  *Promotion // nil until it is promoted
}

// Mirrored reports whether the topic is still written by its mirror.
func (t Topic) Mirrored() bool { return t.Origin.Mirror != "" && t.Promotion == nil }

// Partition names one of the topic's partitions.
func (t Topic) Partition(n int) Partition {
	return Partition{Topic: t.Name, ID: t.ID, Number: record.Partition(n)}
}

// Origin says where a topic is copied from. The topic has the same name there.
type Origin struct {
	Mirror  string
	Cluster string         // the ID of the other cluster
	Topic   record.TopicID // its ID there; zero if that cluster has none
}

// Promotion records the end of a topic's mirroring.
type Promotion struct {
	Time    time.Time
	Cut     []record.Offset // the end offset of each partition; later records were written here
	Forced  bool            // the other cluster may have records beyond the cut
	Reverse bool            // later records are copied to the other cluster
}

// NewTopic asks for a mirrored topic.
type NewTopic struct {
	Name       string
	Partitions int
	Replicas   int // as in the other cluster; the Target picks the nearest number that it can run
	Settings   map[string]string
	Origin     Origin
	GrownFrom  []int32 // its earlier partition counts in the other cluster, ascending, as far as they are known
}

// Partition is a partition of the Target.
type Partition struct {
	Topic  string
	ID     record.TopicID
	Number record.Partition
}

// Range holds the offsets [Start, End) of a partition.
type Range struct {
	Start, End record.Offset
	Err        error
}

// The layout of Copy.Frame.
const (
	// FrameRoom is the number of free bytes before the batches, which spare the Target a copy.
	FrameRoom = 64
	// MaxBatchBytes limits the batches of one Copy together.
	MaxBatchBytes = 10 << 20
)

// Copy is an append that keeps offsets.
type Copy struct {
	Partition
	// End is the partition's end offset, from Attach or after the last batch of the previous Copy.
	End record.Offset
	// Start is 0, or the log start there to which the Frame skips. With an End of 0, it tells readers that they have missed nothing below it.
	Start record.Offset
	// Frame has FrameRoom bytes, and then batches whose offsets ascend from End on, with any gaps. They may be empty, have no
	// producer, and are neither transactional nor control batches. The caller gives the frame up.
	Frame []byte
}

// Read asks for the records of a partition.
type Read struct {
	Partition
	From     record.Offset
	MaxBytes int // one batch is returned even if it is larger
	// Epoch is 0, or the leader epoch of a batch that was read at From or just before it (KIP-320). Error: ErrDiverged.
	Epoch record.Epoch
}

// Records is the result of a Read. The caller owns the batches.
type Records struct {
	// Batches has no aborted and no control batch. The first may begin before Read.From.
	Batches []record.Batch
	// Emptied is nil, or the header of a batch without records. It is set at least if From is in such a batch, and that ends the log.
	Emptied record.Batch
	// Next is where the next Read begins.
	Next       record.Offset
	Start, End record.Offset // End is the last stable offset
	Epoch      record.Epoch  // of the last batch before Next, even if Batches leaves it out; 0 if there is none
	Err        error
}
