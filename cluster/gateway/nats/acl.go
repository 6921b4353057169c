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

// Rules is the authorizer for core NATS subjects. It is safe for concurrent use, and no call blocks. A node's guarded broker port
// implements it.
type Rules interface {
	// Authorize returns an error if the caller may not perform an operation, and records that in the audit log.
	Authorize(who caller.Who, op access.Operation, r access.Resource) error
	// Operations returns the operations that the caller may perform on a resource. It records nothing.
	Operations(who caller.Who, r access.Resource) access.Operations
	// MetadataVersion changes whenever the two methods may give different results, except when credentials expire.
	MetadataVersion() uint64
}

// Idle connections are rechecked too: every reviewInterval if the ACLs may have changed, otherwise every credentialsInterval.
const (
	reviewInterval      = 250 * time.Millisecond
	credentialsInterval = time.Second
)

// A connection caches its publish permissions in at most knownBytes. Each subject takes knownEntryBytes plus its name.
const (
	knownBytes      = 32 << 10
	knownEntryBytes = 48
)

// reservedPrefixes has the prefixes of subjects reserved for the node. One user's requests, acknowledgements, keys and objects must not
// reach other subscribers, and clients must not forge messages on these subjects.
var reservedPrefixes = [][]byte{[]byte("$JS."), []byte("$KV."), []byte("$O."), []byte("$SYS."), []byte("$ACTOR.")}

// user is the authorization state of an authenticated connection.
type user struct {
	c     *conn
	route *router.Conn
	who   caller.Who
	own   *router.Scope

	// The reader goroutine owns the remaining fields.
	replies *replies // nil before its first request
	version uint64
	known   map[string]bool // whether it may publish to a subject, at version
	bytes   int             // of known
}

func subjectResource(name string) access.Resource {
	return access.Resource{Kind: access.Subject, Name: name}
}

// mayPublish reports whether an ACL lets the user publish to a subject.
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

// publish delivers a message to the subscribers that may receive it from this user, and reports whether there are any.
func (u *user) publish(m *nats.Message, echo bool) (heard bool) {
	subject := m.Subject
	// Most stream subjects are new and have no subscriber. The ACLs are not checked for those.
	if !u.c.s.o.Router.Wanted(subject) ||
		subject[0] == '$' && slices.ContainsFunc(reservedPrefixes, func(prefix []byte) bool { return bytes.HasPrefix(subject, prefix) }) {
		return false
	}
	if router.IsInbox(subject) && u.route.PublishAmong(m, echo, u.own) {
		return true
	}
	if !router.IsSealed(subject) && !u.mayPublish(subject) {
		return false
	}
	sealed := *m
	if len(m.Reply) > 0 && !router.IsSealed(m.Reply) { // the reply to a forwarded request goes to the original requester
		if u.replies == nil {
			u.replies = newReplies(u.c.s.o.Router, u.own)
		}
		sealed.Reply = u.replies.seal(m.Reply)
	}
	return u.route.Publish(&sealed, echo)
}

// denied reports whether the user may not publish a message that nobody received, and records that in the audit log.
func (u *user) denied(subject []byte) bool {
	if router.IsSealed(subject) || u.mayPublish(subject) { // the requester may have disconnected
		return false
	}
	_ = u.c.s.o.Rules.Authorize(u.who, access.Write, subjectResource(string(subject)))
	return true
}

// subscribe is router.Conn.Subscribe with an ACL check.
func (u *user) subscribe(op *nats.Operation) error {
	rules := u.c.s.o.Rules
	version := rules.MetadataVersion()
	if nats.ValidFilter(op.Subject) && !router.IsInbox(op.Subject) &&
		(router.IsSealed(op.Subject) || rules.Authorize(u.who, access.Read, subjectResource(string(op.Subject))) != nil) {
		return nats.DeniedSubscription(string(op.Subject), string(op.Queue))
	}
	err := u.route.Subscribe(op.Subject, op.Queue, op.ID)
	if rules.MetadataVersion() != version { // the recheck for that change may have run too early
		u.review()
	}
	return err
}

// review removes the subscriptions that the ACLs no longer allow. Any goroutine may call it.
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

// watchRights closes connections whose credentials are no longer valid, and removes subscriptions that the ACLs no longer allow,
// until ctx ends.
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
		if version == reviewed && time.Since(checked) < credentialsInterval {
			continue
		}
		for _, c := range s.all() {
			if u := c.user.Load(); u != nil && c.checkCredentials(u.who.Principal) && version != reviewed {
				u.review()
			}
		}
		reviewed, checked = version, time.Now()
	}
}
