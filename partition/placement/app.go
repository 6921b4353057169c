package placement

import (
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/proto/record"
)

// App is a topology that runs in the cluster. On a standalone node, the fields after Tasks are zero.
type App struct {
	Name  string
	Tasks map[string]Task // by TaskName

	Revision uint64 // goes up with every change, also from one run of the application to the next
	Hosts    map[record.MemberID]Host
	Subs     []Sub                        // by number
	Standbys map[string][]record.MemberID // by task: the nodes that follow its changelogs, ascending
	Paused   bool
}

// App returns the application of that name. An unknown application has neither hosts nor tasks.
func (t *Table) App(name string) *App {
	if t == nil || t.Apps[name] == nil {
		return noApp
	}
	return t.Apps[name]
}

var noApp = &App{}

// connectorPrefix starts the application names under which connector tasks are placed.
const connectorPrefix = "__connector."

// ConnectorApp names the App that stands for a connector. Lists of applications leave it out.
func ConnectorApp(connector string) string { return connectorPrefix + connector }

// ConnectorOf returns the connector that an App stands for, or false for a topology.
func ConnectorOf(app string) (string, bool) { return strings.CutPrefix(app, connectorPrefix) }

// Follows reports whether a node must keep a task's state stores up to date without running the task.
func (a *App) Follows(m record.MemberID, task string) bool {
	return a.Tasks[task].Next == m || slices.Contains(a.Standbys[task], m)
}

// Host is a node that runs an application.
type Host struct {
	Run         uint64 // random id of this run; tasks placed on an earlier run do not belong to it
	Fingerprint string // of its topology
	Workers     int    // the weight of its share of the tasks
	Standbys    int    // wanted for each task with changelogs; 0: the default, below 0: none
	Leaving     bool   // its tasks are stopping, and it accepts no new ones
}

// Task is one placement of a stream task. The epoch goes up with every placement and fences the former owner.
type Task struct {
	Member   record.MemberID
	Epoch    uint64
	Producer TaskProducer

	From    record.MemberID // its previous node; 0: none
	Why     Reason          // why it moved from there
	Next    record.MemberID // its next node, once that has its state; 0: it stays
	Release bool            // the host must stop this attempt and report that
	Crashes int             // that count against its restart budget
}

// TaskName is the name of a task within its application, as in "0_2".
func TaskName(sub int, p record.Partition) string {
	return strconv.Itoa(sub) + "_" + strconv.Itoa(int(p))
}

// Reason says why a task has moved, in words for the log.
type Reason string

// The reasons.
const (
	Balance   Reason = "its host had more than its share"
	HostLeft  Reason = "its host has ended its run"
	HostDown  Reason = "the process of its host is gone"
	LeaseOver Reason = "the lease of its host is over"
	HostOut   Reason = "its host has left the group, or was not heard of"
)

// RetiredEpoch is above every epoch that a task is given. A fence at this epoch rejects all writes of a task's former producer.
const RetiredEpoch = record.RetiredEpoch

// TaskProducer is the idempotent producer of a task's batches. The task keeps it for ever, also while it is unassigned, and the
// producer epoch rises with every placement. An epoch serves one task attempt: after a crash the sequence numbers are lost, so
// the task must be placed again. The zero value belongs to a task of a build without fencing.
//
// When a producer's epochs are exhausted, the task gets a new producer. Former is then the previous one, which the task's owner
// fences at RetiredEpoch.
type TaskProducer struct {
	ID     record.ProducerID // 0 only in the zero value
	Epoch  record.ProducerEpoch
	Former record.ProducerID // 0: there was none
}
