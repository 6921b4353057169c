package worker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

var theCluster = access.Resource{Kind: access.Cluster, Name: access.ClusterName}

func topicNamed(name string) access.Resource { return access.Resource{Kind: access.Topic, Name: name} }
func groupNamed(name string) access.Resource { return access.Resource{Kind: access.Group, Name: name} }

// permission is an operation on a resource that the ACLs must allow a connector's owner.
type permission struct {
	op access.Operation
	on access.Resource
}

// permissions lists the permissions that are known before the first record. It omits output topics if transforms may change them.
func (s *setup) permissions() []permission {
	var all []permission
	for _, topic := range s.topics {
		all = append(all, permission{access.Read, topicNamed(topic)})
	}
	if s.step() == nil {
		for _, topic := range s.writes {
			all = append(all, permission{access.Write, topicNamed(topic)})
		}
	}
	if dead := s.deadLetters(); dead != runner.DeadLetterTopic(s.name) {
		all = append(all, permission{access.Write, topicNamed(dead)})
	}
	return all
}

// requester is the caller of a request.
type requester struct {
	w     *Worker
	who   caller.Who
	owner definition.Owner
}

// requester rejects a caller whose authentication is no longer valid.
func (w *Worker) requester(who caller.Who) (requester, error) {
	a := requester{w: w, who: who, owner: w.ports.OwnerOf(who)}
	switch {
	case w.ctx.Err() != nil:
		return a, errClosed
	case who.Principal != nil:
		return a, w.clientError(w.ports.LetIn(who.Principal))
	}
	return a, nil
}

