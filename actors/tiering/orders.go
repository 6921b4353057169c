package tiering

import (
	"math"
	"runtime"
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition/offload"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// minScrubCharge is the least bytes that a segment counts, so that the rate also bounds the requests.
const minScrubCharge = 4 << 20

// triggerLasts is how long after a takeover or the removal of a key each new leader reads all footers. It covers a rolling restart.
const triggerLasts = time.Hour

var scrubTimes = offload.ScrubTimes{PassMs: 86_400_000, RecheckMs: 60_000}

// orders is what a scan has decided for all partitions of the node. It is immutable: queued jobs read it when they start.
type orders struct {
	low        []record.MemberID // the nodes that are under disk pressure
	keep       bool              // see offload.Conditions
	takenOver  int64
	inConflict bool
	trigger    int64
}

// notePeers takes the reports of the other nodes that are not away.
func (s *scheduler) notePeers(t *placement.Table) {
	s.peers = placement.Nodes{}
	for id, n := range s.p.Nodes() {
		if m := t.Members[id]; id != s.p.Self && m != nil && !m.Away {
			s.peers[id] = n
		}
	}
}

// giveOrders lets nothing be deleted while any node has yet to explain what the store has. A partition that was idle in the original
// shows no sign of it, and would otherwise apply its retention before another partition finds one.
func (s *scheduler) giveOrders() {
	o := &orders{keep: s.checking(), takenOver: s.own.takenOver}
	if c := s.own.conflict; c.Why != "" && !c.Copied {
		o.inConflict, o.trigger = true, c.At
	} else if at := max(o.takenOver, s.own.keyRemoved); s.p.Now().Sub(time.Unix(at, 0)) < triggerLasts {
		o.trigger = at
	}
	for id, n := range s.peers {
		if o.keep = o.keep || n.Tiering.Checking; offload.LowOnSpace(n.FreeBytes, n.TotalBytes) {
			o.low = append(o.low, id)
		}
	}
	if s.p.Space != nil && offload.LowOnSpace(s.p.Space()) {
		o.low = append(o.low, s.p.Self)
	}
	if now := s.p.Now(); len(o.low) > 0 && len(s.partitions) > 0 && now.Sub(s.pressureLoggedAt) >= probeEvery {
		s.pressureLoggedAt = now
		s.p.Logger.Warn("disk space is low: uploaded segments are released before their local retention ends", "nodes", o.low)
	}
	s.orders.Store(o)
}

func (s *scheduler) checking() bool {
	for _, p := range s.partitions {
		if p.status.Surveying {
			return true
		}
	}
	return s.topics.unsearched || s.topics.unknown != "" || s.own.cleared && !s.own.started
}

// pressed reports whether a replica of the partition is on a node under disk pressure.
func (o *orders) pressed(t *placement.Table, tp record.TopicPartition) bool {
	return len(o.low) > 0 &&
		slices.ContainsFunc(t.ReplicasOfLog(tp), func(r placement.Replica) bool { return slices.Contains(o.low, r.Member) })
}

// load measures what the pace of uploads depends on.
func (s *scheduler) load() offload.Load {
	l := offload.Load{At: s.p.Now(), Cores: runtime.GOMAXPROCS(0), FreeBytes: math.MaxInt64}
	for r := range s.p.Replicas {
		if v := r.View.Load(); v != nil {
			l.WrittenBytes += v.Committed
		}
	}
	for _, p := range s.partitions {
		l.BacklogBytes += p.status.FullBytes
	}
	noteSpace := func(free, total int64) {
		if free >= 0 && total > 0 {
			l.FreeBytes = min(l.FreeBytes, free)
		}
	}
	for _, n := range s.peers {
		noteSpace(n.FreeBytes, n.TotalBytes)
	}
	if s.p.Space != nil {
		noteSpace(s.p.Space())
	}
	return l
}

// grantScrub lets the partition that has waited longest scrub one segment, if the rate allows it.
func (s *scheduler) grantScrub() {
	if s.p.ScrubRate <= 0 || s.p.Now().Before(s.scrubAt) {
		return
	}
	var next *ledPartition
	for tp, p := range s.partitions {
		switch {
		case !p.status.WantsScrub:
		case s.mayScrub(tp):
			return
		case next == nil || p.scrubbedAt.Before(next.scrubbedAt):
			next = p
		}
	}
	s.scrubbing.Store(next)
}

func (s *scheduler) mayScrub(tp record.TopicPartition) bool {
	p := s.scrubbing.Load()
	return p != nil && p.Partition == tp
}

func (s *scheduler) chargeScrub(p *ledPartition, bytes int64) {
	seconds := float64(max(bytes, minScrubCharge)) / float64(s.p.ScrubRate)
	p.scrubbedAt = s.p.Now()
	s.scrubAt = p.scrubbedAt.Add(time.Duration(seconds * float64(time.Second)))
	s.scrubbing.Store(nil)
}
