package plan

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"
)

// Graph is a whole topology. It is immutable.
type Graph struct {
	App        string // id of the application; also the group under which its offsets are committed
	DeadLetter string // topic that takes dead letters
	JSON       bool   // types for which no serde is named are JSON

	// IdleAfter is how long nothing has to come to a task before its stream time goes on with the clock; 0: it does not.
	IdleAfter time.Duration
	// IdleInputsAfter is how long a partition that is read to its end has to be silent before it holds no watermark back; 0: the default.
	IdleInputsAfter time.Duration
	// MaxAhead is how far ahead of the clock a record may be and still move stream time; 0: any distance.
	MaxAhead time.Duration

	// MaxRecordBytes is how much one input record may write to topics and stores; 0: any amount.
	MaxRecordBytes int
	// LargeRows gives new repartition topics and changelogs the highest max.message.bytes.
	LargeRows bool
	// Standbys is how many each task with changelogs is to have; 0: what the cluster gives, below 0: none.
	Standbys int

	// ExactlyOnce says that all outputs of a task belong to its transactions. Each of these may stay open for TransactionTimeout.
	ExactlyOnce        bool
	TransactionTimeout time.Duration

	// Bounded says that a run ends by itself. Every source has Bounds then, but for those whose topic the topology writes.
	Bounded bool

	// Interruptible, if set, runs a step of a task, and ends it even within a record when ctx ends. It then returns the cause of ctx,
	// and the task must be closed without another step.
	//
	// Unstable: only SQL sets it.
	Interruptible func(ctx context.Context, step func() error) error

	Nodes []*Node // by ID
	Subs  []*Sub  // by ID

	Stores       []*Store       // by name
	Repartitions []*Repartition // by topic
	Mailboxes    []*Mailbox     // in the order of their definitions
	Globals      []*Store       // of global tables, by name; neither they nor their nodes are among the others
}

// Node is one operator as the user wrote it.
type Node struct {
	ID   int    // 0-based, in the order of the calls
	Name string // unique in the graph
	Kind string // source, filter, mapValues, sink, …
	File string // path of the file that made the node
	Line int
	Next []*Node // who receives what it emits
	Sub  int     // ID of its sub-topology

	// Label is shown instead of Name and Kind, such as the clause of a SQL statement. It may be empty, and need not be unique.
	Label string

	Topic    string   // of sources and sinks; what a dynamic sink falls back on, or ""
	Internal bool     // a source or sink whose topic belongs to the application: a repartition topic
	Dynamic  bool     // a sink that chooses its topic per record
	Stores   []*Store // that it reads or writes, by name
	Globals  []*Store // of the global tables that it reads
	Start    Start    // sources: where a task without committed offsets begins
	Bounds   *Bounds  // sources: what a bounded run reads; nil: all that comes
	OnError  OnError  // nil: Fail

	// Follows marks the sources of a foreign-key join, over which two sub-topologies feed each other. Their topics take the
	// number of partitions of those that they meet, and a task does not wait for their records to keep the order of time.
	Follows bool

	// Mailbox marks the source and the sinks of the topic of a Mailbox.
	Mailbox bool

	Timing Timing

	// Partitioner, if set, chooses among the partitions of a sink's topic, given a record's key and the partition of its task.
	//
	// Unstable: only SQL sets it.
	Partitioner func(key []byte, task, partitions int) int
}

// Start says where a task begins to read a topic in which it has committed no offset yet.
type Start uint8

// The places to start from.
const (
	StartEarliest Start = iota // the oldest record that is still there
	StartLatest                // behind the newest one
)

// Sub is a connected part of the graph: one task per partition of its source topics runs it.
type Sub struct {
	ID      int
	Nodes   []*Node  // by ID
	Sources []*Node  // by ID; each has a topic of its own
	Stores  []*Store // by name
	Globals []*Store // of the global tables that its nodes read, by name

	// CoPartitioned are sources whose topics must have the same number of partitions, because records with the
	// same key meet behind them. A source is in at most one of the groups; each has at least two, by ID.
	CoPartitioned [][]*Node

	// Open makes the running form for one task. It calls no user code but the constructors of processors.
	Open func(Runtime) (Instance, error)
}

// Place returns "file.go:line" of the user's call, with the last element of the path only.
func (n *Node) Place() string { return fmt.Sprintf("%s:%d", filepath.Base(n.File), n.Line) }

// Title returns the label, or the name if there is none.
func (n *Node) Title() string { return cmp.Or(n.Label, n.Name) }

// String returns "title (file.go:line)".
func (n *Node) String() string { return n.Title() + " (" + n.Place() + ")" }

// SourceTopics returns the names of the topics that the sub-topology reads, repartition topics too, sorted.
func (s *Sub) SourceTopics() []string { return topicsOf(s.Nodes, "source", true) }

// SinkTopics returns the names of the topics that the sub-topology is known to write, repartition topics too,
// sorted. Topics chosen per record are not among them.
func (s *Sub) SinkTopics() []string { return topicsOf(s.Nodes, "sink", true) }

// SourceTopics returns the names of the topics that the topology reads, sorted. Its own repartition topics
// are not among them.
func (g *Graph) SourceTopics() []string { return topicsOf(g.Nodes, "source", false) }

// SinkTopics returns the names of the topics that the topology is known to write, sorted. Its own repartition
// topics, topics chosen per record, and the dead-letter topic are not among them.
func (g *Graph) SinkTopics() []string { return topicsOf(g.Nodes, "sink", false) }

func topicsOf(nodes []*Node, kind string, internal bool) []string {
	var names []string
	for _, n := range nodes {
		if n.Kind == kind && n.Topic != "" && (internal || !n.Internal) {
			names = append(names, n.Topic)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
