package task_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/mem"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/task"
)

// Goal: hints find the right sessions, also after a merge was rolled back. Method: seeded times in any order, an operator behind the
// sessions that fails at times, and the sessions of the sorted times.
func TestSessionsWithHints(t *testing.T) {
	const gapMs = 10
	for seed := range uint64(4) {
		rng := rand.New(rand.NewPCG(seed, 0))
		got, times := map[string]int64{}, map[string][]int64{}
		w := newStateWorld(t, nil, func(b *topology.Builder) {
			windows, store := topology.Sessions(gapMs*time.Millisecond).Grace(time.Hour), topology.SessionKV("s", serde.String, serde.Int64)
			results := topology.CountSessions(topology.From(b, numbers).GroupByKey(), windows, store).ToStream()
			topology.TryForEach(results, func(_ context.Context, r topology.Record[topology.Session[string], int64]) error {
				if rng.IntN(8) == 0 {
					return errors.New("not now")
				}
				got[fmt.Sprintln(r.Key.Key, r.Key.Start.UnixMilli(), r.Key.End.UnixMilli())] = r.Value
				return nil
			}, topology.OnError(topology.RetryAfter(time.Millisecond).Always))
		})
		for i := range int64(300) {
			key, ms := fmt.Sprint(rng.IntN(3)), 1+3*i+rng.Int64N(60)
			times[key] = append(times[key], ms)
			w.put("numbers", key, ms, 1)
		}
		w.start()
		for range 500 {
			w.advance(time.Second)
		}
		maps.DeleteFunc(got, func(_ string, count int64) bool { return count == 0 })
		if want := sessionsOf(times, gapMs); !maps.Equal(got, want) {
			t.Fatalf("seed %d: got %v, want %v", seed, got, want)
		}
	}
}

// Goal: a task that returns to a host uses no hint from before it left. Method: two hosts whose databases stay open. The second begins
// a session, and the first gets its next record.
func TestHintsEndWithTheAttempt(t *testing.T) {
	const gapMs = 10
	counts := map[int64]int64{}
	w := newStateWorld(t, nil, func(b *topology.Builder) {
		windows, store := topology.Sessions(gapMs*time.Millisecond).Grace(time.Hour), topology.SessionKV("s", serde.String, serde.Int64)
		topology.CountSessions(topology.From(b, numbers).GroupByKey(), windows, store).ToStream().
			ForEach(func(s topology.Session[string], count int64) { counts[s.Start.UnixMilli()] = count })
	})
	hosts := []state.States{newOpenStates(), newOpenStates()}
	for i, ms := range []int64{100, 200, 205} {
		w.tune = func(c *task.Config) { c.States, c.Shared = hosts[i%2], true }
		w.put("numbers", "k", ms, 1)
		w.start()
		w.advance(time.Second)
		_ = w.core.Close()
	}
	if want := map[int64]int64{100: 1, 200: 2}; !maps.Equal(counts, want) {
		t.Errorf("the sessions are %v, want %v", counts, want)
	}
}

// openStates gives every attempt the same open database, as a node does when they follow each other closely.
type openStates struct {
	state.States
	db openDB
}

func newOpenStates() openStates { return openStates{db: openDB{mem.New(), map[string][]byte{}}} }

func (s openStates) Open(string) (state.StateDB, error) { return s.db, nil }

type openDB struct {
	state.StateDB
	hints map[string][]byte
}

func (openDB) Close() error                { return nil }
func (d openDB) SetHint(key, value []byte) { d.hints[string(key)] = slices.Clone(value) }
func (d openDB) ForgetHints()              { clear(d.hints) }

func (d openDB) Hint(dst, key []byte) ([]byte, bool) {
	value, ok := d.hints[string(key)]
	return append(dst, value...), ok
}

func sessionsOf(times map[string][]int64, gapMs int64) map[string]int64 {
	counts := map[string]int64{}
	for key, all := range times {
		slices.Sort(all)
		first := 0
		for i, ms := range all {
			if i+1 == len(all) || all[i+1]-ms > gapMs {
				counts[fmt.Sprintln(key, all[first], ms)], first = int64(i+1-first), i+1
			}
		}
	}
	return counts
}
