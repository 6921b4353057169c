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

// Options is what a Guard works with. Only Table is required. The functions must not block, and are called from any goroutine.
type Options struct {
	Table  func() *placement.Table       // the newest metadata; nil has no rules
	Check  func(*caller.Principal) error // says whether a login still holds
	Super  func(name string) bool        // names those who need no rule, for Explain alone
	Note   func(audit.Event)             // is told of refusals and of administrative changes
	Logger *slog.Logger
	Now    func() time.Time
}

// Guard lets through to a port what the rules allow. It is safe for concurrent use.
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

// asker is who asks for one intent, with the table that decides about all of it.
type asker struct {
	g     *Guard
	who   broker.Who
	table *placement.Table // never nil
	out   error            // why there is no login; who.Principal is not nil without it
}

var (
	noTable = &placement.Table{}

	errNoLogin error = fault.New(fault.AuthenticationFailed, "nobody has logged in").
			WithHint("log in with a password, a token or a certificate")
)

func (g *Guard) asker(who broker.Who) asker {
	a := asker{g: g, who: who, table: g.o.Table(), out: errNoLogin}
	if a.table == nil {
		a.table = noTable
	}
	if who.Principal != nil {
		a.out = g.o.Check(who.Principal)
	}
	if a.out != nil && fault.CodeOf(a.out) != fault.AuthenticationFailed {
		a.out = fault.New(fault.AuthenticationFailed, "the login does not hold: %v", a.out).WithHint("log in again")
	}
	return a
}

var theCluster = access.Resource{Kind: access.Cluster, Name: access.ClusterName}

func topicNamed(name string) access.Resource { return access.Resource{Kind: access.Topic, Name: name} }
func groupNamed(name string) access.Resource { return access.Resource{Kind: access.Group, Name: name} }
func transactor(id string) access.Resource {
	return access.Resource{Kind: access.TransactionalID, Name: id}
}

func (a asker) super() bool { return a.out == nil && a.who.Principal.Super }

// may decides, and tells nobody.
func (a asker) may(op access.Operation, r access.Resource) bool {
	if a.out != nil || protected(op, r) {
		return false
	}
	p := a.who.Principal
	return p.Super || a.table.Access.Allows(p.Name, p.Host, op, r)
}

// protected reports whether something is for the members alone. A name that collides with the audit's would keep that from being made.
func protected(op access.Operation, r access.Resource) bool {
	if r.Kind != access.Topic {
		return false
	}
	if r.Name == audit.Topic {
		return op == access.Create || op == access.Write || op == access.Delete || op == access.All
	}
	return op == access.Create && config.Collide(r.Name, audit.Topic)
}

// sees reports whether who asks may know of a topic.
func (a asker) sees(topic string) bool { return a.may(access.Describe, topicNamed(topic)) }

// need is may with a refusal, of which the audit is told.
func (a asker) need(op access.Operation, r access.Resource) error {
	if a.may(op, r) {
		return nil
	}
	return a.refuse(op, r)
}

// loggedIn refuses a list to who has no login. What it lists is filtered.
func (a asker) loggedIn(kind access.Kind) error {
	if a.out == nil {
		return nil
	}
	return a.refuse(access.Describe, access.Resource{Kind: kind})
}

// needTopic is need for a topic that has a name, an id or both. Both must pass, since intents differ in which of them counts. An
// id that the table does not have goes no further: the port may know it a moment later.
func (a asker) needTopic(op access.Operation, name string, id record.TopicID) error {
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
	return err // who may know of the topic hears the truth: clients would try an unknown id again for ever
}

// needTopics is needTopic for the items of a batch. Partitions of one topic that follow each other are one question and one refusal.
func (a asker) needTopics(op access.Operation) func(name string, id record.TopicID) error {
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
func (a asker) needNames(op access.Operation) func(name string) error {
	need := a.needTopics(op)
	return func(name string) error { return need(name, record.TopicID{}) }
}

// topic finds a topic as the broker does: by id where there is one. It may be nil.
func (a asker) topic(name string, id record.TopicID) *placement.Topic {
	if id.IsZero() {
		return a.table.Topics[name]
	}
	return a.table.ByID[id]
}

// nameOf is the name of the topic that the broker will use, as far as that is known.
func (a asker) nameOf(name string, id record.TopicID) string {
	if !id.IsZero() {
		if t := a.table.ByID[id]; t != nil {
			return t.Name
		}
	}
	return name
}

// mayTopic is needTopic without a refusal.
func (a asker) mayTopic(op access.Operation, name string, id record.TopicID) bool {
	if id.IsZero() {
		return a.may(op, topicNamed(name))
	}
	t := a.table.ByID[id]
	return t != nil && a.may(op, topicNamed(t.Name)) && (name == "" || name == t.Name || a.may(op, topicNamed(name)))
}
