package actor_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
	tt "github.com/millstream-io/millstream/topology/topologytest"
)

// keepTimers understands "name duration" and "name cancel", and notes each timer that fires.
func keepTimers(ctx *textContext, m string) error {
	name, what, _ := strings.Cut(m, " ")
	switch after, err := time.ParseDuration(what); {
	case ctx.Timer() != "":
		ctx.State += "[" + m + "]"
	case err == nil:
		ctx.SetTimer(name, after, m)
	default:
		ctx.CancelTimer(name)
	}
	return nil
}

// Goal: timers fire once and on time, unless they are replaced or cancelled. Method: near and far ones, with a lost disk and a downtime.
func TestTimers(t *testing.T) {
	bothModes(t, func(t *testing.T, mode ...actor.Option) {
		d := tt.New(t, notesTopology(t, keepTimers, mode...), tt.Partitions(2))
		for _, m := range []string{"far 9000h", "x 1s", "y 2s", "z 3s", "x 5s", "y cancel", "none cancel", "down 1h"} {
			tt.Send(d, input, "a", m)
		}
		equal(t, "due", tt.ActorTimers(d, notes, "a")["x"], d.Now().Add(5*time.Second))
		d.LoseState()
		d.Advance(5*time.Second - time.Millisecond)
		wantState(t, d, "a", "[z 3s]")
		d.Advance(time.Millisecond)
		wantState(t, d, "a", "[z 3s][x 5s]")
		d.Stop()
		d.Advance(2 * time.Hour)
		d.Restart()
		d.Advance(9000 * time.Hour)
		wantState(t, d, "a", "[z 3s][x 5s][down 1h][far 9000h]")
		equal(t, "timers", len(tt.ActorTimers(d, notes, "a")), 0)
	})
}

// Goal: a timer that is cancelled or replaced while its message waits does not fire. Method: the change waits for a slow handler, or
// in the mailbox of a stopped application, while the timer falls due.
func TestTimerChangedWhileItsMessageWaits(t *testing.T) {
	for change, want := range map[string]string{"x cancel": noState, "x 1m": "[x 1m]"} {
		d := tt.New(t, notesTopology(t, keepTimers, actor.Concurrent(4)), takes(10*time.Second))
		tt.Send(d, input, "a", "x 11s")
		tt.Send(d, input, "a", change)
		d.Advance(15 * time.Second)
		d.Crash()
		d.Advance(time.Hour)
		wantState(t, d, "a", want)
		equal(t, "concurrent", d.Passed(), map[string]int{"notes: cancelled timer": 1})

		d = tt.New(t, notesTopology(t, keepTimers))
		tt.Send(d, input, "a", "x 1s")
		d.Stop()
		tt.SendActor(d, notes, "a", change)
		d.Advance(time.Minute)
		d.Restart()
		d.Advance(time.Hour)
		wantState(t, d, "a", want)
		equal(t, "inline", d.Passed(), map[string]int{"notes: cancelled timer": 1})
	}
}

// Goal: timers and expiries that take several scans all happen. Method: more actors than one scan reads, all due at once.
func TestManyTimersAndExpiries(t *testing.T) {
	d := tt.New(t, notesTopology(t, keepTimers, actor.ExpireAfter(time.Minute)))
	records := make([]topology.Record[string, string], 9000)
	for i := range records {
		records[i].Key, records[i].Value = strconv.Itoa(i), "x 1s"
	}
	tt.SendBatch(d, input, records...)
	d.Advance(time.Second)
	equal(t, "fired", len(tt.StoreAll(d, notes.Store())), len(records))
	d.Advance(70 * time.Second)
	equal(t, "left", len(tt.StoreAll(d, notes.Store())), 0)
}

// Goal: an endless exchange and a zero-delay timer starve nobody, and do not wait for commit intervals. Method: they share one task with
// an actor that gets an input, a call and a timer.
func TestEndlessActorsStarveNobody(t *testing.T) {
	bothModes(t, func(t *testing.T, mode ...actor.Option) {
		turns := map[string]int{}
		d := tt.New(t, notesTopology(t, func(ctx *textContext, m string) error {
			switch turns[ctx.ID()]++; ctx.ID() {
			case "ping", "pong":
				actor.Tell(ctx, notes, m, ctx.ID())
			case "spinner":
				ctx.SetTimer("again", 0, "")
			default:
				return keepTimers(ctx, m)
			}
			return nil
		}, mode...))
		tt.SendActor(d, notes, "spinner", "")
		tt.SendActor(d, notes, "ping", "pong")
		clear(turns)
		start := d.Now()
		wantReply(t, callNotes(d, "a", "call 10ms"), "")
		equal(t, "time of the call", d.Now().Sub(start), 0)
		tt.Send(d, input, "a", "input 20ms")
		d.Advance(200 * time.Millisecond)
		wantState(t, d, "a", "[call 10ms][input 20ms]")
		if turns["ping"] < 15 || turns["spinner"] < 15 {
			t.Errorf("turns in 200 ms: %v", turns)
		}
	})
}
