package stored

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
	"github.com/millstream-io/millstream/topology/actor/call"
)

// Two applications have the same actors: this file has them in Go, and journal.py in Python. An actor appends the text of each
// message to its state, so the state shows what was handled, how often, and in which order.
const (
	GoJournal     = "go-journal"
	PythonJournal = "python-journal"
)

// Poison is the text of a message on which the handlers fail.
const Poison = "poison"

// Entry is a message to a journal. With a due time it sets a timer, which has the text as its name and delivers it.
type Entry struct {
	Text  string `json:"text"`
	DueMs int64  `json:"due_ms"`
}

type journalState struct {
	Lines []string `json:"lines"`
}

var journalType = actor.NewType[journalState, Entry, actor.None]("journal")

// JournalActor is the state of one actor, and its timers by due time.
type JournalActor struct {
	Lines  []string
	Timers []call.Timer
}

// Journal is what one of the two applications holds.
type Journal struct {
	App    string
	Actors map[string]JournalActor
	// DueMs is the due time of the timers that fire once the archive is opened. All others are centuries away.
	DueMs int64
	// Blocked is the actor that waits at a message with Poison, and Behind are the texts of its later messages.
	Blocked string
	Behind  []string
	Failure app.WorkerFailure // the place of that message in the mailbox; only in Python
}

// RunJournal runs GoJournal on a node, until stop is called. A message with Poison is retried as long as onPoison returns an error.
func RunJournal(ctx context.Context, m *cluster.Member, onPoison func() error) (stop func() error, err error) {
	b := topology.NewBuilder(GoJournal)
	actor.Define(b, journalType, func(c *actor.Context[journalState, Entry, actor.None], e Entry) error {
		if e.Text == Poison {
			if err := onPoison(); err != nil {
				return err
			}
		}
		if e.DueMs != 0 {
			c.SetTimerAt(e.Text, time.UnixMilli(e.DueMs), Entry{Text: e.Text})
		} else {
			c.State.Lines = append(c.State.Lines, e.Text)
		}
		return nil
	}, actor.Partitions(Partitions), actor.Concurrent(4), actor.Attempts(1), actor.OnError(topology.RetryAfter(200*time.Millisecond).Always))
	topo, err := b.Build()
	if err != nil {
		return nil, err
	}
	_, stop = runTopology(ctx, m, topo)
	return stop, nil
}

func (j *Journal) address(id string) call.Address {
	return call.Address{App: j.App, Type: journalType.Name, ID: id}
}

// Send puts a message into an actor's mailbox. It waits until the application has one.
func (j *Journal) Send(ctx context.Context, m *cluster.Member, id string, e Entry) error {
	message, err := json.Marshal(e)
	if err != nil {
		return err
	}
	r := call.Request{To: j.address(id), Message: message, RequestID: call.NewRequestID()} // so a retry has no second effect
	return Await(ctx, func() error { return m.SendToActor(ctx, r) })
}

// Compare returns an error unless the running application has the states and timers of j.Actors.
func (j *Journal) Compare(ctx context.Context, m *cluster.Member) error {
	for _, id := range slices.Sorted(maps.Keys(j.Actors)) {
		s, err := m.ActorState(ctx, j.address(id))
		var state journalState
		if err == nil && s.State != nil {
			err = json.Unmarshal(s.State, &state)
		}
		if err != nil {
			return fmt.Errorf("read %s of %s: %w", id, j.App, err)
		}
		slices.SortFunc(s.Timers, func(a, b call.Timer) int { return cmp.Compare(a.DueMs, b.DueMs) })
		if want := j.Actors[id]; !slices.Equal(state.Lines, want.Lines) || !slices.Equal(s.Timers, want.Timers) {
			return fmt.Errorf("%s of %s has %q and the timers %v, want %q and %v", id, j.App, state.Lines, s.Timers, want.Lines, want.Timers)
		}
	}
	return nil
}

// BlockingFailure returns the place of the one message at which an actor of a worker waits.
func (j *Journal) BlockingFailure(ctx context.Context, m *cluster.Member) (app.WorkerFailure, error) {
	d, err := m.DescribeApp(ctx, j.App, false)
	if err != nil {
		return app.WorkerFailure{}, err
	}
	if d.Workers == nil || len(d.Workers.Failures) != 1 || !d.Workers.Failures[0].Blocking {
		return app.WorkerFailure{}, fmt.Errorf("want one blocked message, and there is %+v", d.Workers)
	}
	f := d.Workers.Failures[0]
	return app.WorkerFailure{ActorID: f.ActorID, Topic: f.Topic, Partition: f.Partition, Offset: f.Offset}, nil
}
