package postgres

// A server that goes back to an earlier state together with its slots has a slot that is behind the connector. So has a server that
// has merely crashed, since a slot is saved only now and then. The transactions between the slot and the offset tell the two apart.
// Those without changes do not count, because only servers before PostgreSQL 15 send them.

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
)

const afterRewind = "the database went back to an earlier state, as after a restore or a failover"

var errVerified = errors.New("the log is the one that was read")

// transactionID needs the commit time, because a server that went back assigns the same transaction IDs again.
func transactionID(xid uint32, committed time.Time) string {
	return formatOID(xid) + " " + strconv.FormatInt(committed.UnixMicro(), 10)
}

// Scope implements capture.Verifier. The publication selects the transactions. It may be altered, since the server decodes each
// transaction with the catalog of its time.
func (d *database) Scope() string { return d.slot + " " + d.publication }

// Incarnation implements capture.Verifier.
func (d *database) Incarnation(ctx context.Context) (string, error) {
	a, err := d.query(ctx, "SELECT extract(epoch FROM pg_postmaster_start_time())")
	return a.text(0, 0), err
}

// Verify implements capture.Verifier. A view is proven by a later transaction, or by a slot that was saved after it.
func (d *database) Verify(ctx context.Context, last capture.LastRead, at uint64) (proven bool, _ error) {
	r := &reread{last: last, offset: at, awaited: last.ID != ""}
	err := r.run(ctx, d)
	return last.IsNewest() || r.confirmed >= last.Since, err
}

// run reads the slot on a connection of its own, and confirms nothing.
func (r *reread) run(ctx context.Context, d *database) error {
	last := r.last
	if needed, err := r.limitToSlot(ctx, d); !needed || err != nil {
		return err
	}
	from := last.Since
	if r.awaited {
		from = last.At
		if end, err := d.End(ctx, false); err != nil {
			return err
		} else if end <= last.At { // Connect accepts a log that ends where a partly read transaction had its commit
			return r.lacking()
		}
	}
	acquired := false
	err := d.replicate(ctx, from, reader{confirmed: func() uint64 { return 0 }, handle: func(ctx context.Context, w *wire) error {
		if !acquired { // until now, the connection of an earlier task attempt could advance the slot
			acquired = true
			if needed, err := r.limitToSlot(ctx, d); err != nil {
				return err
			} else if !needed {
				return errVerified
			}
		}
		return r.handle(w, d.askForStatus)
	}})
	if errors.Is(err, errVerified) {
		return nil
	}
	return err
}

// reread is the state of one Verify.
type reread struct {
	last      capture.LastRead
	offset    uint64
	confirmed uint64 // by the slot
	awaited   bool   // the transaction of last is still to come

	commit uint64 // of the current transaction
	id     string // of that transaction, until its first change
	within bool
}

// limitToSlot leaves out what the slot has confirmed, which this server has sent itself. It reports whether anything remains.
func (r *reread) limitToSlot(ctx context.Context, d *database) (needed bool, err error) {
	slot, err := d.findSlot(ctx)
	if err != nil {
		return false, err
	} else if slot == nil {
		return false, capture.Lost("the slot %s is gone, as after a failover", d.slot)
	}
	r.confirmed, r.awaited = slot.confirmed, r.awaited && slot.confirmed <= r.last.At
	return r.awaited || max(slot.confirmed, r.last.Since) < r.offset, nil
}

func (r *reread) lacking() error {
	return capture.Lost("the log no longer has the transaction that was read at %s: %s", formatLSN(r.last.At), afterRewind)
}

// handle returns errVerified at the offset.
func (r *reread) handle(w *wire, reply func()) error {
	kind, at, _ := w.byte(), w.uint64(), w.uint64()
	if kind == 'k' && !w.broken {
		if w.byte() != 0 {
			reply()
		}
		if r.within {
			return nil
		}
		return r.passed(at)
	}
	w.uint64() // when it was sent
	message := w.byte()
	switch message {
	case 'B':
		r.commit, r.within = w.uint64(), true
		committed := w.time()
		r.id, at = transactionID(w.uint32(), committed), r.commit
	case 'C':
		_, _, at = w.byte(), w.uint64(), w.uint64()
		r.within = false
	}
	switch {
	case w.broken || kind != 'w':
		return errBroken
	case message == 'B', message == 'C':
		return r.passed(at)
	case message == 'I', message == 'U', message == 'D', message == 'T':
		return r.changed()
	}
	return nil
}

// passed is called when all transactions that commit before a log position have come.
func (r *reread) passed(at uint64) error {
	switch {
	case r.awaited && at > r.last.At:
		return r.lacking()
	case !r.awaited && at >= r.offset:
		return errVerified
	}
	return nil
}

// changed judges a transaction at its first change.
func (r *reread) changed() error {
	id := r.id
	switch r.id = ""; {
	case id == "":
	case r.awaited && (r.commit != r.last.At || id != r.last.ID):
		return r.lacking()
	case r.awaited:
		r.awaited = false
		return r.passed(r.commit)
	case r.commit >= r.last.Since:
		return capture.Lost("the log has a transaction at %s that it did not have when it was read up to %s: %s",
			formatLSN(r.commit), formatLSN(r.offset), afterRewind)
	}
	return nil
}
