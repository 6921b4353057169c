package tiering

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

const (
	probeEvery   = 10 * time.Minute
	glanceEvery  = 20 * time.Second // twice within the default delay of deletions
	twinWatch    = 2 * time.Minute
	probeTimeout = 30 * time.Second
)

var probeRetries = backoff.Policy{Min: time.Second, Max: 10 * time.Second}

// probe checks that the object store works, and that all nodes have the same one. Equal URLs do not prove that: a folder may be
// local to each node. So each process writes an object with a random name, reports the name, and looks for those of the others.
//
// It also finds a copy of a running node's data directory, which has the same ids and would delete the original's objects. A process
// deletes the object of its predecessor, and rewrites its own if that is missing. So one that comes back has a live owner.
//
// During an outage only the probe is retried, however many partitions wait.
type probe struct {
	name, written string // of this process; written is empty until the store has it

	sought  map[record.MemberID]string // the names that were reported when the last probe began
	found   map[string]bool
	err     error
	suspect bool // a job has failed since

	predecessors []string  // this node's other objects that the first probe has deleted
	watchUntil   time.Time // for their return
	twin         bool      // one has returned

	running   bool
	glancedAt time.Time
	endedAt   time.Time
	delay     time.Duration // until a retry
}

// checkStore decides whether partitions may use the store, and starts a probe if one is due.
func (s *scheduler) checkStore(t *placement.Table) {
	p, nodes := &s.probe, s.p.Nodes()
	blocked := s.storeProblem(t, nodes)
	s.blocked.Store(&blocked)
	if s.p.Objects == nil || p.running {
		return
	}
	reported, failing := map[record.MemberID]string{}, p.err != nil || p.suspect
	for id, m := range t.Members {
		if name := nodes[id].Tiering.Probe; id != s.p.Self && !m.Away && name != "" {
			reported[id], failing = name, failing || !p.found[name]
		}
	}
	now := s.p.Now()
	switch age := now.Sub(p.endedAt); {
	case !maps.Equal(reported, p.sought), age >= probeEvery, age >= glanceEvery && p.endedAt.Before(p.watchUntil):
		p.delay = 0
	case failing && age >= p.delay:
		p.delay = probeRetries.Next(p.delay)
	default:
		s.glance(t, now)
		return
	}
	s.startProbe(t, reported)
}

func probesDir(t *placement.Table) string { return tiered.ClusterDir(t.ClusterID) + "nodes/" }

// glance looks up this process's object, which costs a fraction of a probe.
func (s *scheduler) glance(t *placement.Table, now time.Time) {
	p := &s.probe
	if now.Sub(p.glancedAt) < glanceEvery {
		return
	}
	key := probesDir(t) + p.name
	s.submitProbe(func(ctx context.Context) error {
		_, err := s.p.Objects.Stat(ctx, key)
		return err
	}, func(err error) { p.suspect = p.suspect || err != nil })
}

func (s *scheduler) startProbe(t *placement.Table, reported map[record.MemberID]string) {
	p := &s.probe
	if p.suspect = false; p.name == "" {
		p.name = fmt.Sprintf("%d-%s", s.p.Self, segmentfile.NewID())
	}
	name, found := p.name, map[string]bool{}
	var deleted []string
	s.submitProbe(func(ctx context.Context) (err error) {
		deleted, err = s.exchangeProbes(ctx, probesDir(t), name, found)
		return err
	}, func(err error) {
		p.endedAt, p.sought, p.found, p.err = s.p.Now(), reported, found, err
		switch {
		case err != nil:
			s.totals.Failures++
		case p.written == "":
			p.written, p.predecessors, p.watchUntil = name, deleted, p.endedAt.Add(twinWatch)
		case slices.ContainsFunc(p.predecessors, func(name string) bool { return found[name] }):
			p.twin, p.watchUntil = true, p.endedAt.Add(twinWatch)
		case !p.endedAt.Before(p.watchUntil):
			p.twin = false
		}
		s.scan()
	})
}

