package connector

import (
	"hash/fnv"
	"math/rand/v2"
	"reflect"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// refusedPause is the wait before an offer is made again where a lease runs out meanwhile, and alonePause where there is none.
	refusedPause = 100 * time.Millisecond
	alonePause   = time.Second
	// headStart is how long members that are not to get a task hold their first offer back, so that none begins only to move.
	headStart = 250 * time.Millisecond
)

// offers is how the member stands with the controller, for one run of a connector. One offer is on its way at a time.
type offers struct {
	host  placement.Host
	last  placement.Offer // zero: none was made
	sent  time.Time
	open  bool      // last has no answer yet
	heard bool      // … has been taken
	again time.Time // not before

	unheard time.Time // since then none was taken; zero: the last one was
	warned  bool      // … and that was told

	farewell time.Time // until then the end waits to be heard
	lease    time.Time // until then the tasks are this member's
	granted  time.Time // the next lease, which counts once the table here has revision
	revision uint64
}

// weight is nearly the same for all members, and which has the most differs from connector to connector. The controller shares out the
// tasks of each connector by itself, and would else give every single task to the same member.
func weight(app string, m record.MemberID) int {
	sum := fnv.New64a()
	_, _ = sum.Write([]byte(app)) // it never fails
	return 100_000 + rand.New(rand.NewPCG(sum.Sum64(), uint64(m))).IntN(1000)
}

func (h *hosting) beginOffers(t *placement.Table) {
	h.offers = offers{host: placement.Host{Run: h.rng.Uint64() | 1, Workers: weight(h.app, h.self), Standbys: -1}}
	ahead := 0
	for id, m := range t.Members {
		if !m.Away && weight(h.app, id) > h.offers.host.Workers {
			ahead++
		}
	}
	if h.shared && ahead >= h.runs.Tasks {
		h.offers.again = h.now.Add(headStart)
	}
}

// offer says what there is to say, when that has changed or the lease needs it.
func (h *hosting) offer() {
	o := &h.offers
	if h.idle() || o.open || !h.due(o.again) {
		return
	}
	// The controller lets no member in whose inputs differ from those of another: so two generations never run side by side.
	is := placement.Offer{
		App: h.app, Member: h.self, Host: o.host, Lives: h.lives(), Gone: h.emptied(),
		Subs: []placement.Sub{{Tasks: h.runs.Tasks, Inputs: []string{strconv.FormatUint(h.runs.Generation, 16)}}},
	}
	is.Host.Leaving = h.leaving
	switch {
	case !h.shared && h.leaving && !is.Gone:
	case o.heard && reflect.DeepEqual(is, o.last) && (!h.shared || !h.due(o.sent.Add(placement.HostBeat))):
	default:
		o.last, o.sent, o.open, o.heard = is, h.now, true, false
		h.out.offer = &is
	}
}

// lives tells what has become of the placements here, where the table does not.
func (h *hosting) lives() map[string]placement.Life {
	lives := map[string]placement.Life{}
	for n, t := range h.tasks {
		at, here := h.placed(n)
		l := placement.Life{Epoch: at.Epoch, Released: !t.alive && (at.Release || h.leaving), Again: at.Epoch == t.epoch && h.ready(t)}
		if here && (l.Released || l.Again) {
			lives[taskName(n)] = l
		}
	}
	return lives
}

// emptied reports whether all is given up and no life is left.
func (h *hosting) emptied() bool {
	for _, t := range h.tasks {
		if t.alive {
			return false
		}
	}
	return h.leaving
}

func (h *hosting) takeAnswer(a offered) {
	o := &h.offers
	o.open, o.heard = false, a.err == nil
	switch {
	case a.err == nil:
		o.unheard, o.warned = time.Time{}, false
	case o.unheard.IsZero():
		o.unheard = h.now
	case !o.warned && h.now.Sub(o.unheard) > AbandonTime: // others take up to that long to give up former settings
		o.warned, h.out.unheard = true, a.err
	}
	switch {
	case a.err == nil:
		o.granted, o.revision = o.sent.Add(placement.HostTrust), a.revision
	case h.shared:
		o.again = h.now.Add(refusedPause)
	default:
		o.again = h.now.Add(alonePause)
	}
}

// renewLease takes a lease that was granted, unless the table here is too old to say for which tasks it is.
func (h *hosting) renewLease() {
	if o := &h.offers; h.table.Revision >= o.revision {
		o.lease = o.granted
	}
}

func (h *hosting) leased() bool { return !h.shared || h.now.Before(h.offers.lease) }

// outlasted reports whether others may have got the tasks of this member.
func (h *hosting) outlasted() bool {
	if h.runs.Fenced {
		return h.shared && h.due(h.offers.lease.Add(fencedGrace))
	}
	return h.shared && h.due(h.offers.lease)
}

// withdrawn reports whether a run that is given up has nothing to wait for. What stays in the table goes when the lease is over, or at
// the next start.
func (h *hosting) withdrawn() bool {
	o := &h.offers
	switch {
	case !h.emptied():
		return false
	case !h.shared:
		return h.closing || o.last.Gone && o.heard
	case o.farewell.IsZero():
		o.farewell = h.now.Add(placement.HostTrust)
	}
	return !o.open && (o.last.App == "" || o.last.Gone && o.heard || h.due(o.farewell))
}
