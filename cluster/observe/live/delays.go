package live

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// The values of Delay.LagState. A consumer that keeps up has none.
const (
	LagBehind   = "behind"   // a record has waited for behindMs
	LagBlocked  = "blocked"  // it is behind or stalled in a mailbox because actors are blocked, and serves the others
	LagInactive = "inactive" // it is stalled because it is paused or has no members
	LagStalled  = "stalled"  // records wait in a partition whose committed offset has not moved for stalledMs
)

const (
	// behindMs is above the default commit intervals of Kafka's consumer and of Kafka Streams.
	behindMs = 35_000
	// stalledMs is above that of Kafka Connect.
	stalledMs = 65_000
	// keepWaitsMs is how long the waits of a group outlast its absence, as while its coordinator moves.
	keepWaitsMs = 120_000
)

var severity = []string{"", LagBehind, LagBlocked, LagInactive, LagStalled}

// Delay is a lag as a time, and what it means.
type Delay struct {
	// LagSinceMs is a time at which the oldest unread record was already in the log; 0 if none waits. It does not depend on record
	// timestamps. Unlike a duration, it makes no patch while the cluster is idle.
	LagSinceMs int64  `json:"lag_since_ms,omitempty"`
	LagState   string `json:"lag_state,omitempty"`
}

// ms is how long the oldest unread record has waited, at least.
func (a Delay) ms(nowMs int64) int64 { return nowMs - cmp.Or(a.LagSinceMs, nowMs) }

// worst combines the delays of two partitions or topics.
func (a Delay) worst(b Delay) Delay {
	since := min(cmp.Or(a.LagSinceMs, b.LagSinceMs), cmp.Or(b.LagSinceMs, a.LagSinceMs))
	return Delay{since, severity[max(slices.Index(severity, a.LagState), slices.Index(severity, b.LagState))]}
}

// waits has the partitions of a topic in which a group lags.
type waits struct {
	incarnation uint64 // of the topic
	seenMs      int64
	partitions  []wait // ascending
}

type wait struct {
	backlog
	partition, offset int64
	sinceMs           int64 // since when records wait at this offset
}

// Fork returns a Core without rates that knows how long records have waited, as c does. They share no memory.
func (c *Core) Fork() Core {
	fork := Core{waits: maps.Clone(c.waits)}
	for at, w := range fork.waits {
		w.partitions = slices.Clone(w.partitions)
		for i := range w.partitions {
			w.partitions[i].unread = slices.Clone(w.partitions[i].unread)
		}
		fork.waits[at] = w
	}
	return fork
}

// addDelays adds the delay to each lag of the state. groups has the committed offsets. onlyBlocked has the applications whose only
// problem is blocked actors: the lag of a mailbox counts from the oldest message that waits for one of those.
func (c *Core) addDelays(is *State, groups map[string][]Positions, onlyBlocked map[string]bool) {
	if c.waits == nil {
		c.waits = map[reader]waits{}
	}
	maps.DeleteFunc(c.waits, func(_ reader, w waits) bool { return is.AtMs-w.seenMs > keepWaitsMs || is.AtMs < w.seenMs })
	for name, a := range is.Apps {
		committed := groups[name]
		for _, topic := range slices.Sorted(maps.Keys(a.Inputs)) {
			in := a.Inputs[topic]
			t, _ := find(&committed, topic, func(p Positions) string { return p.Topic })
			in.Delay = c.delay(is.AtMs, reader{name, topic}, c.logs.topics[topic].fromStart(t.At), a.State == appPaused)
			if _, _, isMailbox := mailbox.ParseTopic(topic); isMailbox && onlyBlocked[name] && in.LagState != "" {
				in.LagState = LagBlocked
			}
			a.Inputs[topic], a.Delay = in, a.worst(in.Delay)
		}
		is.Apps[name] = a
	}
	for name, g := range is.Groups {
		c.addGroupDelay(is, name, g, groups[name])
	}
}

// addGroupDelay also gives a sink the lag of its group.
func (c *Core) addGroupDelay(is *State, name string, g Group, committed []Positions) {
	owner, ofSink := strings.CutPrefix(g.Owner, "connector:")
	sink, inactive := is.Connectors[owner], g.Members == 0
	if ofSink {
		inactive = sink.State != connectorRunning && sink.State != connectorFailed
	}
	for _, t := range committed {
		read, exists := g.Topics[t.Topic]
		if !exists {
			continue
		}
		if in, ofApp := is.Apps[name].Inputs[t.Topic]; ofApp {
			read.Delay = in.Delay
		} else {
			read.Delay = c.delay(is.AtMs, reader{name, t.Topic}, t.At, inactive)
		}
		g.Topics[t.Topic], g.Delay = read, g.worst(read.Delay)
		if ofSink {
			in := sink.Topics[t.Topic]
			in.Delay = read.Delay
			sink.Topics[t.Topic] = in
		}
	}
	is.Groups[name] = g
	if ofSink {
		sink.Lag, sink.Delay = new(g.Lag), g.Delay
		is.Connectors[owner] = sink
	}
}

// delay tracks the partitions of one topic, and returns the delay of the worst.
func (c *Core) delay(nowMs int64, at reader, committed [][3]int64, inactive bool) (d Delay) {
	e, was := c.logs.topics[at.topic], c.waits[at]
	if e == nil {
		return d
	}
	is, stalled := waits{incarnation: e.incarnation, seenMs: nowMs, partitions: make([]wait, 0, len(was.partitions))}, false
	for _, p := range committed {
		b := e.at(p[0])
		if b == nil || p[1] < 0 {
			continue
		}
		var w wait
		i, known := slices.BinarySearchFunc(was.partitions, p[0], func(w wait, n int64) int { return cmp.Compare(w.partition, n) })
		if known = known && was.incarnation == e.incarnation; known {
			w = was.partitions[i]
		}
		if !known || w.offset != p[1] {
			w.partition, w.offset, w.sinceMs = p[0], p[1], nowMs
		}
		if b.round != 0 { // else the leader's first report is still to come
			w.track(nowMs, b.end, b.heldFrom(p[1]))
		}
		if len(w.unread) > 0 {
			is.partitions = append(is.partitions, w)
			d.LagSinceMs, stalled = min(cmp.Or(d.LagSinceMs, nowMs), w.unread[0].atMs), stalled || nowMs-w.sinceMs >= stalledMs
		}
	}
	if len(is.partitions) == 0 {
		delete(c.waits, at)
		return d
	}
	c.waits[at] = is
	switch {
	case inactive && stalled:
		d.LagState = LagInactive
	case stalled:
		d.LagState = LagStalled
	case d.ms(nowMs) >= behindMs:
		d.LagState = LagBehind
	}
	return d
}

// fromStart has an offset for each partition: the committed one, or else 0, as unread assumes.
func (e *extent) fromStart(committed [][3]int64) [][3]int64 {
	if e == nil {
		return nil
	}
	all := make([][3]int64, len(e.partitions))
	for n := range all {
		all[n][0] = int64(n)
	}
	for _, p := range committed {
		if e.at(p[0]) != nil {
			all[p[0]][1] = max(p[1], 0)
		}
	}
	return all
}
