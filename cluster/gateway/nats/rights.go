package nats

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/nats"
)

// Rules decides about plain subjects. It is safe for concurrent use, and no call blocks. A member's guarded port is one.
type Rules interface {
	// Authorize says why who may not do something, and notes that for the audit.
	Authorize(who caller.Who, op access.Operation, r access.Resource) error
	// Operations is all that who may do to a resource. It notes nothing.
	Operations(who caller.Who, r access.Resource) access.Operations
	// MetadataVersion is another number whenever the two may answer otherwise, but for a login that has ended.
	MetadataVersion() uint64
}

// Connections that send nothing are looked after: each reviewInterval if the rules may have changed, else each loginInterval.
const (
	reviewInterval = 250 * time.Millisecond
	loginInterval  = time.Second
)

// A connection remembers what it may publish to in knownBytes. Each subject takes knownEntryBytes beside its name.
const (
	knownBytes      = 32 << 10
	knownEntryBytes = 48
)

// notPlain begins the subjects that are for the member: requests, acknowledgements, keys and objects of one user are nothing for
// others to hear, and what comes from there must not be a client's invention.
var notPlain = [][]byte{[]byte("$JS."), []byte("$KV."), []byte("$O."), []byte("$SYS.")}

// user is a connection with a login.
type user struct {
	c     *conn
	route *router.Conn
	who   caller.Who
	own   *router.Circle

	// The rest is the reader's.
	replies *replies // nil before its first request
	version uint64
	known   map[string]bool // whether it may publish to a subject, at version
	bytes   int             // of known
}

func subjectResource(name string) access.Resource {
	return access.Resource{Kind: access.Subject, Name: name}
}

// mayPublish reports whether a rule lets the user publish to a subject.
func (u *user) mayPublish(subject []byte) bool {
	rules := u.c.s.o.Rules
	if version := rules.MetadataVersion(); version != u.version || u.bytes > knownBytes {
		clear(u.known)
		u.version, u.bytes = version, 0
	}
	may, known := u.known[string(subject)]
	if !known {
		name := string(subject)
		may = nats.ValidSubject(name) && rules.Operations(u.who, subjectResource(name)).Has(access.Write)
		u.known[name], u.bytes = may, u.bytes+len(name)+knownEntryBytes
	}
	return may
}

// publish gives a message to the subscribers that may have it from this user, and reports whether there are any.
func (u *user) publish(m *nats.Message, echo bool) (heard bool) {
	subject := m.Subject
	// Most subjects of streams are new ones that nobody listens to. The rules are not asked about those.
	if !u.c.s.o.Router.Wanted(subject) ||
		subject[0] == '$' && slices.ContainsFunc(notPlain, func(prefix []byte) bool { return bytes.HasPrefix(subject, prefix) }) {
		return false
	}
	if router.IsInbox(subject) && u.route.PublishAmong(m, echo, u.own) {
		return true
	}
	if !router.IsSealed(subject) && !u.mayPublish(subject) {
		return false
	}
	sealed := *m
	if len(m.Reply) > 0 && !router.IsSealed(m.Reply) { // a request that is passed on is answered to who has made it
		if u.replies == nil {
			u.replies = newReplies(u.c.s.o.Router, u.own)
		}
		sealed.Reply = u.replies.seal(m.Reply)
	}
	return u.route.Publish(&sealed, echo)
}

// denied reports whether a message that nobody has taken was one that the user may not publish, and has that noted.
func (u *user) denied(subject []byte) bool {
	if router.IsSealed(subject) || u.mayPublish(subject) { // who has asked may be gone
		return false
	}
	_ = u.c.s.o.Rules.Authorize(u.who, access.Write, subjectResource(string(subject)))
	return true
}

// subscribe is router.Conn.Subscribe for what the user may hear.
func (u *user) subscribe(op *nats.Operation) error {
	rules := u.c.s.o.Rules
	version := rules.MetadataVersion()
	if nats.ValidFilter(op.Subject) && !router.IsInbox(op.Subject) &&
		(router.IsSealed(op.Subject) || rules.Authorize(u.who, access.Read, subjectResource(string(op.Subject))) != nil) {
		return nats.DeniedSubscription(string(op.Subject), string(op.Queue))
	}
	err := u.route.Subscribe(op.Subject, op.Queue, op.ID)
	if rules.MetadataVersion() != version { // the review for that change may have come too early
		u.review()
	}
	return err
}

// review ends the subscriptions that have lost their right. Any goroutine may call it.
func (u *user) review() {
	u.route.Review(func(filter string) bool {
		return router.IsInbox([]byte(filter)) || u.c.s.o.Rules.Authorize(u.who, access.Read, subjectResource(filter)) == nil
	}, func(filter, queue string) {
		u.c.out.refuse(nats.DeniedSubscription(filter, queue))
		u.c.out.Wake()
	})
}

func (u *user) close() {
	if u.replies != nil {
		u.replies.route.Close()
	}
}

// watchRights ends the connections whose login is over, and the subscriptions that have lost their right, until ctx ends.
func (s *server) watchRights(ctx context.Context, reviewed uint64) {
	ticker := time.NewTicker(reviewInterval)
	defer ticker.Stop()
	for checked := time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		version := s.o.Rules.MetadataVersion()
		if version == reviewed && time.Since(checked) < loginInterval {
			continue
		}
		for _, c := range s.all() {
			if u := c.user.Load(); u != nil && c.checkLogin(u.who.Principal) && version != reviewed {
				u.review()
			}
		}
		reviewed, checked = version, time.Now()
	}
}
