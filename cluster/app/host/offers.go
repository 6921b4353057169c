package host

import (
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
)

// The waits before an offer is made again that was refused: where a lease runs out meanwhile, and else.
const (
	leasePause = 50 * time.Millisecond
	offerPause = time.Second
)

// offered answers effects.offer.
type offered struct {
	revision uint64
	err      error
}

// offers is how the host stands with whoever places tasks. One offer is on its way at a time.
type offers struct {
	last     placement.Offer // zero: none was made
	sent     time.Time
	open     bool      // last has no answer yet
	heard    bool      // … has been taken
	again    time.Time // not before
	warned   error     // the refusal that was logged last
	farewell time.Time // until then the end waits for the table

	lease    time.Time // until then the tasks are this host's
	granted  time.Time // the next lease, which counts once the table here has revision
	revision uint64
}

// offer says what there is to say, when that has changed or the lease needs it.
func (a *application) offer() {
	o := &a.offers
	if a.subs == nil || o.open || !a.due(o.again) {
		return
	}
	is := placement.Offer{
		App: a.view.graph.App, Member: a.view.self, Host: a.host, Subs: a.subs, Lives: a.lives(), Rows: a.rowsHere(),
		Paused: a.paused, Preparing: a.inputs == nil, Gone: a.emptied(),
	}
	switch {
	case !a.view.shared && a.phase == leaving && (!is.Gone || a.withdrawn()):
	case o.heard && reflect.DeepEqual(is, o.last) && (!a.view.shared || !a.due(o.sent.Add(placement.HostBeat))):
	default:
		o.last, o.sent, o.open, o.heard = is, a.now, true, false
		a.out.offer = &is
	}
}

// lives tells what has become of the placements here, where the table does not.
func (a *application) lives() map[string]placement.Life {
	lives := map[string]placement.Life{}
	for name := range a.table.Tasks {
		if at, here := a.placed(name); here {
			if l := a.lifeOf(name, at); l.Released || l.Again || l.Crashes != at.Crashes {
				lives[name] = l
			}
		}
	}
	return lives
}

// lifeOf says of a placement whether it is over, and whether its task needs another life: it has none and may have one, or has
// got more to read.
func (a *application) lifeOf(name string, at placement.Task) placement.Life {
	l, t := placement.Life{Epoch: at.Epoch, Crashes: at.Crashes}, a.tasks[name]
	switch {
	case t == nil || t.epoch != at.Epoch:
		l.Released, l.Again = at.Release || a.phase == leaving, at.Epoch <= a.usedUp
	case t.stopped != nil:
		l.Released, l.Crashes = true, t.crashes.Crashes()
	default:
		l.Released, l.Crashes = !t.alive, t.crashes.Recent(supervise.Task(), a.now)
		l.Again = t.alive && a.inputs[name] > t.reads || !t.alive && a.due(t.again)
	}
	l.Again = l.Again && a.phase == following && a.failed == nil && a.inputs[name] > 0
	return l
}

func (a *application) takeOffered(m offered) {
	o, code := &a.offers, fault.CodeOf(m.err)
	o.open = false
	switch {
	case m.err == nil:
		o.heard, o.warned = true, nil
		admitted := a.view.shared && o.granted.IsZero()
		if o.granted, o.revision = o.sent.Add(placement.HostTrust), m.revision; admitted {
			a.look()
		}
	case code == fault.PolicyViolation, code == fault.InvalidRequest, code == fault.AuthenticationFailed, code.Denied(),
		!a.view.shared && !code.Retryable():
		a.leave(fmt.Errorf("place the tasks of %s: %w", a.view.graph.App, m.err))
		o.again = a.now.Add(leasePause)
	case a.view.shared && passing(m.err):
		o.again = a.now.Add(leasePause)
	default:
		if o.warned == nil || code != fault.CodeOf(o.warned) {
			a.log.Warn("tasks not placed yet", "app", a.view.graph.App, "err", m.err)
		}
		if o.again, o.warned = a.now.Add(offerPause), m.err; a.view.shared {
			o.again = a.now.Add(placement.HostBeat)
		}
	}
}

// renewLease takes a lease that was granted, unless the table here is too old to say for which tasks it is.
func (a *application) renewLease() {
	o := &a.offers
	if a.view.shared && !o.granted.Equal(o.lease) && a.table.Revision >= o.revision {
		until := o.granted
		o.lease = until
		a.view.lease.Store(&until)
	}
}

// unheard reports whether others may be about to get the tasks of this host.
func (a *application) unheard() bool { return a.view.shared && a.due(a.offers.lease) }

// withdrawn reports whether the end of Run has nothing to wait for from the table. What stays there is placed anew when the
// lease is over, or by a later Run.
func (a *application) withdrawn() bool {
	o := &a.offers
	switch {
	case o.last.App == "":
		return true
	case !a.view.shared:
		return !o.open && (o.last.Gone || errors.Is(a.end, ErrClosed))
	case o.farewell.IsZero():
		o.farewell = a.now.Add(placement.HostTrust)
	}
	return o.last.Gone && o.heard && !a.registered() || a.due(o.farewell)
}
