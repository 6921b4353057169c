package tiering

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

const (
	probeEvery   = 10 * time.Minute
	probeTimeout = 30 * time.Second
)

var probeRetries = backoff.Policy{Min: time.Second, Max: 10 * time.Second}

// probe checks that the object store works, and that all nodes have the same one. Equal URLs do not prove that: a folder may be
// local to each node. So each process writes an object with a random name, reports the name, and looks for those of the others.
//
// During an outage only the probe is retried, however many partitions wait.
type probe struct {
	name, written string // of this process; written is empty until the store has it

	sought  map[record.MemberID]string // the names that were reported when the last probe began
	found   map[string]bool
	err     error
	suspect bool // a job has failed since

	running bool
	endedAt time.Time
	delay   time.Duration // until a retry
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
	switch age := s.p.Now().Sub(p.endedAt); {
	case !maps.Equal(reported, p.sought), age >= probeEvery:
		p.delay = 0
	case failing && age >= p.delay:
		p.delay = probeRetries.Next(p.delay)
	default:
		return
	}
	if p.running, p.suspect = true, false; p.name == "" {
		p.name = fmt.Sprintf("%d-%s", s.p.Self, segmentfile.NewID())
	}
	name, found := p.name, map[string]bool{}
	s.submit(s.upkeep, func() error { return s.exchangeProbes(t.ClusterID, name, found) }, func(err error) {
		if p.running, p.endedAt, p.sought, p.found, p.err = false, s.p.Now(), reported, found, err; err == nil {
			p.written = name
		} else {
			s.totals.Failures++
		}
		s.scan()
	})
}

// exchangeProbes writes this process's object, notes all that the store has, and deletes this node's earlier ones. It blocks.
func (s *scheduler) exchangeProbes(clusterID, name string, found map[string]bool) error {
	ctx, cancel := context.WithTimeout(s.ctx, probeTimeout)
	defer cancel()
	dir := tiered.ClusterDir(clusterID) + "nodes/"
	if err := objectstore.PutBytes(ctx, s.p.Objects, dir+name, []byte(name)); err != nil {
		return err
	}
	for object, err := range s.p.Objects.List(ctx, dir) {
		if err != nil {
			return err
		}
		other := strings.TrimPrefix(object.Key, dir)
		if found[other] = true; other != name && strings.HasPrefix(other, fmt.Sprintf("%d-", s.p.Self)) {
			_ = s.p.Objects.Delete(ctx, object.Key) // uploads need not wait for it, and the next probe tries again
		}
	}
	return nil
}

// storeProblem returns why the store must not be used, or nil.
func (s *scheduler) storeProblem(t *placement.Table, nodes placement.Nodes) error {
	p := &s.probe
	switch {
	case s.p.Objects == nil:
		return noStore(fault.StorageError, s.p.Self)
	case p.err != nil:
		return p.err
	case p.written == "":
		return fault.New(fault.StorageError, "the object store %s has not responded yet", s.p.Objects.URL(""))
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
