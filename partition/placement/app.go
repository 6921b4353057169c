package placement

import (
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/proto/record"
)

// App is a topology that runs in the cluster. All below Tasks is zero for the only member of a cluster that nobody can join.
type App struct {
	Name  string
	Tasks map[string]Task // by TaskName

	Revision uint64 // goes up with every change, also from one run of the application to the next
	Hosts    map[record.MemberID]Host
	Subs     []Sub                        // by number
	Standbys map[string][]record.MemberID // by task: who follows its changelogs, ascending
	Paused   bool
}

// App returns the application of that name. One that is not there has neither hosts nor tasks.
func (t *Table) App(name string) *App {
	if t == nil || t.Apps[name] == nil {
		return noApp
	}
	return t.Apps[name]
}

var noApp = &App{}

// connectorPrefix begins the names under which the tasks of connectors are placed.
const connectorPrefix = "__connector."

// ConnectorApp names the App that stands for a connector. Lists of applications leave it out.
func ConnectorApp(connector string) string { return connectorPrefix + connector }

// ConnectorOf is the connector that an App stands for; false for a topology.
func ConnectorOf(app string) (string, bool) { return strings.CutPrefix(app, connectorPrefix) }

// Follows reports whether a member is to keep the rows of a task up to date without running it.
func (a *App) Follows(m record.MemberID, task string) bool {
	return a.Tasks[task].Next == m || slices.Contains(a.Standbys[task], m)
}

// Host is a member that runs an application.
type Host struct {
	Run         uint64 // random number of this call of Run: what was placed on another one is not for this one
	Fingerprint string // of its topology
	Workers     int    // its share of the tasks goes by these
	Standbys    int    // that it wants for each task with changelogs; 0: the default, below 0: none
	Leaving     bool   // its tasks finish, and it takes no more
}

// Task is one placement of a stream task. The epoch goes up with every placement and fences the former owner.
type Task struct {
	Member   record.MemberID
	Epoch    uint64
	Producer TaskProducer

	From    record.MemberID // where it lived before; 0: nowhere else
	Why     Reason          // it came from there
	Next    record.MemberID // where it is to move, once its rows are there; 0: it stays
	Release bool            // this life is to finish, and to say so
	Crashes int             // that count against its budget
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

// RetiredEpoch is above every epoch that a task is given: a fence at it shuts a former producer of the task out.
const RetiredEpoch = record.RetiredEpoch

// TaskProducer is the producer that the batches of a task carry. It is the task's own for ever, also while it is
// placed nowhere, and its epoch goes up with every placement. An epoch serves one life: a life that follows a
// crash does not know the sequences of the one before, so the task has to be placed anew. The zero value is
// the task of a build that knew no fences.
//
// When the epochs of a producer are used up, the task gets another one, and Former is the one before: the
// owner fences that at RetiredEpoch.
type TaskProducer struct {
	ID     record.ProducerID // never 0, but in the zero value
	Epoch  record.ProducerEpoch
	Former record.ProducerID // 0: there was none
}
