package placement

import "github.com/millstream-io/millstream/proto/record"

// Offer is all that a host has to say of an application. Each one replaces the one before, so that none has to arrive, and a
// new controller knows everything after one beat.
type Offer struct {
	App       string
	Member    record.MemberID
	Host      Host
	Subs      []Sub
	Lives     map[string]Life // by task: those placed on it of which there is more to say than the table does
	Rows      map[string]Rows // by task: what it has of those that live elsewhere
	Paused    bool            // as it knew the application last
	Preparing bool            // it only asks whether it may run, and makes its topics then
	Gone      bool            // nothing of it runs there any more
}

// Life is what has become of a placement.
type Life struct {
	Epoch    uint64
	Released bool // it is over, or will never begin
	Again    bool // the task needs a new one
	Crashes  int  // that count against the task's budget
}

// Rows says what a host has of the state of a task. More is better.
type Rows int

// What it may have.
const (
	NoRows      Rows = iota
	OldRows          // from some time
	CurrentRows      // a standby has caught up with the changelogs
)

// PlanAlone says which tasks begin a life on the only member of a cluster that nobody can join.
func PlanAlone(a *App, o Offer) map[string]record.MemberID {
	begin := map[string]record.MemberID{}
	for _, s := range slotsOf(o.Subs) {
		if t, l := a.Tasks[s.name], o.Lives[s.name]; t.Member != o.Member || l.Again && l.Epoch == t.Epoch {
			begin[s.name] = o.Member
		}
	}
	return begin
}
