//go:build node || integration

package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/actors/link/mem"
	"github.com/millstream-io/millstream/cluster/internal/registry"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/avro"
	"github.com/millstream-io/millstream/tests/integration"
)

func withAvro(_ int, c *Config) {
	c.Schemas = map[schema.Type]schema.Language{schema.Avro: avro.Language{}}
}

func namedSchema(name string) schema.Schema {
	return schema.Schema{Text: `{"type":"int","doc":"` + name + `"}`}
}

// between injects faults into all messages that a node sends and receives.
func (w *trio) between(n int, f mem.Faults) {
	for other := 1; other <= w.size; other++ {
		if other != n {
			w.net.Set(record.MemberID(n), record.MemberID(other), f)
			w.net.Set(record.MemberID(other), record.MemberID(n), f)
		}
	}
}

// Goal: all nodes register at once, while leaders are cut off and restarted: each returned id is permanent, none is assigned
// twice or skipped, and every node knows a returned id at once. Method: fake time; one writer at each node.
func TestSchemasOfThree(t *testing.T) {
	integration.Only(t)
	for seed := range uint64(2) {
		synctest.Test(t, func(t *testing.T) {
			w := newNodes(t, 3, seed, withAvro)
			defer w.close()
			w.until("the vote of all", func() bool { return w.voters() == 3 })
			var answers sync.Map
			var count atomic.Int64
			var writers sync.WaitGroup
			ctx, stop := context.WithCancel(t.Context())
			for n := 1; n <= 3; n++ {
				writers.Go(func() {
					for i := 0; ctx.Err() == nil; <-time.After(40 * time.Millisecond) {
						name := fmt.Sprint(n, "-", i)
						v, err := w.member(n).Schemas().Register(ctx, name, namedSchema(name))
						if err != nil {
							continue
						}
						if other, twice := answers.LoadOrStore(v.ID, name); twice {
							t.Errorf("the id %d is that of %s and of %s", v.ID, other, name)
						}
						count.Add(1)
						i++
						_, err = w.member(n%3+1).Schemas().Version(ctx, name, 1, schema.NotDeleted)
						if schema.CodeOf(err).Status() == 404 {
							t.Errorf("another node does not know of %s: %v", name, err)
						}
					}
				})
			}
			more := func() {
				goal := count.Load() + 12
				w.until("more answers", func() bool { return count.Load() >= goal })
			}
			for round, rng := 0, rand.New(rand.NewPCG(seed, 1)); round < 4; round++ {
				more()
				victim := w.leaderOf(registry.Topic)
				<-time.After(time.Duration(rng.IntN(40)) * time.Millisecond)
				if round%2 == 0 {
					w.between(victim, mem.Faults{Cut: true})
					more()
					w.between(victim, mem.Faults{})
				} else if err := w.member(victim).Close(); err == nil {
					more()
					w.start(victim)
				}
			}
			more()
			stop()
			writers.Wait()
			for n := 1; n <= 3; n++ {
				schemasAreAll(t, w.member(n), &answers)
			}
		})
	}
}

func schemasAreAll(t *testing.T, m *Member, answers *sync.Map) {
	all, err := m.Schemas().Versions(t.Context(), "", schema.AlsoDeleted)
	if err != nil {
		t.Fatal(err)
	}
	stored := map[schema.ID]string{}
	for _, v := range all {
		if stored[v.ID] != "" || int(v.ID) > len(all) || v.Number != 1 {
			t.Errorf("of %d: %+v beside %q", len(all), v, stored[v.ID])
		}
		stored[v.ID] = v.Subject
	}
	for id, name := range answers.Range {
		if stored[id.(schema.ID)] != name {
			t.Errorf("the id %d was answered for %s, and is that of %q", id, name, stored[id.(schema.ID)])
		}
	}
}

// Goal: a node with a queue of registrations does not starve the others, and one that is cut off still returns schemas by id.
// Method: fake time and a network that takes some; four writers at the leader never pause.
func TestSchemasAwayFromTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newNodes(t, 3, 1, withAvro)
		defer w.close()
		w.until("the vote of all", func() bool { return w.voters() == 3 })
		first, err := w.member(1).Schemas().Register(t.Context(), "first", namedSchema("first"))
		if err != nil {
			t.Fatal(err)
		}
		leader := w.leaderOf(registry.Topic)
		away := leader%3 + 1
		w.between(leader, mem.Faults{Delay: 5 * time.Millisecond})
		var writers sync.WaitGroup
		ctx, stop := context.WithCancel(t.Context())
		for n := range 4 {
			writers.Go(func() {
				for i := 0; ctx.Err() == nil; i++ {
					_, _ = w.member(leader).Schemas().Register(ctx, fmt.Sprint(n, "-", i), namedSchema("all"))
				}
			})
		}
		for i := range 3 {
			if _, err := w.member(away).Schemas().Register(t.Context(), fmt.Sprint("away-", i), namedSchema("away")); err != nil {
				t.Error(err)
			}
		}
		stop()
		writers.Wait()
		w.between(away, mem.Faults{Cut: true})
		if s, err := w.member(away).Schemas().Schema(t.Context(), first.ID); err != nil || s.Text != first.Text {
			t.Errorf("the schema of an id: %+v, %v", s, err)
		}
		if _, err := w.member(away).Schemas().Schema(t.Context(), 99999); schema.CodeOf(err).Status() != 500 {
			t.Errorf("an id that it cannot know of: %v", err)
		}
	})
}

// Goal: a program that has not asked for a registry has none, and the error says how to enable it. Method: the zero Config.
func TestNoSchemas(t *testing.T) {
	m, err := Start(t.Context(), Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = m.Close() }()
	if _, err := m.Schemas().Schema(t.Context(), 1); err == nil || !strings.Contains(err.Error(), "Config.Schemas") {
		t.Errorf("got %v", err)
	}
}
