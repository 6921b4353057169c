package lease

import (
	"reflect"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// requestTimeout leaves time for another heartbeat within the lease if one is lost.
	requestTimeout = placement.HostTrust / 2
	// standaloneTimeout is longer, because a standalone node responds only when the placement is on disk.
	standaloneTimeout = 15 * time.Second
)

// Config describes one run of an application or a connector on one node.
type Config struct {
	Node   record.MemberID
	Run    uint64 // placement.Host.Run
	Shared bool   // other nodes can join the cluster; false for a standalone node

	// NotBefore delays the first heartbeat.
	NotBefore time.Time
	// RetryAll makes no error fatal. It is for a run that has no caller to return an error to.
	RetryAll bool
	// WarnAfter is how long heartbeats may fail before Result.Warn is set.
	WarnAfter time.Duration
}

// ID matches a Response to its Request. It does not leave the node.
type ID struct{ run, sequence uint64 }

// Request is a heartbeat to send. The sender passes a Response to Handle by Deadline, with an error if none has arrived.
type Request struct {
	ID       ID
	Offer    placement.Offer
	Deadline time.Time
}

// Response is the controller's response to a Request.
type Response struct {
	ID       ID
	Revision uint64 // of the application in the controller's table
	Err      error
}

// Lease is the heartbeat and lease state of one run. It is not safe for concurrent use.
type Lease struct {
	config Config
	table  *placement.App // the newest that this node has

	sequence uint64          // of the last heartbeat; 0: none was sent
	last     placement.Offer // its content
	sentAt   time.Time
	inFlight bool      // it has no response yet
	acked    bool      // the controller accepted it
	retryAt  time.Time // earliest next heartbeat
	failures failures

	sentRevision uint64    // of table, when the last heartbeat was sent
	firstSentAt  time.Time // of the run's first heartbeat

	admitted bool      // the controller has accepted a heartbeat of this run
	expiry   time.Time // of the lease
	renewal  time.Time // the next expiry, which counts once table has reached revision
	revision uint64

	leaveDeadline time.Time // when the end of the run stops waiting for the controller
}

// New starts a run without a lease. table is the node's current view of the application.
func New(c Config, table *placement.App) *Lease {
	return &Lease{config: c, table: table, retryAt: c.NotBefore}
}

// Observe takes a newer table, which may complete a renewal.
func (l *Lease) Observe(table *placement.App) {
	l.table = table
	if table.Revision >= l.revision {
		l.expiry = l.renewal
	}
}

// Heartbeat returns the heartbeat to send now, or nil. One is due when the node's state has changed, the last heartbeat
// has failed, or the lease needs renewal. state describes the node, and is called only if a heartbeat could be sent.
func (l *Lease) Heartbeat(now time.Time, state func() placement.Offer) *Request {
	if l.inFlight || now.Before(l.retryAt) {
		return nil
	}
	offer, timeout := state(), requestTimeout
	if !l.config.Shared {
		if offer.Host.Leaving && !offer.Gone { // no other node waits for its tasks
			return nil
		}
		timeout = standaloneTimeout
	}
	if l.acked && !l.needsRenewal(now) && reflect.DeepEqual(offer, l.last) {
		return nil
	}
	if l.sequence == 0 {
		l.firstSentAt = now
	}
	l.sequence++
	l.sentRevision = l.table.Revision
	l.last, l.sentAt, l.inFlight, l.acked = offer, now, true, false
	return &Request{ID: l.id(), Offer: offer, Deadline: now.Add(timeout)}
}

func (l *Lease) id() ID { return ID{l.config.Run, l.sequence} }

// needsRenewal does not wait for the interval when a response without a revision was followed by a new table: the next response
// will have a revision, and can grant the full lease.
func (l *Lease) needsRenewal(now time.Time) bool {
	return l.config.Shared && (!now.Before(l.sentAt.Add(placement.HostBeat)) || l.revision == 0 && l.table.Revision != l.sentRevision)
}

// Handle takes a response. It ignores a duplicate, and a response to an earlier heartbeat or to another run.
func (l *Lease) Handle(now time.Time, r Response) Result {
	if !l.inFlight || r.ID != l.id() {
		return Result{}
	}
	l.inFlight = false
	if r.Err != nil {
		result, delay := l.failures.add(now, l.config, r.Err)
		l.retryAt = now.Add(delay)
		return result
	}
	first := !l.admitted
	l.acked, l.admitted, l.failures = true, true, failures{}
	l.renewal, l.revision = l.sentAt.Add(placement.HostTrust), r.Revision
	if r.Revision == 0 {
		// The application is not in the controller's table: it is new, or all its hosts have lost their leases. Any table of this
		// node passes for new enough then, so only the lease of the first heartbeat is safe, which no removal can precede.
		l.renewal = l.firstSentAt.Add(placement.HostTrust)
	}
	l.Observe(l.table)
	return Result{Admitted: first}
}

// Admitted reports whether the controller has accepted a heartbeat of this run.
func (l *Lease) Admitted() bool { return l.admitted }

// Registered reports whether the tasks that the table places on this node are meant for this run, and not for an earlier one.
func (l *Lease) Registered() bool {
	return !l.config.Shared || l.table.Hosts[l.config.Node].Run == l.config.Run
}

// Valid reports whether the node may run its tasks. That is always so on a standalone node.
func (l *Lease) Valid(now time.Time) bool { return !l.config.Shared || now.Before(l.expiry) }

// Expiry returns when the lease ends, or the zero time before the first lease. It means nothing on a standalone node.
func (l *Lease) Expiry() time.Time { return l.expiry }

// Leave reports whether the run may end. The caller has stopped all tasks, and sends heartbeats with Offer.Gone until
// Leave returns true. shutdown says that the node is closing.
//
// In a cluster the run waits until the table no longer lists it, so that other nodes get the tasks at once. After
// placement.HostTrust it stops waiting, and the controller reassigns the tasks when the lease expires.
func (l *Lease) Leave(now time.Time, shutdown bool) bool {
	switch {
	case !l.config.Shared && shutdown: // the next start of the node deals with what stays in the table
		return true
	case !l.config.Shared && l.config.RetryAll:
		return l.last.Gone && l.acked
	case l.sequence == 0:
		return true
	case !l.config.Shared: // one attempt: the caller must get its result even if the disk is full
		return l.last.Gone && !l.inFlight
	case l.leaveDeadline.IsZero():
		l.leaveDeadline = now.Add(placement.HostTrust)
	}
	return l.last.Gone && l.acked && !l.Registered() || !now.Before(l.leaveDeadline)
}

// Wake returns the next time after now at which Heartbeat, Valid or Leave may change its result without any other input.
// It returns the zero time if there is none.
func (l *Lease) Wake(now time.Time) (wake time.Time) {
	consider := func(at time.Time) {
		if at.After(now) && (wake.IsZero() || at.Before(wake)) {
			wake = at
		}
	}
	consider(l.retryAt)
	if l.config.Shared {
		consider(l.expiry)
		consider(l.leaveDeadline)
		if l.acked {
			consider(l.sentAt.Add(placement.HostBeat))
		}
	}
	return wake
}
