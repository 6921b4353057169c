package partition

import (
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition/liveness"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Limits that follow from replication and storage, not from taste. What one write holds stays far below what
// one transaction of the store can.
const (
	BigBatch           = 16 << 10  // payloads from this size on are an entry of their own and are not copied
	maxGather          = 256 << 10 // bytes of small payloads that become one entry
	maxWrite           = 4 << 20   // bytes of entries in one write, beyond which no further entry is added to it
	maxSizePerMsg      = 1 << 20
	maxInflightMsgs    = 256
	maxInflightBytes   = 8 << 20
	readChunk          = 1 << 20 // bytes of one Read effect during replay
	readAhead          = 4 << 20 // bytes of one Read effect for a lagging follower
	maxWatches         = 10_000
	maxQueries         = 10_000
	defaultSnapEntries = 10_000
	defaultSnapBytes   = 16 << 20
	defaultTailCache   = 4 << 20
	defaultUncommitted = 32 << 20
	defaultMaxIntake   = 64 << 20
)

// Config says who a replica is and what it was told before. The zero value of every field that has a default
// is fine.
type Config struct {
	Group       record.TopicPartition
	Name        string // what messages and logs call the partition, "topic/partition"; default Group.String()
	ID          record.ReplicaID
	Incarnation state.Incarnation
	Voters      []record.ReplicaID // of a group that starts now, who is to lead first; ignored where Tail says that it exists
	Join        bool               // the group exists: begin with nothing, ask for no votes, and wait for its log; ignored like Voters
	Written     bool               // it has had a log: without one it has lost what it promised, and cannot be opened
	Tail        state.Tail         // as loaded; the zero Tail for a new replica
	Rows        []state.Row        // the carried rows, as loaded
	Machine     Machine            // may be nil
	Settings    Settings
	Observer    Observer
	Logger      *slog.Logger // may be nil: nothing is logged

	// RecoveredIn, where it is above the stored term, makes this replica the whole group in that term, with all of its log committed.
	RecoveredIn uint64
	// SkipTerms is added to the term of a stored log, and FirstTerm is the lowest term of that or a new log. The gap in the leader
	// epochs tells readers that offsets may be used again.
	SkipTerms, FirstTerm uint64
	// Unfit reports whether a replica of the group, this one too, should not be given the leadership. Nil: none is known to be.
	Unfit func(record.ReplicaID) bool
	// Witness lets a replica whose log cannot be replayed go on voting, where it has peers; see witness.go. Else it stops.
	Witness bool
	// LastResort is how long a group may be without a leader before a replica that should not lead asks for votes; 0 is for ever.
	LastResort time.Duration
	// Stall is how long the disk may owe a write before a leader steps aside; 0 is for ever.
	Stall time.Duration
	// DiskStalled is how long the store has finished no write at all. Nil: a late write of this replica is proof enough.
	DiskStalled func() time.Duration
	// Contact is the state of the node that has another replica of the group; ContactsChanged follows each change. Nil: all are Unknown.
	Contact func(record.ReplicaID) liveness.Contact
	// Permits has the replica ask before it does what thousands may do at once; see PermitEffect.
	Permits bool
	// PreparesTransfer makes a leadership transfer wait for TransferPrepared; see TransferEffect.
	PreparesTransfer bool
	// NodeOf is the node that has a replica of the group, or 0, for the log. May be nil.
	NodeOf func(record.ReplicaID) record.MemberID
	// Shortage returns an error while the node is nearly out of memory; see shortage.go. Only a leader calls it. May be nil.
	Shortage func() error

	TickInterval   time.Duration // default 100 ms
	ElectionTicks  int           // default 10
	HeartbeatTicks int           // default 1

	MaxTailCacheBytes   int // of frames kept for readers and followers; default 4 MB
	MaxUncommittedBytes int // of frames proposed and not applied, beyond which intake waits; default 32 MB
	MaxIntakeBytes      int // of payloads that wait for that, beyond which they are refused; default 64 MB

	RetentionCheck time.Duration // how often the log is looked at for retention and compaction; default 30 s
	TrimHold       time.Duration // how long entries below the log start wait for followers at most; default 1 min

	SnapshotEntries int // applied entries between two snapshots of producers and machine; default 10,000
	SnapshotBytes   int // or so many bytes of them; default 16 MB. A restart replays no more, or 4 times the snapshot.
}

func (c *Config) setDefaults() error {
	if c.ID == 0 {
		return fmt.Errorf("replica of %s: id is 0", c.Group)
	}
	if c.Name == "" {
		c.Name = c.Group.String()
	}
	if c.Tail.First == 0 && c.Written {
		return fault.New(fault.CorruptRecord, "replica %d of %s has lost its log: there was one, and the directory has none", c.ID,
			c.Name).WithHint("it must not begin anew: it would vote against what it has acknowledged")
	}
	if c.Tail.First == 0 && !c.Join && !slices.Contains(c.Voters, c.ID) {
		return fmt.Errorf("replica %d of %s: a new group needs voters, and this replica among them", c.ID, c.Group)
	}
	c.TickInterval = orDefault(c.TickInterval, 100*time.Millisecond)
	c.ElectionTicks = orDefault(c.ElectionTicks, 10)
	c.HeartbeatTicks = orDefault(c.HeartbeatTicks, 1)
	c.MaxTailCacheBytes = orDefault(c.MaxTailCacheBytes, defaultTailCache)
	c.MaxUncommittedBytes = orDefault(c.MaxUncommittedBytes, defaultUncommitted)
	c.MaxIntakeBytes = orDefault(c.MaxIntakeBytes, defaultMaxIntake)
	c.RetentionCheck = orDefault(c.RetentionCheck, 30*time.Second)
	c.TrimHold = orDefault(c.TrimHold, time.Minute)
	c.SnapshotEntries = orDefault(c.SnapshotEntries, defaultSnapEntries)
	c.SnapshotBytes = orDefault(c.SnapshotBytes, defaultSnapBytes)
	if c.ElectionTicks <= c.HeartbeatTicks {
		return fmt.Errorf("replica %d of %s: ElectionTicks %d must be above HeartbeatTicks %d",
			c.ID, c.Group, c.ElectionTicks, c.HeartbeatTicks)
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return nil
}

func orDefault[T int | time.Duration](v, d T) T {
	if v > 0 {
		return v
	}
	return d
}
