package live

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/millstream-io/millstream/proto/record"
)

const (
	// silenceMs is how long a node may be silent before it counts as down.
	silenceMs = 3000
	// handoverMs is how long the groups of a node that is down are still shown, while other nodes take them over.
	handoverMs = 5000
)

// Sample is the input of one Step.
type Sample struct {
	AtMs             int64
	Cluster          string
	Self, Controller record.MemberID
	Seats            []NodeSample // ascending by id
	Topics           []Shape
	Apps             map[string]Placed // in a cluster: includes those whose hosts report nothing
	Warnings         []string          // see Health

	// Leader returns the known leader of a partition, or 0. It is called only for partitions that no Part covers.
	Leader func(topic string, p record.Partition) record.MemberID
}

// NodeSample is the sample of one node in the metadata: what has arrived from it since the last Sample. At most one of Part, Mute and
// Lost is set.
type NodeSample struct {
	ID       record.MemberID
	Address  string
	Replicas int

	Part *Part
	Mute string // the error that it returned instead of a Part
	Lost bool   // it cannot be reached

	HeardMs int64 // its last heartbeat at the controller; 0 if unknown
}

// Placed is an application as recorded in the metadata.
type Placed struct {
	Tasks  int
	Paused bool
}

// Core computes states from samples. The zero value is ready; it is not safe for concurrent use.
type Core struct {
	members map[record.MemberID]*watched
	logs    logs
	offline int64 // partitions, in the last state
	rated   bool  // the last state's rates are whole: no node has just begun or ceased to report
	waits   map[reader]waits
}

// watched tracks one node across samples.
type watched struct {
	rates
	firstMs, heardMs, reportedMs int64 // when it was first polled, last responded, and last sent a Part
	goneMs                       int64 // 0: it is up
	estimated                    bool  // goneMs is only an estimate
	mute                         string
}

// Step takes the next sample. Rates are 0 in the first state.
func (c *Core) Step(s Sample) *State {
	is := &State{
		AtMs: s.AtMs, Cluster: s.Cluster, Member: int64(s.Self),
		Health:  Health{Reasons: []string{}, Warnings: append([]string{}, s.Warnings...), Notes: []string{}},
		Members: map[string]Member{}, Topics: make(map[string]Topic, len(s.Topics)), Groups: map[string]Group{},
		Apps: map[string]App{}, Connectors: map[string]Connector{}, Clients: map[string]Client{},
	}
	reporting, leaving := c.watch(s)
	leads := c.addTopics(is, s, reporting)
	c.addMembers(is, s, leads)
	groups := c.addGroups(is, leaving, reporting)
	c.addApps(is, s.Apps, reporting, groups)
	onlyBlocked := addBlockedActors(is, reporting, addWorkers(is, reporting))
	addConnectors(is, reporting)
	c.addDelays(is, groups, onlyBlocked)
	addClients(is, reporting)
	dropJobTraffic(is, reporting)
	return is
}

// watch returns the nodes whose latest part is valid, and those that have only just stopped reporting.
func (c *Core) watch(s Sample) (reporting, leaving []*rates) {
	all := make(map[record.MemberID]*watched, len(s.Seats))
	c.rated = true
	for _, seat := range s.Seats {
		w := cmp.Or(c.members[seat.ID], &watched{firstMs: s.AtMs})
		all[seat.ID] = w
		reported := w.reports()
		w.update(seat, s.AtMs)
		if w.reports() && !w.rated || reported && !w.reports() {
			c.rated = false
		}
		switch {
		case w.reports():
			reporting = append(reporting, &w.rates)
		case w.part != nil && s.AtMs-w.reportedMs <= handoverMs:
			leaving = append(leaving, &w.rates)
		}
	}
	c.members = all
	return reporting, leaving
}

func (w *watched) update(s NodeSample, nowMs int64) {
	switch {
	case s.Part != nil:
		w.take(s.Part)
		w.heardMs, w.reportedMs, w.goneMs, w.mute = nowMs, nowMs, 0, ""
	case s.Mute != "":
		w.heardMs, w.goneMs, w.mute = nowMs, 0, s.Mute
	case w.goneMs == 0 && (s.Lost || nowMs-max(w.firstMs, w.heardMs) > silenceMs):
		w.goneMs, w.estimated, w.mute = cmp.Or(w.heardMs, w.firstMs), w.heardMs == 0, ""
	}
	if w.goneMs != 0 && w.estimated && s.HeardMs != 0 {
		w.goneMs, w.estimated = min(w.goneMs, s.HeardMs), false
	}
}

func (w *watched) reports() bool { return w.part != nil && w.goneMs == 0 && w.mute == "" }

// addTopics returns, by node, how many partitions it leads but has not reported.
func (c *Core) addTopics(is *State, s Sample, reporting []*rates) (leads map[record.MemberID]int64) {
	c.logs.begin(s.Topics)
	sums := make(map[string]logSum, len(s.Topics))
	for _, r := range reporting {
		for i, log := range r.part.Logs {
			if c.logs.take(log) {
				sums[log.Topic] = sums[log.Topic].plus(log, r.logs[i])
			}
		}
	}
	leads = map[record.MemberID]int64{}
	for _, shape := range s.Topics {
		e, sum := c.logs.topics[shape.Name], sums[shape.Name]
		e.complete = true
		t := Topic{
			Partitions: int64(shape.Partitions), Replicas: int64(shape.Replicas), Internal: shape.Internal, Mirror: shape.Mirror,
			Records: e.records(), Rate: add(0, sum.rate), Bytes: sum.bytes, RemoteBytes: sum.remoteBytes, Retention: shape.Retention,
		}
		for p := range e.partitions {
			if e.partitions[p].round == c.logs.round {
				continue
			}
			e.complete, t.Bytes = false, unknown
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

// logSum adds up what the leaders of a topic report.
type logSum struct {
	rate               float64
	bytes, remoteBytes int64
}

func (s logSum) plus(log Log, rate float64) logSum {
	sum := logSum{s.rate + rate, unknown, s.remoteBytes + log.RemoteBytes}
	if log.Bytes != nil && s.bytes >= 0 {
		sum.bytes = s.bytes + *log.Bytes
	}
	return sum
}

// usage returns the cores and the memory of a node's process, as far as they are known.
func (r *rates) usage() (cpu float64, memoryBytes int64) {
	if r.part.MemoryBytes <= 0 {
		return unknown, unknown
	}
	return knownIf(r.rated, add(0, r.of(nodeCPU, "", ""))), r.part.MemoryBytes
}

func (c *Core) addMembers(is *State, s Sample, leads map[record.MemberID]int64) {
	h := &is.Health
	for _, seat := range s.Seats {
		w, id := c.members[seat.ID], strconv.FormatUint(uint64(seat.ID), 10)
		m := Member{
			Address: seat.Address, Controller: seat.ID == s.Controller && w.goneMs == 0, Up: w.goneMs == 0, GoneSinceMs: w.goneMs,
			Error: w.mute, Leads: leads[seat.ID], Replicas: int64(seat.Replicas), FreeBytes: unknown, CPU: unknown, MemoryBytes: unknown,
		}
		whose := ""
		if len(s.Seats) > 1 {
			whose = "node " + id + ": "
		}
		switch {
		case !m.Up:
			h.Reasons = append(h.Reasons, "node "+id+" is gone")
		case w.mute != "":
			h.Notes = append(h.Notes, "node "+id+" reports no metrics: "+w.mute)
		case w.reports():
			m.FreeBytes = w.part.FreeBytes
			m.CPU, m.MemoryBytes = w.usage()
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
