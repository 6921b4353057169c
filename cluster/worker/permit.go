package worker

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/state/serde/registered"
)

// maxRightsKept bounds what a permit remembers: a router may make names without end. Beyond it, any change of the rules ends the life.
const maxRightsKept = 10_000

// toExist is needed by every connector. It asks only that the owner has not been deleted.
var toExist = right{}

// permit is the rights of an owner for one life. It is safe for concurrent use.
type permit struct {
	w     *Worker
	owner definition.Owner
	end   func() // ends the life; may be nil
	setup *setup // set before the life begins

	mu      sync.Mutex
	granted map[right]bool // what was decided; false only for a topic that a pattern leaves out
	lacks   *right         // what has ended the life
	why     error
}

func (w *Worker) newPermit(owner definition.Owner, end func()) *permit {
	return &permit{w: w, owner: owner, end: end, granted: map[right]bool{}}
}

func (p *permit) decide(r right) error {
	allows := p.w.ports.Allows
	switch {
	case r == toExist:
		if err := allows(p.owner, access.Describe, theCluster); !fault.CodeOf(err).Denied() {
			return err
		}
		return nil
	case r.op == access.Create && allows(p.owner, access.Create, theCluster) == nil && allows(definition.Owner{}, r.op, r.on) == nil:
		return nil
	}
	return allows(p.owner, r.op, r.on)
}

// optional reports whether a life goes on without a right: it leaves out a topic that only matches its pattern.
func (p *permit) optional(r right) bool {
	return p.setup.pattern != nil && r.op == access.Read && r.on.Kind == access.Topic
}

// need decides, and ends the life where it cannot go on.
func (p *permit) need(r right) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	err := p.decide(r)
	switch lasting := r.op != access.Create && r.op != access.Alter && r.op != access.AlterConfigs; {
	case err != nil && !p.optional(r):
		p.lose(r, err)
	case lasting && len(p.granted) < maxRightsKept:
		p.granted[r] = err == nil
	}
	return err
}

func (p *permit) lose(r right, why error) {
	if p.lacks == nil {
		p.lacks, p.why = &r, why
	}
	if p.end != nil {
		p.end()
	}
}

// needKnown asks for all that the settings tell of.
func (p *permit) needKnown() error {
	for _, r := range append([]right{toExist}, p.setup.rights()...) {
		if err := p.need(r); err != nil {
			return err
		}
	}
	return nil
}

// allow is runner.Life.Allow.
func (p *permit) allow(use runner.Use, name string) error {
	switch own := runner.DeadLetterTopic(p.setup.name); {
	case use == runner.ReadTopic:
		return p.need(right{access.Read, topicNamed(name)})
	case use == runner.ReadGroup && name == runner.Group(p.setup.name) && p.setup.plugin.IsSink():
		return nil
	case use == runner.ReadGroup:
		return p.need(right{access.Read, groupNamed(name)})
	case use == runner.AlterTopic:
		return errors.Join(p.need(right{access.Alter, topicNamed(name)}), p.need(right{access.AlterConfigs, topicNamed(name)}))
	case name == own:
		return nil
	case use == runner.CreateTopic:
		return p.need(right{access.Create, topicNamed(name)})
	}
	return p.need(right{access.Write, topicNamed(name)})
}

// watch ends the life when a decision would be another one now. It returns when ctx ends.
func (p *permit) watch(ctx context.Context) {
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

func (p *permit) decideAgain(changed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if changed && len(p.granted) == maxRightsKept {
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

// lacking is the right whose lack has ended the life; nil: there is none.
func (p *permit) lacking() (*right, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lacks, p.why
}

// await returns when the owner has a right, or ctx has ended.
func (p *permit) await(ctx context.Context, r right) {
	for next := p.w.ports.NextTable(); p.decide(r) != nil; next = p.w.ports.NextTable() {
		select {
		case <-next:
		case <-ctx.Done():
			return
		}
	}
}

func heldFor(why error) string { return "until its owner has the right again: " + why.Error() }

// registry is that of the owner.
func (p *permit) registry() registered.Registry { return permitted{p.w.ports.Registry(p.owner), p} }

// permitted asks before the registry does, whose refusal would fail the task instead of pausing it.
type permitted struct {
	registered.Registry
	permit *permit
}

// Register implements registered.Registry.
func (r permitted) Register(ctx context.Context, subject string, s schema.Schema) (schema.Version, error) {
	topic, ok := strings.CutSuffix(subject, "-value")
	if !ok {
		topic = strings.TrimSuffix(subject, "-key")
	}
	if err := r.permit.need(right{access.Write, topicNamed(topic)}); err != nil {
		return schema.Version{}, fmt.Errorf("%w: %w", serde.ErrUnavailable, err)
	}
	return r.Registry.Register(ctx, subject, s)
}
