package stream

// Schedules that are due fire in rounds. A round reads their records, and is then queued like a conditional publish: it is decided on an
// index that has all of this stream's appends. Its append carries an expected log end only while an earlier one without a response may
// have fired the same schedules. Otherwise continuous writes through other gateways could hold up the schedules forever.

import (
	"bytes"
	"container/heap"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/partition/stream/index"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/nats/schedule"
	"github.com/millstream-io/millstream/proto/record"
)

// Limits of a round.
const (
	firingsAtOnce = 1024
	roundBytes    = 4 << 20 // of the schedules, and again of their sources
	roundTimeout  = 10 * time.Second
)

// round is the schedules that fire together.
type round struct {
	firings []firing
	records map[record.Offset]*record.Record // that were read for them
	queued  bool
}

// firing is an occurrence that is due.
type firing struct {
	occurrence
	subject  string
	target   string             // after the stream's transform
	schedule *schedule.Schedule // nil until its record is read
	content  record.Offset      // of the record to copy; -1 until it is chosen
}

// keep copies a record that was read for the round.
func (s *scheduling) keep(r *record.Record) {
	if s.round == nil || s.round.queued {
		return
	}
	own := &record.Record{Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)}
	for _, h := range r.Headers {
		own.Headers = append(own.Headers, record.Header{Key: strings.Clone(h.Key), Value: bytes.Clone(h.Value)})
	}
	s.round.records[r.Offset] = own
}

// fireSchedules begins or continues a round.
func (c *Core) fireSchedules() {
	s := &c.scheduling
	if rules := c.rules(); !c.ready() || !rules.AllowSchedules || rules.Sealed || c.settings.Mirrored {
		return
	}
	if s.round == nil && c.index.End() >= s.through && c.due(s.again.at) && c.withinFiringRate() {
		c.pruneSchedules()
		c.beginRound()
	}
	if s.round != nil && !s.round.queued && len(c.reads.wanted) == 0 && c.readRound() {
		c.queueRound()
	}
}

func (c *Core) beginRound() {
	s := &c.scheduling
	var due []firing
	for size := 0; len(s.order) > 0 && len(due) < firingsAtOnce && size < roundBytes; {
		if at := s.order[0].dueMs; at > c.wall.UnixMilli() {
			c.wakeAt(c.own(time.UnixMilli(at)))
			break
		}
		o := heap.Pop(&s.order).(occurrence)
		e, _ := c.index.Get(o.offset)
		f := firing{occurrence: o, subject: e.Subject, content: -1}
		if repeated := len(due) > 0 && due[len(due)-1].occurrence == o; !repeated && c.isPending(f) {
			due, size = append(due, f), size+e.Bytes
		}
	}
	c.noteThrottling(due)
	if len(due) > 0 {
		s.round = &round{firings: due, records: map[record.Offset]*record.Record{}}
	}
}

// readRound requests the records that the round lacks, and reports whether it has all. It drops the schedules that have ended, and
// leaves those beyond roundBytes to the next round.
func (c *Core) readRound() bool {
	s, r := &c.scheduling, c.scheduling.round
	r.firings = slices.DeleteFunc(r.firings, func(f firing) bool { return !c.isPending(f) })
	for i := range r.firings {
		if f := &r.firings[i]; r.records[f.offset] == nil {
			c.reads.want(f.offset)
		}
	}
	if len(c.reads.wanted) > 0 {
		return false
	}
	var kept []firing
	size := 0
	for _, f := range r.firings {
		if size >= roundBytes {
			heap.Push(&s.order, f.occurrence)
			continue
		}
		if err := c.chooseContent(&f); err != nil {
			c.reportBadSchedule(f.offset, err)
			continue
		}
		if content := r.records[f.content]; content != nil {
			size += record.RecordSize(content)
		} else {
			e, _ := c.index.Get(f.content)
			size += e.Bytes
			c.reads.want(f.content)
		}
		kept = append(kept, f)
	}
	r.firings = kept
	return len(c.reads.wanted) == 0
}

