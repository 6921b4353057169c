package statements

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/topology/plan"
)

var theCluster = access.Resource{Kind: access.Cluster, Name: access.ClusterName}

func topicNamed(name string) access.Resource { return access.Resource{Kind: access.Topic, Name: name} }

// application returns the ACL resource of a query, as for every application.
func application(q *query) access.Resource { return topicNamed(q.App + "-") }

// resource returns the ACL resource of a source. A plain view has no topic, and counts as a topic with its name.
func (s *source) resource() access.Resource { return topicNamed(cmp.Or(s.Topic, s.fullName())) }

// requester is the principal that sent a statement.
type requester struct {
	ports *Ports
	who   caller.Who
	owner definition.Owner
	port  broker.Port // enforces the principal's ACLs

	absent bool // the engine acts for owner
}

func (e *Engine) requester(who caller.Who) requester {
	a := requester{ports: &e.ports, who: who, owner: e.ports.OwnerOf(who), port: e.ports.Guarded}
	if who.Principal == nil {
		a.port = e.ports.Port
	}
	return a
}

// checkCredentials returns an error if the principal's credentials are no longer valid.
func (a requester) checkCredentials() error {
	if a.who.Principal == nil {
		return nil
	}
	return a.ports.LetIn(a.who.Principal)
}

// need checks the ACLs, whether or not the resource exists, and records a denial in the audit log.
func (a requester) need(op access.Operation, r access.Resource) error {
	if a.who.Principal == nil { // even the embedding program may not do what is reserved for nodes
		return a.ports.Allows(a.owner, op, r)
	}
	return a.port.Authorize(a.who, op, r)
}

func (a requester) may(op access.Operation, r access.Resource) bool {
	if a.absent {
		return a.ports.Allows(a.owner, op, r) == nil
	}
	return a.who.Principal == nil || a.port.Operations(a.who, r).Has(op)
}

func (a requester) needCreate(topic string) error {
	if a.may(access.Create, theCluster) {
		return nil
	}
	return a.need(access.Create, topicNamed(topic))
}

// owns is false for a new user who has the name of one that was deleted.
func (a requester) owns(o definition.Owner) bool {
	return o.Name == a.owner.Name && o.Life == a.owner.Life
}

func (a requester) seesSource(s *source) bool {
	return s.plainView() && a.owns(s.owner) || a.may(access.Describe, s.resource())
}

func (a requester) seesQuery(q *query) bool {
	return a.owns(q.owner) || a.may(access.Describe, application(q))
}

// needSource checks the permission to drop or replace a source.
func (a requester) needSource(s *source) error {
	if a.owns(s.owner) {
		return nil
	}
	return a.need(access.Alter, s.resource())
}

// needToControl checks the permission to pause or resume a query: the same as for any application, unless the principal owns it.
func (a requester) needToControl(q *query) error {
	if a.owns(q.owner) {
		return nil
	}
	return a.need(access.Alter, application(q))
}

// needToEnd checks the permission to terminate or replace a query, which deletes its internal topics.
func (a requester) needToEnd(q *query) error {
	if err := a.needToControl(q); err != nil || a.owns(q.owner) {
		return err
	}
	return a.need(access.Delete, application(q))
}

func (a requester) mayEnd(q *query) bool {
	return a.owns(q.owner) || a.may(access.Alter, application(q)) && a.may(access.Delete, application(q))
}

// ids lists the ids of the queries that the principal may see.
func (a requester) ids(queries []*query) []string {
	var ids []string
	for _, q := range queries {
		if a.seesQuery(q) {
			ids = append(ids, q.ID)
		}
	}
	return ids
}

// naming formats ids for a message. Hidden queries are only counted.
func (a requester) naming(queries []*query) string {
	ids := a.ids(queries)
	if hidden := len(queries) - len(ids); hidden > 0 {
		ids = append(ids, fmt.Sprintf("%d of other users", hidden))
	}
	return strings.Join(ids, ", ")
}

// note records a change in the audit log. It omits the statement, which may contain literal values.
func (a requester) note(c change, err error) {
	p := a.who.Principal
	if p == nil || c.operation == "" {
		return
	}
	e := audit.Event{
		Kind: audit.Changed, User: p.Name, Door: p.Door, Remote: a.who.Remote, ClientID: clip(a.who.ClientID),
		Operation: c.operation, Resource: cmp.Or(c.resource, "query"), Name: clip(c.name), Detail: clip(c.detail),
	}
	if err != nil {
		e.Error = clip(err.Error())
	}
	a.ports.Note(e)
}

// change is the audit record of a statement.
type change struct{ operation, resource, name, detail string }

// clip returns a short copy, so that a large request does not stay in memory for a substring.
func clip(text string) string { return fmt.Sprintf("%.300s", text) }

// permission is a permission that a query's owner needs.
type permission struct {
	op    access.Operation
	topic string
}

// permissionsToRun lists the topic permissions that a query needs.
func permissionsToRun(q *query, g *plan.Graph) []permission {
	var all []permission
	for _, topic := range q.topics() {
		all = append(all, permission{access.Read, topic})
	}
	all = append(all, permission{access.Write, q.Sink.Topic})
	for _, topic := range ownTopics(g) {
		all = append(all, permission{access.Write, topic})
	}
	return all
}

// ownTopics lists the internal topics of an application.
func ownTopics(g *plan.Graph) []string {
	all := []string{g.DeadLetter}
	for _, r := range g.Repartitions {
		all = append(all, r.Topic)
	}
	for _, s := range g.Stores {
		if s.Changelog != "" {
			all = append(all, s.Changelog)
		}
	}
	return all
}
