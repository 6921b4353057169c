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
	patience   = 2 * time.Minute
	partitions = 3
)

// Topics is what a member keeps of a source over its lives.
type Topics struct {
	Plugin    connect.Plugin
	Task      connect.Task
	Records   []connect.Record // durable
	Positions map[string]connect.Position
	Source    connect.Source // the current life; nil: none

	t       testing.TB
	written map[connect.Position]bool // of records behind Positions
	taken   []connect.Record          // and not durable yet
	waiting []connect.Record
	shown   int
}

// NewTopics has nothing yet. Its last life ends with the test.
func NewTopics(t testing.TB, p connect.Plugin, task connect.Task) *Topics {
	k := &Topics{Plugin: p, Task: task, Positions: map[string]connect.Position{}, t: t, written: map[connect.Position]bool{}}
	t.Cleanup(k.Stop)
	return k
}

// Stop ends the current life, if there is one. What is not durable is lost.
func (k *Topics) Stop() {
	if k.Source != nil {
		_ = k.Source.Close() // it writes nothing
	}
	k.Source, k.taken, k.waiting = nil, nil, nil
}

// step takes the next record, if one comes soon. It begins a life where there is none, and acknowledges whenever it has to wait.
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

// Until reads until a fact holds, and returns the source's error if that comes first. The life is then over.
func (k *Topics) Until(fact func() bool) error {
	k.t.Helper()
	ctx, cancel := context.WithTimeout(k.t.Context(), patience)
	defer cancel()
	for !fact() {
		if err := k.step(ctx); ctx.Err() != nil {
			k.t.Fatalf("waited in vain, behind %d records", len(k.Records))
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

// Next waits for n more durable records, and for the position behind them.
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

// Show is the table, the key, and the operation with the row behind it; or the value where that is no envelope.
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
		if k.Records = append(k.Records, r); at.Where != "" {
			k.written[at] = true
		}
	}
}

// Ack makes all that is taken durable, with its positions.
func (k *Topics) Ack() {
	k.t.Helper()
	if moved := k.flush(-1); k.Source.Acked(k.t.Context(), moved) != nil {
		k.t.Fatal("the source takes no acknowledgement")
	}
}

// flush stores all records, and so many of their positions, in the order of a member; -1: all.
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
	if k.taken = nil; rows >= 0 {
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

// Crash ends the life. Of what was not acknowledged each partition keeps a first part of its own, or all keep everything and the
// positions are cut off.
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

func isRead(r connect.Record) bool { return tell(r).Op == change.OpRead }

func tell(r connect.Record) Told {
	c, _ := change.Of(r.Value)
	id, _ := r.Key.Field("id")
	version, _ := c.After.Field("version")
	n, _ := version.Tree.(int32)
	return Told{Key: fmt.Sprint(id.Tree), Op: c.Op, Version: int(n)}
}

// Storm has lives crash under a load on a table of at least 2,000 rows, and fails the test unless the records tell its story once.
// Most lives end within the snapshot, or while they catch up with the log in order to go on with it.
func (k *Topics) Storm(load *Load, seed uint64) {
	k.t.Helper()
	random := rand.New(rand.NewPCG(seed, 2))
	// The load comes in bursts, so that a slow machine does not fall behind for ever.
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
	k.expectStory(load.End(k.t), seed)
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

func (k *Topics) expectStory(table map[string]int, seed uint64) {
	k.t.Helper()
	var story []Told
	k.Must(func() bool {
		for _, r := range k.Records[len(story):] {
			story = append(story, tell(r))
		}
		return len(story) > 0 && story[len(story)-1].Version == Last
	})
	if faults, lacking := Faults(story, table); len(faults)+lacking > 0 {
		k.t.Fatalf("seed %d: of %d records, %d rows are not as in the table, and: %q", seed, len(story), lacking, faults)
	}
}