func (s *scheduler) submitProbe(work func(context.Context) error, done func(error)) {
	s.probe.running = true
	s.submit(s.upkeep, func() error {
		ctx, cancel := context.WithTimeout(s.ctx, probeTimeout)
		defer cancel()
		err := work(ctx)
		if err != nil && ctx.Err() != nil {
			return fault.New(fault.StorageError, "the object store does not respond: %w", err)
		}
		return err
	}, func(err error) {
		s.probe.running, s.probe.glancedAt = false, s.p.Now()
		done(err)
	})
}

// exchangeProbes writes this process's object, notes all that the store has, and deletes this node's others. It blocks.
func (s *scheduler) exchangeProbes(ctx context.Context, dir, name string, found map[string]bool) (deleted []string, err error) {
	if err := putUnlessLocked(ctx, s.p.Objects, dir+name, []byte(name)); err != nil {
		return nil, err
	}
	for object, err := range s.p.Objects.List(ctx, dir) {
		if err != nil {
			return nil, err
		}
		other := strings.TrimPrefix(object.Key, dir)
		found[other] = true
		// Uploads need not wait for a deletion that fails; the next probe tries again.
		if other != name && strings.HasPrefix(other, fmt.Sprintf("%d-", s.p.Self)) && s.p.Objects.Delete(ctx, object.Key) == nil {
			deleted = append(deleted, other)
		}
	}
	return deleted, nil
}

// storeProblem returns why the store must not be used, or nil.
func (s *scheduler) storeProblem(t *placement.Table, nodes placement.Nodes) error {
	p := &s.probe
	switch {
	case s.p.Objects == nil:
		return noStore(fault.StorageError, s.p.Self)
	case p.err != nil:
		return p.err
	case p.twin:
		return fault.New(fault.StorageError, "another process uses %s as node %d of this cluster: this data directory is a copy",
			s.p.Objects.URL(""), s.p.Self).WithHint("give the copy its own copy of the objects, or restore a backup instead")
	case p.written == "":
		return fault.New(fault.StorageError, "the object store %s has not responded yet", s.p.Objects.URL(""))
	}
	if err := checkKey(t, nodes, s.p.Self); err != nil {
		return err
	}
	for _, m := range t.MembersByID() {
		switch n := nodes[m.ID]; {
		case m.ID == s.p.Self || m.Away || p.found[n.Tiering.Probe]:
		case n.Reported && !n.Tiering.HasStore:
			return noStore(fault.StorageError, m.ID)
		case n.Tiering.Probe == "" || n.Tiering.Probe != p.sought[m.ID]:
			return fault.New(fault.StorageError, "node %d has not shown yet that it reaches the object store", m.ID)
		default:
			return fault.New(fault.StorageError, "nodes %d and %d do not share an object store: what node %d has written is not in %s",
				s.p.Self, m.ID, m.ID, s.p.Objects.URL("")).WithHint("give all nodes the same bucket, or a folder that all of them mount")
		}
	}
	return nil
}

// checkKey keeps a node from uploading what another could not decrypt. An id is a hash of its key, so equal ids prove equal keys. Each
// probe and glance rereads the key file for the node's report.
func checkKey(t *placement.Table, nodes placement.Nodes, self record.MemberID) error {
	current, _, _ := strings.Cut(nodes[self].Tiering.Keys, " ")
	for _, m := range t.MembersByID() {
		if n := nodes[m.ID]; current != "" && !m.Away && n.Tiering.HasStore && !slices.Contains(strings.Fields(n.Tiering.Keys), current) {
			return fault.New(fault.StorageError, "node %d lacks the key %s, with which node %d encrypts", m.ID, current, self).
				WithHint("give all nodes the same --object-store-key-file")
		}
	}
	return nil
}

// CheckConfigured rejects tiered storage if a node is known to have no object store. Error: fault.InvalidConfig.
func CheckConfigured(t *placement.Table, nodes placement.Nodes) error {
	for _, m := range t.MembersByID() {
		if n := nodes[m.ID]; !m.Away && n.Reported && !n.Tiering.HasStore {
			return noStore(fault.InvalidConfig, m.ID)
		}
	}
	return nil
}

func noStore(code fault.Code, node record.MemberID) error {
	return fault.New(code, "remote.storage.enable needs an object store, and node %d has none", node).
		WithHint("start every node with the same --object-store-url (Config.ObjectStore.URL)")
}
