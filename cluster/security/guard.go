package security

import (
	"log/slog"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Options is what a Guard needs. Only Table is required. The functions must not block, and are called from any goroutine.
type Options struct {
	Table  func() *placement.Table       // the newest metadata; nil has no ACLs
	Check  func(*caller.Principal) error // returns an error if an authentication is no longer valid
	Super  func(name string) bool        // reports super users, only for Explain
	Note   func(audit.Event)             // receives denials and administrative changes
	Logger *slog.Logger
	Now    func() time.Time
}

// Guard is the authorizer: it passes to a port what the ACLs allow. It is safe for concurrent use.
type Guard struct {
	port   broker.Port
	o      Options
	logged recentLines
}

var _ broker.Port = (*Guard)(nil)

// NewGuard puts a guard in front of p.
func NewGuard(p broker.Port, o Options) *Guard {
	if o.Check == nil {
		o.Check = func(*caller.Principal) error { return nil }
	}
	if o.Super == nil {
		o.Super = func(string) bool { return false }
	}
	if o.Note == nil {
		o.Note = func(audit.Event) {}
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	return &Guard{port: p, o: o}
}

// authorization is the caller of one request, with the metadata snapshot that decides all of it.
type authorization struct {
	g     *Guard
	who   broker.Who
	table *placement.Table // never nil
	out   error            // why the caller is not authenticated; if nil, who.Principal is set
}

var (
	noTable = &placement.Table{}

	errUnauthenticated error = fault.New(fault.AuthenticationFailed, "the client has not authenticated").
				WithHint("authenticate with a password, a token or a certificate")
)

func (g *Guard) authorization(who broker.Who) authorization {
	a := authorization{g: g, who: who, table: g.o.Table(), out: errUnauthenticated}
	if a.table == nil {
		a.table = noTable
	}
	if who.Principal != nil {
		a.out = g.o.Check(who.Principal)
	}
	if a.out != nil && fault.CodeOf(a.out) != fault.AuthenticationFailed {
		a.out = fault.New(fault.AuthenticationFailed, "the authentication is no longer valid: %v", a.out).WithHint("authenticate again")
	}
	return a
}

var theCluster = access.Resource{Kind: access.Cluster, Name: access.ClusterName}

func topicNamed(name string) access.Resource { return access.Resource{Kind: access.Topic, Name: name} }
func groupNamed(name string) access.Resource { return access.Resource{Kind: access.Group, Name: name} }
func transactor(id string) access.Resource {
	return access.Resource{Kind: access.TransactionalID, Name: id}
}

func (a authorization) super() bool { return a.out == nil && a.who.Principal.Super }

// may decides without auditing.
func (a authorization) may(op access.Operation, r access.Resource) bool {
	if a.out != nil || protected(op, r) {
		return false
	}
	p := a.who.Principal
	return p.Super || a.table.Access.Allows(p.Name, p.Host, op, r)
}

// protected reports whether an operation is reserved for the nodes. A topic name that collides with the audit topic's would
// prevent its creation.
func protected(op access.Operation, r access.Resource) bool {
	if r.Kind != access.Topic {
		return false
	}
	if r.Name == audit.Topic {
		return op == access.Create || op == access.Write || op == access.Delete || op == access.All
	}
	return op == access.Create && config.Collide(r.Name, audit.Topic)
}

// sees reports whether the caller may describe a topic.
func (a authorization) sees(topic string) bool { return a.may(access.Describe, topicNamed(topic)) }

// need is may, but returns an error for a denial and audits it.
func (a authorization) need(op access.Operation, r access.Resource) error {
	if a.may(op, r) {
		return nil
	}
	return a.refuse(op, r)
}

// authenticated rejects a list request from an unauthenticated caller. The list itself is filtered.
func (a authorization) authenticated(kind access.Kind) error {
	if a.out == nil {
		return nil
	}
	return a.refuse(access.Describe, access.Resource{Kind: kind})
}

// needTopic is need for a topic given by name, id or both. Both must pass, because requests differ in which one counts. An id
// that the table lacks is rejected, because the port may know it a moment later.
func (a authorization) needTopic(op access.Operation, name string, id record.TopicID) error {
	if name != "" || id.IsZero() || a.out != nil {
		if err := a.need(op, topicNamed(name)); err != nil || id.IsZero() {
			return err
		}
	}
	t := a.table.ByID[id]
	switch {
	case t == nil:
		return broker.UnknownID(id)
	case t.Name == name:
		return nil
	}
	err := a.need(op, topicNamed(t.Name))
	if err != nil && !a.sees(t.Name) {
		return broker.UnknownID(id)
	}
	return err // a caller that may describe the topic gets the real error: clients would retry an unknown id for ever
}

// needTopics is needTopic for the items of a batch. Consecutive partitions of one topic are checked and audited once.
func (a authorization) needTopics(op access.Operation) func(name string, id record.TopicID) error {
	var last *broker.TopicRef
	var err error
	return func(name string, id record.TopicID) error {
		if last == nil || last.Name != name || last.ID != id {
			last, err = &broker.TopicRef{Name: name, ID: id}, a.needTopic(op, name, id)
		}
		return err
	}
}

// needNames is needTopics for items without an id.
func (a authorization) needNames(op access.Operation) func(name string) error {
	need := a.needTopics(op)
	return func(name string) error { return need(name, record.TopicID{}) }
}

// topic finds a topic as the broker does: by id if there is one. It may be nil.
func (a authorization) topic(name string, id record.TopicID) *placement.Topic {
	if id.IsZero() {
		return a.table.Topics[name]
	}
	return a.table.ByID[id]
}

// nameOf is the name of the topic that the broker will use, as far as that is known.
func (a authorization) nameOf(name string, id record.TopicID) string {
	if !id.IsZero() {
		if t := a.table.ByID[id]; t != nil {
			return t.Name
		}
	}
	return name
}

// mayTopic is needTopic without an error or an audit event.
func (a authorization) mayTopic(op access.Operation, name string, id record.TopicID) bool {
	if id.IsZero() {
		return a.may(op, topicNamed(name))
	}
	t := a.table.ByID[id]
	return t != nil && a.may(op, topicNamed(t.Name)) && (name == "" || name == t.Name || a.may(op, topicNamed(name)))
}
