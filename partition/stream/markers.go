package stream

import (
	"strconv"
	"time"

	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// Limits of subject delete markers.
const (
	markersAtOnce = 1024

	// markEvery is how long lapsed records accumulate. Their markers are guarded, so each round drains the publishes in flight.
	markEvery = 100 * time.Millisecond

	// markTimeout is how long markers may fail to get into the log before the lapsed records are removed without them. Otherwise
	// writes through other gateways could keep those records in the stream, and prevent trimming the log, forever.
	markTimeout = time.Minute
)

// marking writes markers for the records that have lapsed in the index, in rounds. A round is queued like a conditional publish,
// but yields to later publishes as soon as a write through another gateway conflicts with it.
type marking struct {
	busy    bool          // a round is in progress
	through record.Offset // the markers of the last one lie below it
	next    time.Time     // no round begins earlier
	again   retry
	since   time.Time // since when lapsed records have waited without a successful round
}

// mark begins a round when it is time.
func (c *Core) mark() {
	m := &c.marking
	if !c.serving || c.index.Lapses() == 0 {
		m.since = time.Time{}
		return
	}
	m.since = earlier(m.since, c.now)
	if c.due(m.since.Add(markTimeout)) {
		c.index.RemoveLapsed()
		m.since = time.Time{}
		return
	}
	if m.busy || c.index.End() < m.through || c.blockedByTransaction() || !c.due(m.next) || !c.due(m.again.at) {
		return
	}
	headers := []record.Header{
		{Key: nats.HeaderMarkerReason, Value: []byte("MaxAge")}, // also for a time to live
		{Key: nats.HeaderTTL, Value: []byte(c.markerTTL().String())},
		{Key: nats.HeaderRollup, Value: []byte("sub")},
	}
	var markers []Proposal
	for _, e := range c.index.Lapsed(markersAtOnce) {
		markers = append(markers, Proposal{
			Record:          record.Record{Key: nats.KeyOf(c.settings.Prefix, []byte(e.Subject)), Headers: headers},
			SubjectSequence: new(sequence(e.Offset)),
		})
	}
	m.busy = true
	if c.index.Lapses() <= markersAtOnce {
		m.next = c.now.Add(markEvery)
	}
	c.enqueue(&publishing{markers: true, view: c.view, proposals: markers}, c.now.Add(maxHold))
}

// decideMarker decides the next marker of a round, in a guarded draft.
func (c *Core) decideMarker(d *draft, p *publishing, r *proposed) {
	lapsed := record.Offset(*r.SubjectSequence - 1)
	if _, followed := d.subjects[r.subject]; followed || !c.index.HasLapsed(lapsed) {
		c.attach(d, p, Receipt{Verdict: WrongSubjectSequence}, -1)
		return
	}
	// The marker replaces its record, so only the byte limit can be exceeded. It must not displace records that DiscardNew
	// protects.
	r.bytes -= c.index.OldestBytes(r.subject)
	if s := c.rules(); s.DiscardNew && s.MaxBytes > 0 && r.bytes > 0 && c.index.Bytes()+d.bytes+r.bytes > s.MaxBytes {
		c.index.Remove(lapsed)
		c.attach(d, p, Receipt{Verdict: TooManyBytes}, -1)
		return
	}
	r.Record.TimestampMs = c.wall.UnixMilli() // its time to live starts with this attempt
	c.store(d, p, r)
}

// onMarked ends a round. A record whose marker failed is still lapsed, unless the log has the marker after all.
func (c *Core) onMarked(receipts []Receipt) {
	m, failed := &c.marking, 0
	for _, r := range receipts {
		switch r.Verdict {
		case Stored:
			m.through = max(m.through, record.Offset(r.Sequence))
		case Failed:
			failed++
		}
	}
	m.busy = false
	if failed == len(receipts) {
		m.again.failed(c.now)
	} else {
		m.again, m.since = retry{}, time.Time{}
	}
	c.wakeAt(c.now) // this Step may be past mark, and past the queues
}

// markerTTL is in whole seconds, as a NATS server counts it.
func (c *Core) markerTTL() time.Duration { return c.rules().MarkerTTL.Truncate(time.Second) }

// raiseTTL lets a record live as long as a marker at least, as a NATS server does where a subject can have both.
func (c *Core) raiseTTL(r *record.Record) {
	least := c.markerTTL()
	if least == 0 || c.rules().MaxPerSubject == 1 {
		return
	}
	for i := range r.Headers {
		if h := &r.Headers[i]; h.Key == nats.HeaderTTL {
			if ttl, ok := nats.ParseTTL(string(h.Value)); ok && ttl > 0 && ttl < least {
				h.Value = strconv.AppendInt(nil, int64(least/time.Second), 10)
			}
			return
		}
	}
}
