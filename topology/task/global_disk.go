package task

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/mem"
)

// open opens the store and resumes at its offsets, unless it does not match the topic.
func (g *Global) open() error {
	g.lookAt = g.now.Add(globalLookInterval)
	if g.cfg.Store.InMemory {
		g.db = mem.New()
		return nil
	}
	db, err := g.cfg.States.Open(GlobalName(g.cfg.App, g.cfg.Store.Name))
	if err == nil {
		g.db, g.openBy = db, time.Time{}
		if misfit := g.resume(db.Mark()); misfit != nil {
			return g.giveUp(misfit)
		}
		return nil
	}
	if g.openBy.IsZero() {
		g.openBy = g.now.Add(DefaultOpenWait)
	}
	if fault.CodeOf(err) == fault.Closing || !g.now.Before(g.openBy) {
		return fmt.Errorf("open its rows: %w", err)
	}
	if fault.CodeOf(err) == fault.CorruptRecord {
		return g.giveUp(err)
	}
	g.cfg.Retried(err)
	g.opening.begin(g.now) // an earlier run may still have the store open
	return nil
}

func (g *Global) wipe(why error) error {
	if g.cfg.Wiped(why); g.cfg.Store.InMemory {
		return nil
	}
	if err := g.cfg.States.Wipe(GlobalName(g.cfg.App, g.cfg.Store.Name)); err != nil {
		return fmt.Errorf("wipe its rows, because %w: %w", why, err)
	}
	return nil
}

// mark encodes the store's progress. It has the format of a task's mark, with one input per partition, in order, and the topic
// id.
func (g *Global) mark() []byte {
	m := &diskv1.TaskMark{Version: diskv1.TaskMarkVersion, ChangelogIds: map[string][]byte{g.topic: g.id[:]}}
	for _, p := range g.parts {
		m.Inputs = append(m.Inputs, &diskv1.TaskPosition{Next: int64(p.next)})
	}
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	must(err == nil, "encode the mark of %s: %v", g.cfg.Store.Node, err)
	return b
}

// resume takes the offsets of a mark, or returns why its rows cannot be brought up to date.
func (g *Global) resume(mark []byte) error {
	if mark == nil {
		return nil
	}
	var m diskv1.TaskMark
	if err := proto.Unmarshal(mark, &m); err != nil || m.Version != diskv1.TaskMarkVersion {
		return errors.Join(errors.New("the mark is not of this build"), err)
	}
	if !bytes.Equal(m.ChangelogIds[g.topic], g.id[:]) || len(m.Inputs) > len(g.parts) {
		return fmt.Errorf("the rows are of another topic than %s, or of an earlier one of that name", g.topic)
	}
	for n, in := range m.Inputs {
		switch at, p := record.Offset(in.Next), g.parts[n]; {
		case at == 0: // the store has no records of this partition
		case at < p.start || at > p.end:
			return fmt.Errorf("the rows stand at offset %d of %s/%d, which has %d to %d", at, g.topic, n, p.start, p.end)
		case at < p.tombstones:
			return fmt.Errorf("the rows stand at offset %d of %s/%d, from which compaction has taken deletions up to %d",
				at, g.topic, n, p.tombstones)
		default:
			p.from, p.next = at, at
		}
	}
	return nil
}

// globalRowsOf converts the records from an offset on into rows, as plan.Store.Global describes, and returns the offset after
// them.
func globalRowsOf(chunks [][]byte, next record.Offset) (rows []state.StateRow, _ record.Offset, _ error) {
	var room []byte // if it is reallocated, earlier rows keep the old buffer
	for _, chunk := range chunks {
		for len(chunk) > 0 {
			b, rest, err := record.Next(chunk)
			if err == nil {
				err = b.Check()
			}
			if err != nil {
				return nil, next, err
			}
			for r, err := range b.Records(0) {
				if err != nil {
					return nil, next, err
				}
				if b.Control() || r.Offset < next || r.Key == nil {
					continue
				}
				from := len(room)
				room = state.RowKey(room, 0, r.Key)
				row := state.StateRow{Key: room[from:]}
				if from = len(room); r.Value != nil {
					room = append(binary.BigEndian.AppendUint64(room, uint64(r.TimestampMs)), r.Value...)
					row.Value = room[from:]
				}
				if err := state.CheckRow(row); err != nil {
					if len(row.Key) > state.MaxRowKeyBytes {
						continue // a record without a key cannot be looked up
					}
					return nil, r.Offset, err
				}
				rows = append(rows, row)
			}
			chunk, next = rest, max(next, b.LastOffset()+1)
		}
	}
	return rows, next, nil
}
