package offline

import (
	"path/filepath"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/datadir"
	"github.com/millstream-io/millstream/cluster/internal/repair"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/engine"
)

// offlineLog runs the core of a replica in a stopped data directory, one input after the other and without an actor.
type offlineLog struct {
	store  state.LogStore
	id     record.ReplicaID
	core   *partition.Replica
	writes bool // otherwise the core's writes are discarded
	view   *segment.View
}

// openOffline replays a log, up to the point at which it leads if it is the whole group.
func openOffline(store state.LogStore, c partition.Config, writes bool) (*offlineLog, error) {
	c.Voters, c.Incarnation = []record.ReplicaID{c.ID}, 1
	core, err := partition.New(c)
	if err != nil {
		return nil, err
	}
	l := &offlineLog{store: store, id: c.ID, core: core, writes: writes}
	_, err = l.run(partition.Tick{})
	return l, err
}

// ask makes the log execute one request.
func (l *offlineLog) ask(in partition.Input) (partition.Reply, error) {
	replies, err := l.run(in)
	if err == nil && len(replies) == 0 {
		err = fault.New(fault.Unknown, "replica %d does not answer %T", l.id, in)
	}
	if err != nil {
		return partition.Reply{}, err
	}
	return replies[0], replies[0].Err
}

// run steps an input and all that follows from it. It blocks on the disk.
func (l *offlineLog) run(in partition.Input) (replies []partition.Reply, err error) {
	now := time.Now()
	for inputs := []partition.Input{in}; len(inputs) > 0; inputs = inputs[1:] {
		e := l.core.Step(now, inputs[0])
		if e.Stop != nil {
			return nil, e.Stop
		}
		if replies = append(replies, e.Replies...); e.View != nil {
			l.view = e.View
		}
		if r := e.Read; r != nil {
			got, err := l.store.Entries(l.id, r.Lo, r.Hi, r.MaxBytes, nil)
			inputs = append(inputs, partition.Loaded{By: 1, Lo: r.Lo, Hi: r.Hi, Entries: got, Err: err})
		}
		for _, p := range e.Persist {
			if l.writes {
				if err := writeNow(l.store, p.Class, p.Write); err != nil {
					return nil, err
				}
			}
			inputs = append(inputs, partition.Persisted{By: 1, Token: p.Token})
		}
	}
	return replies, nil
}

// writeNow returns when a write is durable.
func writeNow(store state.LogStore, class state.Class, w state.Write) error {
	done := make(chan error, 1)
	w.Sync, w.Within = true, 0
	store.Append(class, w, func(err error) { done <- err })
	return <-done
}

// openStopped opens the store in the data directory of a node that does not run.
func openStopped(dir string) (*engine.Store, error) {
	return engine.Open(engine.Options{
		Dir: filepath.Join(dir, datadir.LogFolder), BallastBytes: -1, SalvageBelow: -1, Reached: repair.Reached(dir),
	})
}
