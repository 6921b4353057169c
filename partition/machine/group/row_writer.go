package group

import (
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

const (
	// retryDelay is the pause after a failed append or creation of queues.
	retryDelay = 500 * time.Millisecond
	// patternBatchBytes is the batch size from which pattern rows wait for the next batch. They can, because every new coordinator
	// matches the patterns again.
	patternBatchBytes = 4 << 20
)

// rowWriter stores the rows of a managed group.
//
// Invariant: one batch is in flight at a time, and it has every row that changed since the last committed batch. So the log always
// holds a state that the coordinator was in, whichever appends fail.
type rowWriter struct {
	dirty           map[rowKey]struct{}
	changed         bool   // a row was marked in this Step
	sent, committed uint64 // batch numbers
	inFlight        bool
	retryAt         time.Time
	current, next   []func(error) // who waits for the batch in flight, and for the one after it
}

func (w *rowWriter) busy() bool { return w.inFlight || len(w.dirty) > 0 }

// mark notes that a row has changed, or has to be deleted.
func (g *Coordinator) mark(role rowRole, name string) {
	g.writer.dirty[rowKey{g.managed.kind, role, name}] = struct{}{}
	g.writer.changed = true
}

func (g *Coordinator) markMember(m *managedMember, roles ...rowRole) {
	m.batch = g.writer.sent + 1
	for _, role := range roles {
		g.mark(role, m.id)
	}
}

// markAll marks every row of the group.
func (g *Coordinator) markAll() {
	for _, k := range g.managed.keys() {
		g.mark(k.role, k.name)
	}
	for _, m := range g.managed.members {
		g.markMember(m)
	}
}

// whenStored calls then once all changes so far are committed, or an append has failed.
func (g *Coordinator) whenStored(then func(error)) {
	switch w := &g.writer; {
	case len(w.dirty) > 0:
		w.next = append(w.next, then)
	case w.inFlight:
		w.current = append(w.current, then)
	default:
		then(nil)
	}
}

// responder returns a function that sends the response, or the error that it is given.
func (g *Coordinator) responder(req ReqID, response any) func(error) {
	return func(err error) {
		if err != nil {
			g.refuse(req, err)
			return
		}
		g.reply(req, response)
	}
}

// replyWhenStored responds to a member once its rows are committed, so the next coordinator knows all that the member does.
func (g *Coordinator) replyWhenStored(m *managedMember, req ReqID, response any) {
	if m.batch <= g.writer.committed {
		g.reply(req, response)
		return
	}
	g.whenStored(func(err error) {
		m.informed = m.informed && err == nil
		g.responder(req, response)(err)
	})
}

// flush appends the changed rows, unless a batch is in flight.
func (g *Coordinator) flush() {
	w := &g.writer
	if w.inFlight || len(w.dirty) == 0 || g.waitUntil(w.retryAt) {
		return
	}
	var b record.Builder
	var keys []rowKey
	for _, k := range slices.SortedFunc(maps.Keys(w.dirty), compareRowKeys) {
		if k.role == rowPattern && b.Size() > patternBatchBytes {
			continue
		}
		g.addRow(&b, k, g.managed.encode(k))
		keys = append(keys, k)
		delete(w.dirty, k)
	}
	g.send(&b, func(error) {
		w.retryAt = g.now.Add(retryDelay)
		for _, k := range keys {
			w.dirty[k] = struct{}{}
		}
	})
}

// addRow adds a row to a batch; a nil value deletes it.
func (g *Coordinator) addRow(b *record.Builder, k rowKey, value []byte) {
	add(b, record.Record{TimestampMs: g.wall().UnixMilli(), Key: k.encode(g.name), Value: value})
}

// addTombstones adds the deletion of every row of the managed group to a batch.
func (g *Coordinator) addTombstones(b *record.Builder) {
	for _, k := range g.managed.keys() {
		g.addRow(b, k, nil)
	}
}

// send appends the next batch. After an error, failed runs before those who wait for the batch.
func (g *Coordinator) send(b *record.Builder, failed func(error)) {
	w := &g.writer
	w.sent++
	w.inFlight, w.current, w.next = true, w.next, nil
	g.append(build(b), func(err error) {
		waiting := w.current
		w.inFlight, w.current = false, nil
		if err == nil {
			w.committed = w.sent
		} else {
			err = g.notStored(err)
			failed(err)
		}
		for _, then := range waiting {
			then(err)
		}
	})
}

// loadManaged restores a managed group from its rows.
func (g *Coordinator) loadManaged(rows managedRows) {
	if g.stored { // a downgrade's batch was lost, and a later row of the classic group was not
		for k := range rows {
			g.writer.dirty[k] = struct{}{}
		}
		return
	}
	s := rows.decode()
	g.managed, g.stored, g.writer.changed = s, true, true
	g.generation, g.protocolType, g.since, s.changedAt = s.epoch, s.kind.protocolType(), time.UnixMilli(s.emptiedMs), g.now
	for _, m := range s.sorted() {
		g.index(m, 1)
	}
	if len(s.members) > 0 {
		g.note("", "coordinator started with %d members of epoch %d", len(s.members), s.epoch)
	}
}
