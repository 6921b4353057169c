package tiering

import (
	"cmp"
	"context"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
)

// ownerCheck is the actor's side of the ownership: it runs the checks, and has their results.
type ownerCheck struct {
	owner   *owner // a running check owns it
	running bool
	dueAt   time.Time
	delay   time.Duration // of the last retry
	stale   bool          // tiered topics have come or gone since the last check began

	found      conflict // by a partition, and not stored yet
	conflict   conflict
	copiedAt   int64 // see Service.CopiedAt
	takenOver  int64
	cleared    bool // see owner
	started    bool
	keys       string
	keyRemoved int64
	err        error
	used       bool // it has started with its own files, or partitions could use the store, so that no node had a conflict
}

func (c *ownerCheck) current() conflict { return cmp.Or(c.found, c.conflict) }

// checkAccess decides whether partitions may use the store. A node with a conflict does not even probe, so the original sees no trace.
func (s *scheduler) checkAccess(t *placement.Table) {
	if err := s.checkOwner(t); err != nil {
		s.blocked.Store(&err)
		return
	}
	s.checkStore(t)
	s.own.used = s.own.used || *s.blocked.Load() == nil
}

// checkOwner starts a check if one is due, and returns why the node must not write to the store.
func (s *scheduler) checkOwner(t *placement.Table) error {
	if s.p.Objects == nil {
		return nil
	}
	c, f, now := &s.own, s.ownerFacts(t), s.p.Now()
	news := c.stale || c.found.Why != "" || f.takenOver > c.takenOver || c.conflict.Copied && f.confirmed ||
		f.found.Why != "" && c.conflict.Why == "" || f.keys != c.keys
	if !c.running && (!now.Before(c.dueAt) || news && c.err == nil) {
		s.startOwnerCheck(f)
	}
	switch why := cmp.Or(c.current(), f.found).Why; {
	case why != "":
		return fault.New(fault.StorageError, "%s", placement.ConflictText(why)).WithHint("%s", placement.TakeOverRemedy)
	case c.cleared:
		return nil
	case c.err != nil:
		return c.err
	}
	return fault.New(fault.StorageError, "the object store %s has not responded yet", s.p.Objects.URL(""))
}

func (s *scheduler) ownerFacts(t *placement.Table) ownerFacts {
	f := ownerFacts{table: t, now: s.p.Now().Unix(), takenOver: max(s.own.takenOver, s.p.TakeOver.Unix()), found: s.own.found}
	f.keys = s.p.Nodes()[s.p.Self].Tiering.Keys
	for _, n := range s.peers {
		f.takenOver, f.confirmed = max(f.takenOver, n.Tiering.TakenOver), f.confirmed || n.Tiering.Owner
	}
	for _, n := range s.peers {
		if n.Tiering.ConflictAt > f.takenOver {
			f.found = cmp.Or(f.found, conflict{Why: n.Tiering.Conflict, At: n.Tiering.ConflictAt})
		}
	}
	return f
}

func (s *scheduler) startOwnerCheck(f ownerFacts) {
	c := &s.own
	if c.running, c.stale = true, false; c.owner == nil {
		c.owner = &owner{dir: s.p.Dir, dirID: s.p.DirID, objects: s.p.Objects}
	}
	o := c.owner
	s.submit(s.upkeep, func() error {
		ctx, cancel := context.WithTimeout(s.ctx, probeTimeout)
		defer cancel()
		return o.check(ctx, f)
	}, func(err error) {
		if c.found == f.found {
			c.found = conflict{}
		}
		if o.TakenOver > c.takenOver {
			s.p.Logger.Info("this cluster has taken over its objects", "at", time.Unix(o.TakenOver, 0).UTC())
			s.topics.searchAt = time.Time{}
		}
		c.keys, c.keyRemoved = o.Keys, o.KeyRemoved
		c.copiedAt = 0
		for _, stored := range o.Conflicts {
			if stored.At > o.TakenOver {
				c.copiedAt = max(c.copiedAt, stored.At)
			}
		}
		begins := o.cleared && !c.cleared
		c.cleared, c.used = o.cleared, c.used || o.started && o.inPlace
		c.running, c.err, c.conflict, c.takenOver, c.started = false, err, o.conflict(), o.TakenOver, o.started
		if err != nil {
			s.totals.Failures++
			c.delay = probeRetries.Next(c.delay)
		} else {
			c.delay = 0
		}
		if c.dueAt = s.p.Now().Add(cmp.Or(c.delay, probeEvery)); begins {
			s.scan()
		}
	})
}

func (c *ownerCheck) report(r *placement.TieringReport) {
	current := c.current()
	if r.Conflict, r.TakenOver, r.Owner = current.Why, c.takenOver, c.used && current.Why == ""; !current.Copied {
		r.ConflictAt = current.At
	}
}
