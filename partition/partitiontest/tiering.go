package partitiontest

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
)

const (
	simulatedCluster = "sim"
	disabledVersion  = 2 // of the metadata: tiering is off at first, and each version turns it on or off
)

// tiering is the object store of a run, and the topic's settings for it.
type tiering struct {
	c             *Cluster
	objects       objectstoretest.Memory
	downUntil     time.Time
	settings      config.Tiering
	enabled       []bool // by version of the metadata
	pageEntries   int
	deleteDelayMs int64

	offloaders []*offloader
	running    *offloader // nil while the loop runs

	newest *tiered.List    // of all committed lists
	listed map[string]bool // its keys

	damaged map[string]bool // by key, for each segment that was read: whether the store has changed it
}

var errStoreDown = errors.New("the object store is down")

func newTiering(c *Cluster) *tiering {
	s := &tiering{
		c: c, enabled: []bool{false}, pageEntries: 2 + c.rng.IntN(3), deleteDelayMs: c.rng.Int64N(2) * c.rng.Int64N(2000),
		settings: config.Tiering{SegmentBytes: 200 << c.rng.IntN(7), SegmentMs: 50 + c.rng.Int64N(2000), LocalMs: 1 << c.rng.IntN(13)},
	}
	if c.chance(0.3) {
		s.settings.LocalMs, s.settings.LocalBytes = config.KeepAll, 1<<c.rng.IntN(17)
	}
	if !c.o.Trim {
		c.history.keepMs, c.hold = 1<<50, c.between(0, 2*time.Second)
	}
	s.damaged = map[string]bool{}
	if c.o.Break == ForeignObject {
		name := tiered.Name{Dir: tiered.PartitionDir(simulatedCluster, record.TopicPartition{}), Term: 99, Revision: 99}
		_ = objectstore.PutBytes(context.Background(), &s.objects, name.Key(), nil) // there is no hook yet
	}
	s.objects.SetHook(s.request)
	at := c.between(0, 3*time.Second)
	for toggles := [...]int{1, 1, 1, 1, 2, 3}[c.rng.IntN(6)]; toggles > 0; toggles-- {
		c.after(at, func() { s.enabled = append(s.enabled, !s.wanted()) })
		at += c.between(0, c.o.Chaos/3)
	}
	c.after(c.between(0, c.o.Chaos), func() { s.downUntil = c.now.Add(c.between(0, 4*time.Second)) })
	return s
}

func (s *tiering) wanted() bool { return s.enabled[len(s.enabled)-1] }

func (s *tiering) faulty(p float64) bool {
	return s.c.now.Sub(s.c.start) < s.c.o.Chaos && s.c.chance(p)
}

// request delays the requests of jobs, and fails some before or after their effect. Readers and checkers see no fault.
func (s *tiering) request(_ context.Context, operation, key string) error {
	c := s.c
	if s.running == nil {
		return nil
	}
	latency := c.between(time.Millisecond, 20*time.Millisecond)
	if s.faulty(0.02) {
		latency = c.between(0, 3*time.Second)
	}
	if err := s.running.sleep(latency); err != nil {
		return err
	}
	if c.now.Before(s.downUntil) || s.faulty(0.03) || c.o.Break == NeverSweep && operation == "delete" {
		return errStoreDown
	}
	if c.reached["object-"+operation]++; operation == "delete" && s.listed[key] {
		c.history.fail("P15", "object %s is deleted, and revision %d lists it", key, s.newest.Revision)
	}
	if operation == "put" && c.o.Break == LoseUpload {
		c.after(0, func() { _ = s.objects.Delete(context.Background(), key) })
	}
	if operation == "get" {
		s.damageUnread(key)
	}
	if s.faulty(0.05) {
		c.reached["object-response-lost"]++
		return objectstoretest.ErrResponseLost
	}
	return nil
}

// damageUnread changes a bit in some segments before a job first reads them, as if the store had kept them wrongly.
func (s *tiering) damageUnread(key string) {
	name, _ := tiered.ParseKey(key)
	if _, read := s.damaged[key]; read || name.Level > 0 {
		return
	}
	if s.damaged[key] = s.faulty(0.1) && slices.Contains(s.objects.Keys(), key); s.damaged[key] && s.c.o.Break != SkipVerify {
		s.objects.Damage(key, 0)
		s.c.reached["object-damaged"]++
	}
}

// misreport returns the view that a task gets.
func (s *tiering) misreport(v *segment.View) *segment.View {
	if s.c.o.Break != SweepListed || v.Remote.Empty() || !s.faulty(0.2) {
		return v
	}
	broken, list := *v, *v.Remote
	list.Segments, list.Local, list.Revision = nil, list.Start, list.Revision+1
	broken.Remote = &list
	return &broken
}

// breakRemote breaks what a replica loads.
func (h *host) breakRemote(o *partition.Config) {
	switch l, _ := partition.RemoteOf(o.Rows); {
	case l == nil:
	case h.c.o.Break == ForgetRemote:
		o.Rows = slices.DeleteFunc(o.Rows, func(r state.Row) bool { return r.Kind == partition.RowRemote })
	case h.c.o.Break == ReleaseEarly:
		o.Tail.LogStart = l.End() + 1
	}
}

// stopJobs ends the coroutines that are suspended.
func (s *tiering) stopJobs() {
	for _, o := range s.offloaders {
		if s.running = o; o.stop != nil {
			o.stop()
		}
	}
	s.running = nil
}