// need checks permissions by the ACLs alone, whether or not the resources exist, and writes the audit log.
func (a requester) need(permissions ...permission) error {
	for _, r := range permissions {
		err := a.w.ports.Allows(a.owner, r.op, r.on) // even the embedding program is denied what only nodes may do
		if a.who.Principal != nil {
			err = a.w.ports.Guarded.Authorize(a.who, r.op, r.on)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// needToConnect checks the permission to make the node connect to an external system.
func (a requester) needToConnect() error { return a.need(permission{access.Create, theCluster}) }

// owns is false for a new user who has the name of one that was deleted.
func (a requester) owns(o definition.Owner) bool {
	return o.Name == a.owner.Name && o.Life == a.owner.Life
}

func (a requester) sees(d *defined) bool {
	return a.owns(d.owner) || a.who.Principal == nil || a.w.ports.Guarded.Operations(a.who, theCluster).Has(access.Alter)
}

// find returns the same error for a connector that the caller may not see as for one that does not exist.
func (a requester) find(c *catalog, name string) (*defined, error) {
	if d := c.byName[name]; d != nil && a.sees(d) {
		return d, nil
	}
	return nil, noConnector(name)
}

func noConnector(name string) error {
	return fault.New(fault.ResourceNotFound, "connector %.250q is not found", name).WithHint("check the name with a listing of connectors")
}

// look finds a connector for a read request.
func (w *Worker) look(ctx context.Context, who caller.Who, name string) (requester, *defined, error) {
	a, err := w.requester(who)
	if err != nil {
		return a, nil, err
	}
	w.catchUpBriefly(ctx)
	d, err := a.find(w.catalog(), name)
	return a, d, err
}

// note writes a change to the audit log, without the settings.
func (a requester) note(operation, name, detail string, err error) {
	p := a.who.Principal
	if p == nil {
		return
	}
	e := audit.Event{
		Kind: audit.Changed, User: p.Name, Door: p.Door, Remote: a.who.Remote, ClientID: clip(a.who.ClientID),
		Operation: operation, Resource: "connector", Name: clip(name), Detail: clip(detail),
	}
	if err != nil {
		e.Error = clip(err.Error())
	}
	a.w.ports.Note(e)
}

// leftovers lists the resources that a deleted connector has left. The next connector with the same name and owner takes them
// over without an ACL.
type leftovers struct {
	Topics []record.TopicID `json:"topics,omitempty"`
	Group  bool             `json:"group,omitempty"`

	History bool `json:"history,omitempty"` // the runner.HistoryGroup
}

// needLeftovers keeps a connector's name from giving access to another user's topics or group. Once the connector exists, these
// names are its own.
func (a requester) needLeftovers(ctx context.Context, name string, sink bool) error {
	if a.who.Principal == nil {
		return nil
	}
	t := a.w.ports.Port.Table()
	var theirs leftovers
	if d, ok := t.Definition(leftoversKind, name); ok && a.owns(d.Owner) {
		_ = json.Unmarshal(d.Body, &theirs) // an unreadable definition grants nothing
	}
	var taken []access.Resource
	for _, topic := range []string{runner.PositionsTopic(name), runner.DeadLetterTopic(name)} {
		if is := t.Topics[topic]; is != nil && !slices.Contains(theirs.Topics, is.ID) {
			taken = append(taken, topicNamed(topic))
		}
	}
	for group, own := range map[string]bool{runner.Group(name): theirs.Group, runner.HistoryGroup(name): theirs.History} {
		if !sink || own {
			continue
		}
		if used, err := a.w.groupInUse(ctx, group); err != nil {
			return err
		} else if used {
			taken = append(taken, groupNamed(group))
		}
	}
	for _, r := range taken {
		err := a.need(permission{access.Read, r}, permission{access.Delete, r})
		if err == nil && r.Kind == access.Topic {
			err = a.need(permission{access.Write, r})
		}
		if err != nil {
			return fault.New(fault.CodeOf(err), "a connector of this name would use %s, which is not yours", r.Name).
				WithHint("choose another name, or have the permissions to read, write and delete it")
		}
	}
	return nil
}

// groupInUse reports whether a group has members or committed offsets.
func (w *Worker) groupInUse(ctx context.Context, name string) (bool, error) {
	deadline := w.ports.Now().Add(requestTime)
	positions, err := caller.Await(ctx, func(done func(broker.Committed)) {
		w.ports.Port.Committed(broker.CommittedQuery{Who: internalCaller, Group: name, Deadline: deadline}, done)
	})
	if err = cmp.Or(err, positions.Err); err != nil || len(positions.Offsets) > 0 {
		return true, wrapped(err, "look at group "+name)
	}
	groups, err := caller.Await(ctx, func(done func([]broker.DescribedGroup)) {
		w.ports.Port.DescribeGroups(internalCaller, []string{name}, deadline, done)
	})
	if err != nil || errors.Is(groups[0].Err, fault.GroupIDNotFound) {
		return false, err
	}
	return groups[0].Joined() > 0, wrapped(groups[0].Err, "look at group "+name)
}

func wrapped(err error, doing string) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", doing, err)
}

// leave returns the changes that record a connector's leftovers. They are not needed without authentication.
func (w *Worker) leave(ctx context.Context, d *defined, keepPositions bool) []definition.Change {
	t, rest := w.ports.Port.Table(), leftovers{Group: keepPositions && d.Way == waySink}
	if d.Way == waySink && d.owner != (definition.Owner{}) {
		used, err := w.groupInUse(ctx, runner.HistoryGroup(d.name))
		rest.History = used || err != nil // until now the name was the owner's
	}
	for _, topic := range []string{runner.PositionsTopic(d.name), runner.DeadLetterTopic(d.name)} {
		if is := t.Topics[topic]; is != nil {
			rest.Topics = append(rest.Topics, is.ID)
		}
	}
	was, had := t.Definition(leftoversKind, d.name)
	if d.owner == (definition.Owner{}) || !rest.Group && !rest.History && len(rest.Topics) == 0 {
		if had {
			return []definition.Change{dropOf(was)}
		}
		return nil
	}
	body, _ := json.Marshal(rest) // all its fields can be encoded
	changes := []definition.Change{{
		Definition: definition.Definition{Kind: leftoversKind, Name: d.name, Body: body, Owner: d.owner}, Expect: was.Version,
	}}
	if all := t.Definitions[leftoversKind]; !had && len(all) >= w.config.Limits.Connectors {
		changes = append(changes, dropOf(slices.MinFunc(all, func(a, b definition.Definition) int { return cmp.Compare(a.Version, b.Version) })))
	}
	return changes
}

func dropOf(d definition.Definition) definition.Change {
	return definition.Change{Definition: definition.Definition{Kind: d.Kind, Name: d.Name}, Drop: true, Expect: d.Version}
}
