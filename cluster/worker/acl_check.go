package worker

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/state/serde/registered"
)

// maxPermissionsKept limits the decisions that an aclCheck remembers, because a routing transform can produce any number of topic
// names. Beyond the limit, any ACL change ends the attempt.
const maxPermissionsKept = 10_000

// ownerExists is needed by every connector. It only requires that the owner has not been deleted.
var ownerExists = permission{}

// aclCheck checks the ACLs of a connector's owner during one task attempt. It is safe for concurrent use.
type aclCheck struct {
	w     *Worker
	owner definition.Owner
	end   func() // ends the attempt; may be nil
	setup *setup // set before the attempt begins

	mu      sync.Mutex
	granted map[permission]bool // past decisions; false only for a topic that a pattern skips
	lacks   *permission         // the missing permission that ended the attempt
	why     error
}

func (w *Worker) newACLCheck(owner definition.Owner, end func()) *aclCheck {
	return &aclCheck{w: w, owner: owner, end: end, granted: map[permission]bool{}}
}

func (p *aclCheck) decide(r permission) error {
	allows := p.w.ports.Allows
	switch {
	case r == ownerExists:
		if err := allows(p.owner, access.Describe, theCluster); !fault.CodeOf(err).Denied() {
			return err
		}
		return nil
	case r.op == access.Create && allows(p.owner, access.Create, theCluster) == nil && allows(definition.Owner{}, r.op, r.on) == nil:
		return nil
	}
	return allows(p.owner, r.op, r.on)
}

// optional reports whether an attempt continues without a permission. It skips a topic that only matches its pattern.
func (p *aclCheck) optional(r permission) bool {
	return p.setup.pattern != nil && r.op == access.Read && r.on.Kind == access.Topic
}

// need checks a permission, and ends the attempt if it cannot continue without it.
func (p *aclCheck) need(r permission) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	err := p.decide(r)
	switch lasting := r.op != access.Create && r.op != access.Alter && r.op != access.AlterConfigs; {
	case err != nil && !p.optional(r):
		p.lose(r, err)
	case lasting && len(p.granted) < maxPermissionsKept:
		p.granted[r] = err == nil
	}
	return err
}

func (p *aclCheck) lose(r permission, why error) {
	if p.lacks == nil {
		p.lacks, p.why = &r, why
	}
	if p.end != nil {
		p.end()
	}
}

// needKnown checks all permissions that follow from the settings.
func (p *aclCheck) needKnown() error {
	for _, r := range append([]permission{ownerExists}, p.setup.permissions()...) {
		if err := p.need(r); err != nil {
			return err
		}
	}
	return nil
}

// allow is runner.Attempt.Allow.
func (p *aclCheck) allow(use runner.Use, name string) error {
	switch own := runner.DeadLetterTopic(p.setup.name); {
	case use == runner.MirrorGroup:
		return p.mayMirrorGroup(name)
	case use == runner.MirrorACLs:
		return p.decide(permission{access.Alter, theCluster})
	case use == runner.MirrorQuotas:
		return p.decide(permission{access.AlterConfigs, theCluster})
	case use == runner.DescribeCluster:
		return p.decide(permission{access.Describe, theCluster})
	case use == runner.DescribeTopic:
		return p.decide(permission{access.Describe, topicNamed(name)})
	case use == runner.BindSubject:
		return p.decide(permission{access.Read, access.Resource{Kind: access.Subject, Name: name}})
	case use == runner.WriteSubject:
		return p.decide(permission{access.Write, access.Resource{Kind: access.Subject, Name: name}})
	case use == runner.PlanTopic:
		return p.mayMirrorTopic(name)
	case use == runner.ReadTopic:
		return p.need(permission{access.Read, topicNamed(name)})
	case use == runner.ReadGroup && name == runner.Group(p.setup.name) && p.setup.plugin.IsSink():
		return nil
	case use == runner.ReadGroup:
		return p.need(permission{access.Read, groupNamed(name)})
	case use == runner.AlterTopic:
		return errors.Join(p.need(permission{access.Alter, topicNamed(name)}), p.need(permission{access.AlterConfigs, topicNamed(name)}))
	case name == own:
		return nil
	case use == runner.CreateTopic:
		return p.need(permission{access.Create, topicNamed(name)})
	}
	return p.need(permission{access.Write, topicNamed(name)})
}

// mayMirrorGroup protects the group of a sink in any state: a stopped one without offsets is meant to start from the beginning.
func (p *aclCheck) mayMirrorGroup(group string) error {
	if err := p.decide(permission{access.Read, groupNamed(group)}); err != nil {
		return err
	}
	if name, ok := strings.CutPrefix(group, runner.Group("")); ok {
		if d := p.w.catalog().byName[name]; d != nil && d.Way == waySink {
			return mirror.ErrGroupInUse
		}
	}
	return nil
}

func (p *aclCheck) mayMirrorTopic(name string) error {
	for _, op := range []access.Operation{access.Create, access.Write, access.Read, access.Alter, access.AlterConfigs} {
		if err := p.decide(permission{op, topicNamed(name)}); err != nil {
			return err
		}
	}
	return nil
}

// mayWrite is runner.Attempt.MayWrite.
func (p *aclCheck) mayWrite(topic string) bool {
	return p.decide(permission{access.Write, topicNamed(topic)}) == nil
}

// watch ends the attempt when an ACL change alters one of its decisions. It returns when ctx ends.
func (p *aclCheck) watch(ctx context.Context) {
	for seen, first := p.w.ports.Port.Table().Access, true; ; first = false {
		next := p.w.ports.NextTable()
		if rules := p.w.ports.Port.Table().Access; rules != seen || first {
			seen = rules
			p.decideAgain(!first)
		}
		select {
		case <-next:
		case <-ctx.Done():
			return
		}
	}
}

func (p *aclCheck) decideAgain(changed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if changed && len(p.granted) == maxPermissionsKept {
		p.end()
	}
	for r, was := range p.granted {
		switch err := p.decide(r); {
		case err != nil && !p.optional(r):
			p.lose(r, err)
		case was != (err == nil):
			p.end()
		}
	}
}

// lacking returns the missing permission that ended the attempt, or nil.
func (p *aclCheck) lacking() (*permission, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lacks, p.why
}

// await returns when the owner has a permission, or ctx has ended.
func (p *aclCheck) await(ctx context.Context, r permission) {
	for next := p.w.ports.NextTable(); p.decide(r) != nil; next = p.w.ports.NextTable() {
		select {
		case <-next:
		case <-ctx.Done():
			return
		}
	}
}

func heldFor(why error) string { return "until its owner has the right again: " + why.Error() }

// registry returns the schema registry with the owner's permissions.
func (p *aclCheck) registry() registered.Registry {
	return checkedRegistry{p.w.ports.Registry(p.owner), p}
}

// checkedRegistry checks the ACL before the registry does, whose error would fail the task instead of pausing it.
type checkedRegistry struct {
	registered.Registry
	aclCheck *aclCheck
}

// Register implements registered.Registry.
func (r checkedRegistry) Register(ctx context.Context, subject string, s schema.Schema) (schema.Version, error) {
	topic, ok := strings.CutSuffix(subject, "-value")
	if !ok {
		topic = strings.TrimSuffix(subject, "-key")
	}
	if err := r.aclCheck.need(permission{access.Write, topicNamed(topic)}); err != nil {
		return schema.Version{}, fmt.Errorf("%w: %w", serde.ErrUnavailable, err)
	}
	return r.Registry.Register(ctx, subject, s)
}
