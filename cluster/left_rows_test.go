//go:build node || integration

package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/task"
)

// blindPorts hide how far tombstones have gone, or keep a standby from reading.
type blindPorts struct {
	latePorts
	blind bool
}

func (p blindPorts) Fence(id task.ID, f task.Fence, done func(task.Fenced)) {
	p.Ports.Fence(id, f, func(a task.Fenced) {
		if p.blind {
			a.Tombstones = 0
		}
		done(a)
	})
}

func (p blindPorts) Fetch(id task.ID, f task.Fetch, done func(task.Fetched)) {
	p.late("fetch", func() {
		p.Ports.Fetch(id, f, func(a task.Fetched) {
			if p.blind {
				a.Tombstones = 0
			}
			done(a)
		})
	})
}

// Goal: a key that was deleted while its rows were away, or their standby stalled, stays deleted although compaction has taken
// its tombstone. Method: just that; the control hides from tasks how far tombstones have gone, and the key is back.
func TestDeletedKeysStayDeleted(t *testing.T) {
	integration.Only(t)
	for _, tt := range []struct{ standby, blind bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", tt), func(t *testing.T) {
			if testing.Short() && tt.blind {
				t.Skip("a control")
			}
			var stands atomic.Bool
			held := make(chan func(), 2)
			withHosts(t, 1, func(w *hosts) {
				w.run(1)
				w.shared(1, 0, 0)
				w.sell(1, "x")
				w.counted(w.member(1))
				w.stop(1)
				w.run(2)
				if w.shared(0, 1, 0); tt.standby {
					stands.Store(true)
					w.run(1)
					w.until("the standby", func() bool { return len(held) == 2 })
				}
				w.deleteForGood("0")
				if stands.Store(false); tt.standby {
					(<-held)()
					(<-held)()
					synctest.Wait()
				}
				if w.stop(2); !tt.standby {
					w.run(1)
				}
				if w.shared(1, 0, 0); w.has(1, salesLast, "0") != tt.blind || !w.has(1, salesLast, "1") {
					w.t.Errorf("the deleted key is there: %t, another: %t", w.has(1, salesLast, "0"), w.has(1, salesLast, "1"))
				}
			}, func(n int, c *Config) {
				c.DefaultPartitions, c.StateCleanupDelay = 1, 24*time.Hour
				c.taskPorts = func(p task.Ports) task.Ports {
					return blindPorts{latePorts{p, func(string) bool { return n == 1 && stands.Load() }, held}, tt.blind}
				}
			})
		})
	}
}

// deleteForGood deletes a key, and waits until the changelog on node 1 has nothing of it.
func (w *hosts) deleteForGood(key string) {
	const changelog = "app-last-changelog"
	c, second := w.member(1).Client(), "1000"
	altered, err := broker.Await(w.ctx, func(done func([]broker.AlteredConfig)) {
		w.member(1).broker.AlterConfigs(own.Who, []broker.AlterConfig{{Type: broker.ResourceTopic, Name: changelog, Ops: []config.Op{
			{Key: config.KeyDeleteRetentionMs, Verb: config.Set, Value: &second}, {Key: "max.compaction.lag.ms", Verb: config.Set, Value: &second},
		}}}, false, time.Now().Add(time.Minute), done)
	})
	w.ok(cmp.Or(err, altered[0].Err))
	_, err = client.SendNull(w.ctx, c, salesIn, key)
	w.ok(err)
	for n := 0; ; n++ {
		_, err = client.Send(w.ctx, c, salesIn, "another", "y")
		w.ok(err)
		<-time.After(10 * time.Second)
		values := readAll(w.ctx, w.t, c, changelog, 1, salesKeys)
		if values[""] == 0 {
			return
		}
		if n == 300 {
			w.t.Fatal("the tombstone stays")
		}
	}
}

// Goal: rows of a task that lives elsewhere are kept for a while and then deleted, and a store without a changelog that has
// missed records begins empty. Method: all tasks go to another node, come back, and go again.
func TestRowsLeftBehind(t *testing.T) {
	integration.Only(t)
	withHosts(t, 1, func(w *hosts) {
		cache := topology.KV("cache", serde.String, serde.String, topology.ChangelogOff())
		w.build(func(s salesStream) salesStream { s.ToTable(cache); return s }, topology.Standbys(0))
		for i, n := range []int{1, 1, 2, 1, 2} {
			w.run(n)
			w.until("its tasks", func() bool { return w.working(n) == salesTasks })
			if w.has(n, cache, "0") != (i == 1) {
				w.t.Errorf("run %d finds the row of a store without a changelog: %t", i, i != 1)
			}
			w.sell(n, "x")
			w.counted(w.member(n))
			w.stop(n)
		}
		w.run(2)
		began := time.Now()
		for w.databases(1) > 0 && time.Since(began) < time.Minute {
			<-time.After(time.Second)
		}
		if kept := time.Since(began); kept < 9*time.Second || kept > 13*time.Second || w.databases(2) != salesTasks {
			w.t.Errorf("rows were kept for %s, the owner has %d databases", kept, w.databases(2))
		}
	}, func(_ int, c *Config) { c.StateCleanupDelay = 10 * time.Second })
}

// Goal: a reset is rejected while anybody runs the application, and then leaves no row: not on other nodes, and not on one that
// was down. Method: that one gets the tasks when the new changelogs have grown beyond its marks.
func TestResetEverywhere(t *testing.T) {
	integration.Only(t)
	withHosts(t, 1, func(w *hosts) {
		w.run(2, 3)
		w.shared(0, 3, 3)
		_, err := client.Send(w.ctx, w.member(1).Client(), salesIn, "old", "x")
		w.ok(err)
		w.until("the row", func() bool { return w.has(1, salesLast, "old") })
		w.stop(2)
		w.shared(0, 0, 6)
		if _, err := w.member(2).ResetApp(w.ctx, "app", true); !errors.Is(err, fault.NonEmptyGroup) {
			w.t.Errorf("reset while another node runs it: %v", err)
		}
		w.stop(3)
		w.ok(w.member(3).Close())
		if r, err := w.member(1).ResetApp(w.ctx, "app", true); err != nil || len(r.States) < 3 || w.databases(2) > 0 {
			w.t.Fatalf("%+v, %v; %d databases are left", r, err, w.databases(2))
		}
		w.start(3)
		w.build(func(s salesStream) salesStream { return s.Filter(func(k, _ string) bool { return k != "old" }) })
		w.run(1)
		w.shared(6, 0, 0)
		w.sell(1, "x")
		w.counted(w.member(1))
		w.stop(1)
		w.run(3)
		if w.shared(0, 0, 6); w.has(3, salesLast, "old") {
			w.t.Error("a row has outlived the reset")
		}
	})
}
