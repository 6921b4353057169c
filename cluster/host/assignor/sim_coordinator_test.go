package assignor

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
)

// coordinator plays Kafka's classic group protocol for static members, whose rebalance timeout is their session.
type coordinator struct {
	w          *world
	members    []*seat // the first one that has joined leads
	generation int32
	state      string // "" is stable
	by         time.Time
	ids        int
}

type seat struct {
	id, instance string
	bid, share   []byte
	expires      time.Time
	joining      func(Joined)
	syncing      func(Synced)
	synced       bool
}

const preparing, completing = "preparing", "completing"

func (c *coordinator) find(id, instance string) (*seat, error) {
	switch i := slices.IndexFunc(c.members, func(s *seat) bool { return s.instance == instance }); {
	case i < 0:
		return nil, fault.UnknownMember
	case id != "" && c.members[i].id != id:
		return nil, fault.FencedInstanceID
	default:
		return c.members[i], nil
	}
}

func (c *coordinator) of(who Who, instance string) (*seat, error) {
	s, err := c.find(who.ID, instance)
	if err == nil && who.Generation != c.generation {
		return nil, fault.IllegalGeneration
	}
	if err == nil {
		s.expires = c.w.now.Add(session)
	}
	return s, err
}

func (c *coordinator) join(id, instance string, bid []byte, answer func(Joined)) {
	s, err := c.find(id, instance)
	if err != nil && id != "" {
		answer(Joined{Err: err})
		return
	}
	quiet := c.state == "" && s != nil && (id == "" || bytes.Equal(bid, s.bid))
	if s == nil {
		s = &seat{instance: instance}
		c.members = append(c.members, s)
	}
	if id == "" {
		c.ids++
		s.id, s.syncing = fmt.Sprint(instance, "-", c.ids), nil
	}
	if s.bid, s.expires = bid, c.w.now.Add(session); quiet {
		answer(Joined{Who: Who{s.id, c.generation}})
		return
	}
	s.joining = answer
	c.prepare()
}

func (c *coordinator) prepare() {
	if c.state != preparing {
		c.state, c.by = preparing, c.w.now.Add(session)
	}
	for _, s := range c.members {
		if s.syncing != nil {
			s.syncing(Synced{Err: fault.RebalanceInProgress})
			s.syncing, s.expires = nil, c.w.now.Add(session)
		}
	}
	if !slices.ContainsFunc(c.members, func(s *seat) bool { return s.joining == nil }) {
		c.begin()
	}
}

func (c *coordinator) begin() {
	c.generation++
	c.state, c.by = completing, c.w.now.Add(session)
	var entries []Entry
	for _, s := range c.members {
		s.synced, entries = false, append(entries, Entry{s.id, s.bid})
	}
	for _, s := range c.members {
		if s.joining != nil {
			s.joining(Joined{Who: Who{s.id, c.generation}, Entries: entries})
			s.joining, s.expires, entries = nil, c.w.now.Add(session), nil
		}
	}
}

func (c *coordinator) sync(q Sync, instance string, answer func(Synced)) {
	s, err := c.of(q.Who, instance)
	if err == nil && c.state == preparing {
		err = fault.RebalanceInProgress
	}
	if err != nil {
		answer(Synced{Err: err})
		return
	}
	if s.syncing, s.synced = answer, true; q.Assigned != nil && c.state == completing {
		c.state = ""
		for i, a := range q.Assigned {
			c.members[i].share = a.Share.Encode()
		}
	}
	for _, s := range c.members {
		if c.state == "" && s.syncing != nil {
			s.syncing(Synced{Assigned: true, Share: s.share})
			s.syncing, s.expires = nil, c.w.now.Add(session)
		}
	}
}

func (c *coordinator) beat(who Who, instance string) error {
	_, err := c.of(who, instance)
	if err == nil && c.state == preparing {
		return fault.RebalanceInProgress
	}
	return err
}

func (c *coordinator) remove(gone func(*seat) bool) {
	before := len(c.members)
	if c.members = slices.DeleteFunc(c.members, gone); len(c.members) < before {
		c.prepare()
	}
}

func (c *coordinator) tick() {
	late := !c.w.now.Before(c.by)
	unsynced := late && c.state != preparing
	c.remove(func(s *seat) bool {
		return s.joining == nil && s.syncing == nil && !c.w.now.Before(s.expires) || unsynced && !s.synced
	})
	if late && !unsynced && c.state == preparing && slices.ContainsFunc(c.members, func(s *seat) bool { return s.joining != nil }) {
		c.begin()
	}
}