// chooseContent finds the record that a firing copies. Once that is read, a newer one of the source does not replace it.
func (c *Core) chooseContent(f *firing) (err error) {
	records := c.scheduling.round.records
	if f.schedule == nil {
		if f.schedule, err = schedule.Parse(f.subject, records[f.offset].Headers, c.zone); err != nil {
			return err
		}
		if f.target, err = f.schedule.TargetAfter(c.mappings.transform, f.subject, c.random().IntN); err != nil {
			return err
		}
	}
	if records[f.content] != nil {
		return nil
	}
	f.content = f.offset
	if f.schedule.Source != "" {
		if last, ok := c.index.Last(index.NewFilter(f.schedule.Source)); ok {
			f.content = last
		}
	}
	return nil
}

func (c *Core) queueRound() {
	r := c.scheduling.round
	if len(r.firings) == 0 {
		c.scheduling.round = nil
		c.wakeAt(c.now)
		return
	}
	messages := make([]Proposal, len(r.firings))
	for i := range r.firings {
		messages[i].Record = c.messageOf(&r.firings[i], r.records[r.firings[i].content])
	}
	r.queued, r.records = true, nil
	c.enqueue(&publishing{firings: r.firings, view: c.view, proposals: messages}, c.now.Add(roundTimeout))
}

// messageOf returns the record that a schedule fires.
func (c *Core) messageOf(f *firing, content *record.Record) record.Record {
	headers := slices.DeleteFunc(slices.Clone(content.Headers), func(h record.Header) bool { return !isCopied(h.Key) })
	add := func(name, value string) { headers = append(headers, record.Header{Key: name, Value: []byte(value)}) }
	add(nats.HeaderScheduler, f.subject)
	if next, ok := f.schedule.Next(time.UnixMilli(f.dueMs), c.wall); ok {
		add(nats.HeaderScheduleNext, next.UTC().Format(time.RFC3339Nano))
	} else {
		add(nats.HeaderScheduleNext, nats.SchedulePurge)
	}
	add(nats.HeaderScheduleSequence, strconv.FormatUint(sequence(f.offset), 10))
	if f.schedule.TTL != "" {
		add(nats.HeaderTTL, f.schedule.TTL)
	}
	if f.schedule.Rollup {
		add(nats.HeaderRollup, "sub")
	}
	return record.Record{Key: nats.KeyOf(c.settings.Prefix, []byte(f.target)), Value: content.Value, Headers: headers}
}

// isCopied reports whether a fired message keeps a header of its content. The others concern only the publish that had them.
func isCopied(name string) bool {
	switch name {
	case nats.HeaderMsgID, nats.HeaderTTL, nats.HeaderRollup, nats.HeaderScheduleSequence:
		return false
	}
	return !strings.HasPrefix(name, nats.HeaderSchedule) && !strings.HasPrefix(name, "Nats-Expected-") &&
		!strings.HasPrefix(name, "Nats-Batch-")
}

// decideFiring decides the next message of a round. A draft has only these, or none of them.
func (c *Core) decideFiring(d *draft, p *publishing) bool {
	r := c.propose(&p.proposals[p.next])
	if c.isFull(d, &r) || !c.prepare(d, p, needsLog) {
		return false
	}
	if c.rules().Sealed || !c.isPending(p.firings[p.next]) {
		c.attach(d, p, Receipt{Verdict: NotASchedule}, -1)
		return true
	}
	c.measure(&r)
	d.fires = true
	c.store(d, p, &r)
	return true
}

// onFired ends a round. Its occurrences return to the heap: only the log says which of them have fired.
func (c *Core) onFired(p *publishing) {
	s, failed := &c.scheduling, false
	for i, r := range p.receipts {
		heap.Push(&s.order, p.firings[i].occurrence)
		if r.Verdict == Stored {
			s.through = max(s.through, record.Offset(r.Sequence))
			c.chargeFiring(&p.firings[i], &p.proposals[i].Record)
		}
		failed = failed || r.Verdict == Failed
	}
	if s.round = nil; failed {
		s.again.failed(c.now)
	} else {
		s.again = retry{}
	}
	c.wakeAt(c.now) // this Step may be past fireSchedules
}
