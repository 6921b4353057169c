package lease_test

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/placement/lease"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// driver holds one lease with its clock and the state that its heartbeats carry.
type driver struct {
	*lease.Lease
	t     *testing.T
	now   time.Time
	state placement.Offer
}

func drive(t *testing.T, c lease.Config) *driver {
	c.Node, c.Run = 1, 7
	return &driver{Lease: lease.New(c, &placement.App{}), t: t, now: time.Unix(1000, 0)}
}

func listed(revision uint64) *placement.App {
	return &placement.App{Revision: revision, Hosts: map[record.MemberID]placement.Host{1: {Run: 7}}}
}

func (d *driver) due() *lease.Request {
	return d.Heartbeat(d.now, func() placement.Offer { return d.state })
}

// next advances the clock to the next heartbeat.
func (d *driver) next() *lease.Request {
	d.t.Helper()
	for {
		if r := d.due(); r != nil {
			return r
		}
		d.now = d.Wake(d.now)
		if d.now.IsZero() {
			d.t.Fatal("no heartbeat follows")
		}
	}
}

func (d *driver) respond(revision uint64, err error) lease.Result {
	d.t.Helper()
	r := d.next()
	return d.Handle(d.now, lease.Response{ID: r.ID, Revision: revision, Err: err})
}

// Goal: each kind of error has its retry delay, ends the run or not, and is logged or not. Method: the same error repeatedly.
func TestErrors(t *testing.T) {
	const ms = time.Millisecond
	quick, slow := []time.Duration{100 * ms, 100 * ms}, []time.Duration{time.Second, time.Second}
	growing := []time.Duration{100 * ms, 200 * ms, 400 * ms, 500 * ms, 500 * ms}
	shared, retryAll := lease.Config{Shared: true}, lease.Config{Shared: true, RetryAll: true, WarnAfter: time.Minute}
	for name, c := range map[string]struct {
		config lease.Config
		err    error
		first  lease.Result
		delays []time.Duration
	}{
		"election":        {shared, fault.NotController, lease.Result{}, quick},
		"reset":           {shared, fault.RebalanceInProgress, lease.Result{Warn: true}, growing},
		"other topology":  {shared, fault.PolicyViolation, lease.Result{Fatal: true}, quick},
		"other settings":  {retryAll, fault.PolicyViolation, lease.Result{}, growing},
		"standalone disk": {lease.Config{}, fault.DiskFull, lease.Result{Warn: true}, slow},
		"standalone bug":  {lease.Config{}, fault.Unknown, lease.Result{Fatal: true}, quick},
	} {
		d, want := drive(t, c.config), c.first
		for i, delay := range c.delays {
			if got := d.respond(0, c.err); got != want || d.Wake(d.now).Sub(d.now) != delay {
				t.Errorf("%s, error %d: %+v, retry in %s", name, i, got, d.Wake(d.now).Sub(d.now))
			}
			want.Warn = false
		}
	}
}

// Goal: a controller that stays unavailable is logged once, whichever errors say so. Method: two codes in turn for a minute.
func TestLastingOutageIsLoggedOnce(t *testing.T) {
	d, warnings := drive(t, lease.Config{Shared: true}), 0
	for i := range 600 {
		if d.respond(0, []error{fault.NotController, fault.Unreachable}[i%2]).Warn {
			warnings++
		}
	}
	if warnings != 1 {
		t.Errorf("%d warnings", warnings)
	}
}

// Goal: a duplicate of an old response renews nothing. Method: it arrives while a later heartbeat is in flight.
func TestDuplicateResponse(t *testing.T) {
	d := drive(t, lease.Config{Shared: true})
	d.Observe(listed(1))
	old := lease.Response{ID: d.next().ID, Revision: 1}
	d.Handle(d.now, old)
	expiry := d.now.Add(placement.HostTrust)
	d.next()
	d.Handle(d.now, old)
	if !d.Expiry().Equal(expiry) {
		t.Errorf("the lease ends at %s, not at %s", d.Expiry(), expiry)
	}
}

// Goal: a response without a revision grants a new run its lease, but does not revive tasks that an old table lists. Method: such a
// response to the first heartbeat, and another after the lease has expired.
func TestResponseWithoutRevision(t *testing.T) {
	d := drive(t, lease.Config{Shared: true})
	if !d.respond(0, nil).Admitted || !d.Valid(d.now) {
		t.Fatal("a new run has no lease")
	}
	d.Observe(listed(5))
	d.now = d.now.Add(placement.HostLease)
	d.respond(0, nil)
	if d.Valid(d.now) || d.due() != nil {
		t.Fatal("an old table has a lease, or heartbeats do not pause")
	}
	d.Observe(listed(7))
	before := d.now
	d.respond(7, nil)
	if !d.Valid(d.now) || !d.now.Equal(before) {
		t.Errorf("after a new table: valid %t after %s", d.Valid(d.now), d.now.Sub(before))
	}
}

// Goal: a run in a cluster ends when the table has dropped it, or after a bounded wait; a standalone run waits for one response, for
// a success if it retries all errors, and for nothing at shutdown. Method: each of these.
func TestLeave(t *testing.T) {
	leaving := func(c lease.Config, err error) *driver {
		d := drive(t, c)
		d.Observe(listed(1))
		d.respond(1, nil)
		d.state = placement.Offer{Host: placement.Host{Leaving: true}, Gone: true}
		if d.Leave(d.now, false) {
			t.Errorf("%+v leaves before its last heartbeat", c)
		}
		d.respond(1, err)
		return d
	}
	d := leaving(lease.Config{Shared: true}, nil)
	if d.Leave(d.now, true) || !d.Leave(d.now.Add(placement.HostTrust), false) {
		t.Error("the wait for the table is missing, or has no end")
	}
	d.Observe(&placement.App{})
	if !d.Leave(d.now, false) {
		t.Error("a run that the table has dropped still waits")
	}
	if d := leaving(lease.Config{}, fault.DiskFull); !d.Leave(d.now, false) {
		t.Error("a full disk keeps a standalone run from ending")
	}
	if d := leaving(lease.Config{RetryAll: true}, fault.DiskFull); d.Leave(d.now, false) || !d.Leave(d.now, true) {
		t.Error("a run that retries all errors gives up, or delays the shutdown")
	}
}
