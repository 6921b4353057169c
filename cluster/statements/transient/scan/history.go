package scan

import (
	"context"
	"errors"

	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// liveKeyBytes is the memory of a liveKey in its map, without its texts.
const liveKeyBytes = 192

// historyScan serves batch.Request.History. A truncation becomes a deletion of each row that it covers.
type historyScan struct {
	batch.Request
	identifier
	of         *Scanner
	placement  source.Placement
	truncation *source.Version // the latest
	emit       func(row.Row) error
	out        row.Row
	live       map[string]liveKey // by id; nil for a format without truncations
}

type liveKey struct {
	packed  string // the key columns
	timeMs  int64
	version source.Version
}

func (s *Scanner) history(ctx context.Context, r batch.Request, emit func(row.Row) error) error {
	s.warnOfLostRows(r.Source)
	p := s.placement(r.Source.Topic)
	if p.DropsTombstones() && len(p.GrownFrom) > 0 && !r.Source.Hashed {
		s.Owner.Warn(source.TombstoneWarning(r.Source.Topic))
	} else if warning, err := s.ReturnedRows(ctx, r.Source); err != nil {
		return err
	} else if warning != "" {
		s.Owner.Warn(warning)
	}
	l, err := s.newLayout(r.Source, r.Fields, true)
	if err != nil {
		return err
	}
	h := &historyScan{Request: r, identifier: l.identifier(), of: s, placement: p, emit: emit}
	if r.Source.ValueFormat == source.DebeziumFormat {
		h.live = map[string]liveKey{}
	}
	return s.readTable(ctx, r.Source.Topic, func(c *cursor) error {
		deleted, err := h.read(ctx, s, c.number, &c.Record)
		switch {
		case errors.Is(err, source.ErrTruncated):
			return h.truncate(c)
		case err != nil:
			return c.skip(err)
		}
		if h.dayFirst {
			s.Owner.Warn(pgtext.DayFirstWarning)
		}
		if err := h.send(deleted); err != nil || h.live == nil {
			return err
		}
		return h.track(c, deleted)
	})
}

func (h *historyScan) send(deleted bool) error {
	h.out = append(append(h.out[:0], h.values[:len(h.Fields)]...), h.values[h.timeSlot], row.FromBool(deleted))
	return h.emit(h.out)
}

// track notes the row that was sent last. It may be older than a truncation that another partition has delivered first.
func (h *historyScan) track(c *cursor, deleted bool) error {
	id := string(h.id)
	if h.drop(id); deleted {
		return nil
	}
	k := liveKey{row.Pack(h.key...).Text, h.values[h.timeSlot].Int(), h.decoder.Version(int32(c.number), &c.Record)}
	if h.truncation != nil && h.truncates(*h.truncation, k.version) {
		return h.sendDeletion(k, h.truncation.TimeMs)
	}
	h.live[id] = k
	return h.Memory.Grow(int64(liveKeyBytes + 2*len(id)))
}

func (h *historyScan) drop(id string) {
	if _, held := h.live[id]; held {
		delete(h.live, id)
		_ = h.Memory.Grow(-int64(liveKeyBytes + 2*len(id))) // less memory is no new failure
	}
}

func (h *historyScan) truncate(c *cursor) error {
	v := h.decoder.Version(int32(c.number), &c.Record)
	if h.truncation == nil || h.truncation.Before(v) {
		h.truncation = &v
	}
	for id, k := range h.live {
		if h.truncates(v, k.version) {
			h.drop(id)
			if err := h.sendDeletion(k, v.TimeMs); err != nil {
				return err
			}
		}
	}
	return nil
}

// truncates reports whether a truncation covers a row, and warns of a guess.
func (h *historyScan) truncates(truncation, v source.Version) bool {
	covers, known := h.placement.Truncates(truncation, v)
	if !known {
		h.placement.RecordEndsAfter(truncation)
		h.placement.RecordEndsAfter(v)
		h.of.Owner.Warn(h.placement.OrderWarning(h.Source.Topic))
	}
	return covers
}

func (h *historyScan) sendDeletion(k liveKey, truncatedMs int64) error {
	clear(h.values)
	key, _ := row.Unpack(h.key[:0], k.packed) // track has packed it
	for i, slot := range h.keySlots {
		h.values[slot] = key[i]
	}
	h.values[h.timeSlot] = row.FromInt(max(k.timeMs, truncatedMs))
	return h.send(true)
}
