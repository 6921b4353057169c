package stream

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/nats/mapping"
	"github.com/millstream-io/millstream/proto/record"
)

// mappings are the compiled subject mappings of the settings; nil for none.
type mappings struct {
	transform, republish *mapping.Mapping
	random               *rand.Rand
}

func (c *Core) compileMappings() {
	c.mappings.transform, c.mappings.republish = c.rules().Transform.Compile(), nil
	if r := c.rules().Republish; r != nil {
		c.mappings.republish = r.Compile()
	}
}

func (c *Core) random() *rand.Rand {
	if c.mappings.random == nil {
		c.mappings.random = rand.New(rand.NewPCG(uint64(c.wall.UnixNano()), 0))
	}
	return c.mappings.random
}

// maxRepublishedBytes bounds what one Step republishes. Small records can have long subjects, and batches can be compressed.
const maxRepublishedBytes = 64 << 20

// republishing is how far records are republished.
type republishing struct {
	from  record.Offset // earlier records are not, since an earlier index may have had them
	bytes int           // in this Step
}

// beginRepublishing is for the first index of an incarnation. Nothing says how far the last one has got, so there may be a gap.
func (c *Core) beginRepublishing() {
	c.republishing.from = c.view.LastStable
	if c.republishes() && c.view.LastStable > c.view.LogStart {
		c.out.Counts.RepublishGaps++
	}
}

func (c *Core) republishes() bool { return c.rules().Republish != nil && !c.settings.Mirrored }

// republish sends a record that has just become stable to core subscribers, at most once. previous is the sequence of its subject's
// record before it, by which subscribers notice a loss.
func (c *Core) republish(r *record.Record, subject string, previous uint64) {
	if c.mappings.republish == nil {
		return
	}
	to, matches := c.mappings.republish.Map(subject, c.random().IntN)
	if !matches {
		return
	}
	if !mapping.Publishable(to) || c.republishing.bytes >= maxRepublishedBytes {
		c.out.Counts.Unrepublished++
		return
	}
	own := []record.Header{
		{Key: "Nats-Stream", Value: []byte(c.settings.Name)},
		{Key: "Nats-Subject", Value: []byte(subject)},
		{Key: "Nats-Sequence", Value: strconv.AppendUint(nil, sequence(r.Offset), 10)},
		{Key: "Nats-Time-Stamp", Value: time.UnixMilli(r.TimestampMs).UTC().AppendFormat(nil, time.RFC3339Nano)},
		{Key: "Nats-Last-Sequence", Value: strconv.AppendUint(nil, previous, 10)},
	}
	m := nats.Message{Subject: []byte(to)}
	if c.rules().Republish.HeadersOnly {
		own = append(own, record.Header{Key: "Nats-Msg-Size", Value: strconv.AppendInt(nil, int64(len(r.Value)), 10)})
	} else {
		m.Payload = bytes.Clone(r.Value)
	}
	// Clients read the first value of a name, and a message that was republished before has these headers already.
	headers := slices.DeleteFunc(slices.Clone(r.Headers), func(h record.Header) bool { return nats.HeaderValue(own, h.Key) != nil })
	m.Header = nats.AppendHeader(nil, append(headers, own...))
	c.out.Republished = append(c.out.Republished, m)
	c.republishing.bytes += len(m.Subject) + len(m.Header) + len(m.Payload)
}
