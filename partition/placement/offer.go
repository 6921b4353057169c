package placement

import "github.com/millstream-io/millstream/proto/record"

// Offer is a heartbeat with lease renewal: a host's whole state for one application. Each heartbeat replaces the previous one, so
// any of them may be lost, and a new controller knows everything after one interval. Field names are wire format.
type Offer struct {
	App       string
	Member    record.MemberID
	Host      Host
	Subs      []Sub
	Lives     map[string]Life // by task: the host's tasks whose state differs from the table
	Rows      map[string]Rows // by task: the state that it holds for tasks on other nodes
	Paused    bool            // the application's pause, as the host last knew it
	Preparing bool            // it only requests admission, and creates its topics afterwards
	Gone      bool            // all its tasks have ended
}

// Life is the state of a task attempt, as its host reports it.
type Life struct {
	Epoch    uint64
	Released bool // the attempt has ended, or will never start
	Again    bool // the task needs a new attempt
	Crashes  int  // that count against the task's restart budget
}

// Rows says how much of a task's state a host has locally. Higher is better.
type Rows int

// The levels of local state.
const (
	NoRows      Rows = iota
	OldRows          // left from an earlier time
	CurrentRows      // a standby has caught up with the changelogs
)

// PlanAlone returns the tasks that need a new attempt on a standalone node.
func PlanAlone(a *App, o Offer) map[string]record.MemberID {
	begin := map[string]record.MemberID{}
	for _, s := range slotsOf(o.Subs) {
		if t, l := a.Tasks[s.name], o.Lives[s.name]; t.Member != o.Member || l.Again && l.Epoch == t.Epoch {
			begin[s.name] = o.Member
		}
	}
	return begin
}
