package actor_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/task"
	tt "github.com/millstream-io/millstream/topology/topologytest"
)

// traces keeps the newest trace of each record.
type traces map[string]*task.Trace

func (traces) Counted(*task.Counts)     {}
func (traces) Tracing(time.Time) bool   { return true }
func (all traces) Traced(t *task.Trace) { all[fmt.Sprint(t.Topic, t.Offset)] = t }

// follow lists the fates of a record, and of those that it has caused.
func (all traces) follow(topic string, offset record.Offset) (fates []string) {
	t := all[fmt.Sprint(topic, offset)]
	for _, v := range t.Visits[1:] {
		fates = append(fates, fmt.Sprint(v.Node.Name, " ", v.Fate))
	}
	for _, out := range t.Outputs {
		fates = append(fates, all.follow(out.Topic, out.Offset)...)
	}
	return fates
}

// Goal: a trace follows an input through the mailbox and the sends that it causes. Method: the second actor refuses.
func TestTraceFollowsSends(t *testing.T) {
	bothModes(t, func(t *testing.T, mode ...actor.Option) {
		all := traces{}
		d := tt.New(t, notesTopology(t, func(ctx *textContext, m string) error {
			if ctx.ID() == "b" {
				return actor.Refuse("no")
			}
			actor.Tell(ctx, notes, "b", m)
			return appendText(ctx, m)
		}, mode...), takes(time.Second), tt.Tune(func(c *task.Config) { task.Watch(c, all) }))
		tt.Send(d, input, "a", "x")
		d.Advance(time.Minute)
		equal(t, "fates", all.follow("in", 0), []string{"sink-6 written", "notes stored", "notes.send.notes written", "notes skipped"})
	})
}

// Goal: a mailbox is purged up to the recent messages before its oldest unfinished one. Method: one message takes longer than the trim
// interval.
func TestMailboxIsPurged(t *testing.T) {
	d := tt.New(t, notesTopology(t, appendText, actor.Concurrent(2), actor.Timeout(time.Hour)), tt.CallTime(func(c tt.Call) time.Duration {
		return map[string]time.Duration{"slow": time.Hour}[c.Key]
	}), tt.Partitions(1))
	tt.SendActor(d, notes, "first", "x")
	sendMany(d, "recent", mailbox.RecentOffsets)
	for _, id := range []string{"slow", "last"} {
		d.Advance(time.Minute)
		tt.SendActor(d, notes, id, "x")
	}
	d.Advance(time.Minute)
	kept := tt.Read(d, topology.Topic[string, string]{Name: notesMailbox})
	equal(t, "kept", []any{len(kept), kept[0].Key}, []any{mailbox.RecentOffsets + 2, "recent"})
}

// Goal: the handled messages of a quiet mailbox are gone after two hours, also across a restart. Method: one message.
func TestQuietMailboxIsPurged(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		d := tt.New(t, notesTopology(t, appendText), tt.Partitions(1))
		if tt.SendActor(d, notes, "a", "x"); restarts {
			d.Crash()
		}
		d.Advance(2 * time.Hour)
		tt.ExpectNone(d, topology.Topic[string, string]{Name: notesMailbox})
	}
}
