package live

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/millstream-io/millstream/proto/record"
)

const (
	// silenceMs is how long a member may say nothing before it counts as gone.
	silenceMs = 3000
	// handoverMs is how long the groups of a member that is gone are still shown: others take them over meanwhile.
	handoverMs = 5000
)

// Sample is what is known at one moment.
type Sample struct {
	AtMs             int64
	Cluster          string
	Self, Controller record.MemberID
	Seats            []Seat // ascending by id
	Topics           []Shape
	Apps             map[string]Placed // of a cluster: also those whose hosts tell nothing
	Warnings         []string          // see Health

	// Leader is who is known to lead a partition, or 0. It is asked only of those that no Part has.
	Leader func(topic string, p record.Partition) record.MemberID
}

// Seat is a member of the metadata, and what has come from it since the last Sample: at most one of Part, Mute and Lost.
type Seat struct {
	ID       record.MemberID
	Address  string
	Replicas int

	Part *Part
	Mute string // it has answered with this instead
	Lost bool   // it cannot be reached

	HeardMs int64 // when the controller heard of it last; 0: not known
}

// Placed is an application as the metadata has it.
type Placed struct {
	Tasks  int
	Paused bool
}

// Core makes states of samples. The zero value is ready; it is for one goroutine.
type Core struct {
	members map[record.MemberID]*watched
	logs    logs
	offline int64 // partitions, in the last state
}

// watched is one member over time.
type watched struct {
	rates
	firstMs, heardMs, toldMs int64 // when it was first asked, last answered, and last gave a Part
	goneMs                   int64 // 0: it is up
	vague                    bool  // goneMs is only when that was noticed
	mute                     string
}

// Step takes the next sample. Rates are 0 in the first state.
func (c *Core) Step(s Sample) *State {
	is := &State{
		AtMs: s.AtMs, Cluster: s.Cluster, Member: int64(s.Self),
		Health:  Health{Reasons: []string{}, Warnings: append([]string{}, s.Warnings...), Notes: []string{}},
		Members: map[string]Member{}, Topics: make(map[string]Topic, len(s.Topics)), Groups: map[string]Group{},
		Apps: map[string]App{}, Connectors: map[string]Connector{}, Clients: map[string]Client{},
	}
	telling, leaving := c.watch(s)
	leads := c.addTopics(is, s, telling)
	c.addMembers(is, s, leads)
	groups := c.addGroups(is, leaving, telling)
	c.addApps(is, s.Apps, telling, groups)
	addConnectors(is, telling)
	addClients(is, telling)
	return is
}

// watch finds the members whose newest part counts, and those that have only just ceased to tell.
func (c *Core) watch(s Sample) (telling, leaving []*rates) {
	all := make(map[record.MemberID]*watched, len(s.Seats))
	for _, seat := range s.Seats {
		w := cmp.Or(c.members[seat.ID], &watched{firstMs: s.AtMs})
		all[seat.ID] = w
		w.hear(seat, s.AtMs)
		switch {
		case w.tells():
			telling = append(telling, &w.rates)
		case w.part != nil && s.AtMs-w.toldMs <= handoverMs:
			leaving = append(leaving, &w.rates)
		}
	}
	c.members = all
	return telling, leaving
}

func (w *watched) hear(s Seat, nowMs int64) {
	switch {
	case s.Part != nil:
		w.take(s.Part)
		w.heardMs, w.toldMs, w.goneMs, w.mute = nowMs, nowMs, 0, ""
	case s.Mute != "":
		w.heardMs, w.goneMs, w.mute = nowMs, 0, s.Mute
	case w.goneMs == 0 && (s.Lost || nowMs-max(w.firstMs, w.heardMs) > silenceMs):
		w.goneMs, w.vague, w.mute = cmp.Or(w.heardMs, w.firstMs), w.heardMs == 0, ""
	}
	if w.goneMs != 0 && w.vague && s.HeardMs != 0 {
		w.goneMs, w.vague = min(w.goneMs, s.HeardMs), false
	}
}

func (w *watched) tells() bool { return w.part != nil && w.goneMs == 0 && w.mute == "" }

// addTopics returns how many partitions members lead that they have not told of.
func (c *Core) addTopics(is *State, s Sample, telling []*rates) (leads map[record.MemberID]int64) {
	c.logs.begin(s.Topics)
	rate := map[string]float64{}
	for _, r := range telling {
		for i, log := range r.part.Logs {
			if c.logs.take(log) && r.logs[i] > 0 {
				rate[log.Topic] += r.logs[i]
			}
		}
	}
	leads = map[record.MemberID]int64{}
	for _, shape := range s.Topics {
		e := c.logs.topics[shape.Name]
		t := Topic{
			Partitions: int64(shape.Partitions), Replicas: int64(shape.Replicas), Internal: shape.Internal,
			Records: e.records(), Rate: add(0, rate[shape.Name]),
		}
		for p := range e.partitions {
			if e.partitions[p].round == c.logs.round {
				continue
			}
			if id := s.Leader(shape.Name, record.Partition(p)); c.members[id] != nil && c.members[id].goneMs == 0 {
				leads[id]++
			} else {
				t.Offline++
			}
		}
		is.Topics[shape.Name], is.Health.Troubled = t, is.Health.Troubled+t.Offline
	}
	// One sample without a leader is an election, or a new topic.
	if offline := is.Health.Troubled; offline > 0 && c.offline > 0 {
		is.Health.Reasons = append(is.Health.Reasons, fmt.Sprintf("partitions without a leader: %d", offline))
	}
	c.offline = is.Health.Troubled
	return leads
}

func (c *Core) addMembers(is *State, s Sample, leads map[record.MemberID]int64) {
	h := &is.Health
	for _, seat := range s.Seats {
		w, id := c.members[seat.ID], strconv.FormatUint(uint64(seat.ID), 10)
		m := Member{
			Address: seat.Address, Controller: seat.ID == s.Controller && w.goneMs == 0, Up: w.goneMs == 0, GoneSinceMs: w.goneMs,
			Error: w.mute, Leads: leads[seat.ID], Replicas: int64(seat.Replicas), FreeBytes: -1,
		}
		whose := ""
		if len(s.Seats) > 1 {
			whose = "member " + id + ": "
		}
		switch {
		case !m.Up:
			h.Reasons = append(h.Reasons, "member "+id+" is gone")
		case w.mute != "":
			h.Notes = append(h.Notes, "member "+id+" tells no figures: "+w.mute)
		case w.tells():
			m.FreeBytes = w.part.FreeBytes
			for _, log := range w.part.Logs {
				m.Leads += int64(len(log.Bounds))
			}
			h.add(whose, w.part)
		}
		is.Members[id] = m
	}
	h.OK = len(h.Reasons) == 0
}

func (h *Health) add(whose string, p *Part) {
	for _, reason := range p.Reasons {
		h.Reasons = append(h.Reasons, whose+reason)
	}
	for _, note := range p.Notes {
		h.Notes = append(h.Notes, whose+note)
	}
	h.Damaged += p.Damaged
	h.Troubled += p.Troubled
}
