package capturing

import (
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const (
	timeLimit  = 2 * time.Minute
	partitions = 3
)

// Topics is the state that a node keeps for a source across task attempts.
type Topics struct {
	Plugin    connect.Plugin
	Task      connect.Task
	Records   []connect.Record // durable
	Positions map[string]connect.Position
	Source    connect.Source // the current task attempt; nil: none

	t       testing.TB
	written map[connect.Position]bool // of records after Positions
	taken   []connect.Record          // and not durable yet
	waiting []connect.Record
	shown   int
}

// NewTopics returns an empty state. Its last task attempt ends with the test.
func NewTopics(t testing.TB, p connect.Plugin, task connect.Task) *Topics {
	k := &Topics{Plugin: p, Task: task, Positions: map[string]connect.Position{}, t: t, written: map[connect.Position]bool{}}
	t.Cleanup(k.Stop)
	return k
}

// Stop ends the current task attempt, if there is one. Records that are not durable are lost.
func (k *Topics) Stop() {
	if k.Source != nil {
		_ = k.Source.Close() // it writes nothing
	}
	k.Source, k.taken, k.waiting = nil, nil, nil
}

// step takes the next record, if one comes soon. It starts a task attempt if none runs, and acknowledges whenever it has to wait.
func (k *Topics) step(ctx context.Context) (err error) {
	if k.Source == nil {
		from := connect.Resume{Positions: maps.Clone(k.Positions)}
		from.Written = slices.SortedFunc(maps.Keys(k.written), func(a, b connect.Position) int { return a.At.Compare(b.At) })
		k.Source = k.Plugin.Source(k.Task)
		if err := k.Source.Open(k.t.Context(), from); err != nil {
			return err
		}
	}
	if len(k.waiting) == 0 {
		if n := len(k.taken); n > 0 && k.taken[n-1].Topic == "" {
			k.Ack()
		}
		k.waiting, err = k.Source.Read(ctx)
		return err
	}
	k.taken, k.waiting = append(k.taken, k.waiting[0]), k.waiting[1:]
	return nil
}

// Until reads until a condition holds, and returns the source's error if that comes first. An error ends the task attempt.
func (k *Topics) Until(fact func() bool) error {
	k.t.Helper()
	ctx, cancel := context.WithTimeout(k.t.Context(), timeLimit)
	defer cancel()
	for !fact() {
		if err := k.step(ctx); ctx.Err() != nil {
			k.t.Fatalf("timed out after %d records", len(k.Records))
		} else if err != nil {
			k.Stop()
			return err
		}
	}
	return nil
}

// Must is Until that fails the test.
func (k *Topics) Must(fact func() bool) {
	k.t.Helper()
	if err := k.Until(fact); err != nil {
		k.t.Fatal(err)
	}
}

// Fails reads until the source's error.
func (k *Topics) Fails() error { return k.Until(func() bool { return false }) }

// Next waits for n more durable records, and for the source offset after them.
func (k *Topics) Next(n int) []connect.Record {
	k.t.Helper()
	k.Must(func() bool { return len(k.Records) >= k.shown+n })
	k.shown += n
	return k.Records[k.shown-n : k.shown]
}

// Expect compares the next records, as Show writes them.
func (k *Topics) Expect(want ...string) {
	k.t.Helper()
	for i, r := range k.Next(len(want)) {
		if got := Show(r); got != want[i] {
			k.t.Fatalf("record %d is\n%.2000s, want\n%.2000s", i, got, want[i])
		}
	}
}

// Show is the table, the key, and the operation followed by the row; or the value where that is no envelope.
func Show(r connect.Record) string {
	front := r.Topic[strings.LastIndexByte(r.Topic, '.')+1:] + " " + string(data.AppendJSON(nil, r.Key)) + " "
	if r.Bad != nil {
		return "bad: " + r.Bad.Error()
	} else if c, ok := change.Of(r.Value); ok {
		return front + c.Op + " " + string(data.AppendJSON(nil, c.After))
	}
	return front + string(data.AppendJSON(nil, r.Value))
}

func (k *Topics) store(r connect.Record) {
	if at := (connect.Position{Where: r.Position.Where, At: r.Position.At}); r.Topic != "" && !k.written[at] {
		k.Records = append(k.Records, r)
		if at.Where != "" {
			k.written[at] = true
		}
	}
}

// Ack makes all records that were taken durable, with their source offsets.
func (k *Topics) Ack() {
	k.t.Helper()
	if moved := k.flush(-1); k.Source.Acked(k.t.Context(), moved) != nil {
		k.t.Fatal("the source takes no acknowledgement")
	}
}

// flush stores all records, and the given number of source offsets, in the order that a node uses; -1: all.
func (k *Topics) flush(rows int) (moved []connect.Position) {
	k.t.Helper()
	at, gone := map[string]connect.Position{}, map[string]connect.Position{}
	for _, r := range k.taken {
		p := r.Position
		last, known := at[p.Where]
		if !known {
			last = k.Positions[p.Where]
		}
		if k.store(r); p.Gone {
			gone[p.Where] = p
		} else if order := p.At.Compare(last.At); p.Where != "" && (order < 0 || order == 0 && r.Topic != "") {
			k.t.Fatalf("%v follows %v", p, last)
		} else if p.Where != "" {
			at[p.Where] = p
		}
	}
	byWhere := func(a, b connect.Position) int { return strings.Compare(a.Where, b.Where) }
	moved = append(slices.SortedFunc(maps.Values(at), byWhere), slices.SortedFunc(maps.Values(gone), byWhere)...)
	k.taken = nil
	if rows >= 0 {
		moved = moved[:min(rows, len(moved))]
	}
	for _, p := range moved {
		if k.Positions[p.Where] = p; p.Gone {
			delete(k.Positions, p.Where)
		}
		maps.DeleteFunc(k.written, func(w connect.Position, _ bool) bool {
			return w.Where == p.Where && (p.Gone || w.At.Compare(p.At) <= 0)
		})
	}
	return moved
}

// Crash ends the task attempt. Of the unacknowledged records, either each partition keeps a random prefix, or all are kept and
// the source offsets are truncated.
func (k *Topics) Crash(random *rand.Rand) {
	if random.IntN(4) == 0 {
		k.flush(random.IntN(3))
	}
	var kept [partitions]int
	for p := range kept {
		kept[p] = random.IntN(len(k.taken) + 1)
	}
	for i, r := range k.taken {
		if i < kept[crc32.ChecksumIEEE(data.AppendJSON(nil, r.Key))%partitions] {
			k.store(r)
		}
	}
	k.Stop()
}

// Take reads n more records of a kind without acknowledging them, unless the source waits for that.
func (k *Topics) Take(n int, kind func(connect.Record) bool) {
	k.t.Helper()
	seen := len(k.taken)
	k.Must(func() bool {
		if len(k.taken) > seen && k.taken[seen].Topic != "" && kind(k.taken[seen]) {
			n--
		}
		seen = len(k.taken)
		return n <= 0
	})
}

// Any takes records of all kinds.
func Any(connect.Record) bool { return true }

func isRead(r connect.Record) bool { return toChange(r).Op == change.OpRead }

func toChange(r connect.Record) Change {
	c, _ := change.Of(r.Value)
	id, _ := r.Key.Field("id")
	version, _ := c.After.Field("version")
	n, _ := version.Tree.(int32)
	return Change{Key: fmt.Sprint(id.Tree), Op: c.Op, Version: int(n)}
}

// Storm crashes task attempts under load on a table of at least 2,000 rows, and fails the test unless the records have each
// change exactly once. Most attempts end within the snapshot, or while they catch up with the log to resume the snapshot.
func (k *Topics) Storm(load *Load, seed uint64) {
	k.t.Helper()
	random := rand.New(rand.NewPCG(seed, 2))
	// The load comes in bursts, so that a slow machine does not fall behind forever.
	during := func(steps int, read func()) {
		var writing sync.WaitGroup
		defer writing.Wait()
		writing.Go(func() {
			if err := load.burst(steps); err != nil {
				k.t.Errorf("load: %v", err)
			}
		})
		read()
	}
	for life := range 10 {
		kind := isRead
		if life%3 == 2 {
			kind = Any
		}
		during(30, func() { k.Take(1+random.IntN(60), kind) })
		if random.IntN(3) > 0 {
			k.Ack()
		}
		during(10, func() { k.Take(1+random.IntN(80), kind) })
		k.Crash(random)
	}
	during(30, func() { k.Must(func() bool { return !k.reading() }) })
	during(40, func() {
		for range 2 {
			k.Take(50, Any)
			k.Crash(random)
		}
	})
	k.expectHistory(load.End(k.t), seed)
}

// reading reports whether a snapshot is under way.
func (k *Topics) reading() bool {
	for where := range k.Positions {
		if strings.Count(where, "/") == 3 {
			return true
		}
	}
	return false
}

func (k *Topics) expectHistory(table map[string]int, seed uint64) {
	k.t.Helper()
	var history []Change
	k.Must(func() bool {
		for _, r := range k.Records[len(history):] {
			history = append(history, toChange(r))
		}
		return len(history) > 0 && history[len(history)-1].Version == Last
	})
	if faults, lacking := Faults(history, table); len(faults)+lacking > 0 {
		k.t.Fatalf("seed %d: of %d records, %d rows are not as in the table, and: %q", seed, len(history), lacking, faults)
	}
}
