package workerapps

// A registration is validated, compiled and authorized before the metadata is read. Then define compares it with the stored
// definition, and stores what differs with a compare-and-set. After a conflict it begins again, with the winner's definition.
//
// Example: ten workers of a new version connect to one node at once. The first takes the turn in Service.defining, creates
// the topics and stores the definition. Those that waited for the turn find that the definition has changed, compare again,
// and join without a write.
//
// Special cases:
//   - The node first catches up with the metadata. An old table could reject a worker of the newest version as replaced.
//   - A worker that reconnects stores and creates nothing, so it cannot bring back a removed application or an old version.
//   - A new worker of the current version stores nothing either, but creates the declared topics that are missing.
//   - If another version has come between the write and the join, the worker is told to connect again.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/internal/taskroom"
	"github.com/millstream-io/millstream/cluster/internal/workerapps/dispatch"
	"github.com/millstream-io/millstream/partition/machine/meta"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// addressReport is the fan-out report with a node's gRPC address. A registration waits addressTimeout for it.
const (
	addressReport  = "worker-address"
	addressTimeout = 500 * time.Millisecond
)

const (
	defaultInFlight = 2
	startTimeout    = 2 * time.Second
)

// Work serves the stream of a worker. It blocks until the stream should end with the returned error.
func (s *Service) Work(ctx context.Context, who caller.Who, stream dispatch.Stream) error {
	request, err := dispatch.ReadRegistration(stream)
	if err != nil {
		return err
	}
	r, err := s.register(ctx, who, request)
	if err != nil {
		return err
	}
	return s.dispatcher.Serve(ctx, dispatch.Registration{
		App: request.App, Version: request.Version, Name: cmp.Or(request.WorkerName, who.Remote), Runtime: request.Runtime,
		Generation: r.Generation, InFlight: int(cmp.Or(request.MaxInFlight, defaultInFlight)),
		Retired: r.retired, Reason: func() error { return r.reason },
		Response: &apiv1.WorkerRegistered{
			NodeId: uint64(s.ports.Self), Addresses: s.addresses(ctx), ConvertsToJson: true,
			HeartbeatIntervalMs: dispatch.HeartbeatInterval.Milliseconds(), SessionTimeoutMs: dispatch.SessionTimeout.Milliseconds(),
			Limits: &apiv1.WorkerLimits{
				StateBytes: mailbox.MaxStateBytes, MessageBytes: mailbox.MaxMessageBytes, Effects: mailbox.MaxFanOut,
				IdBytes: mailbox.MaxIDBytes, TimerNameBytes: mailbox.MaxNameBytes, ResultBytes: dispatch.MaxResultBytes,
			},
		},
	}, stream)
}

func (s *Service) addresses(ctx context.Context) (all []string) {
	ctx, cancel := context.WithTimeout(ctx, addressTimeout)
	defer cancel()
	for _, r := range s.ports.Fanout.AskAll(ctx, addressReport, nil) {
		if len(r.Report) > 0 {
			all = append(all, string(r.Report))
		}
	}
	return all
}

// register returns a revision whose version is the worker's.
func (s *Service) register(ctx context.Context, who caller.Who, request *apiv1.WorkerRegister) (*revision, error) {
	types, err := parseRegistration(request)
	if err != nil {
		return nil, err
	}
	p, err := compile(&application{name: request.App}, types)
	if err != nil {
		return nil, err
	}
	if err := s.authorize(who, p.permissions()...); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	if err := s.ports.CatchUp(ctx); err != nil {
		return nil, fault.New(fault.RequestTimedOut, "this node cannot get the newest metadata: %v", err).WithHint("try another node")
	}
	if err := meta.KnowWorkers(s.ports.Cluster.Table()); err != nil {
		return nil, err
	}
	if err := checkFormat(s.ports.Cluster.Table(), types); err != nil {
		return nil, err
	}
	next, err := s.define(ctx, who, request, types, p)
	for errors.Is(err, fault.ConditionFailed) {
		next, err = s.define(ctx, who, request, types, p)
	}
	if err != nil {
		return nil, err
	}
	if r := s.revision(request.App); r != nil && r.Generation == next.Generation {
		s.awaitStart(ctx, p)
		return r, nil
	}
	return nil, errChanged
}

// awaitStart gives a new application a moment to start, so that its actors can be called once a worker is registered. The status
// shows one that takes longer.
func (s *Service) awaitStart(ctx context.Context, p *program) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	missing := func(topic string) bool { return s.ports.Cluster.Table().Topics[topic] == nil }
	for slices.ContainsFunc(p.internal, missing) || !s.runs(p.app.name) {
		if backoff.Sleep(ctx, pollInterval) != nil {
			return
		}
	}
}

// define stores what a registration changes. Error after a concurrent change: fault.ConditionFailed.
func (s *Service) define(ctx context.Context, who caller.Who, request *apiv1.WorkerRegister, types []actorType, p *program) (*spec, error) {
	d := definition.Definition{Kind: definitionKind, Name: request.App, Owner: s.ports.OwnerOf(who)}
	var current *spec
	all := s.refresh()
	if r := all[request.App]; r != nil {
		if !s.owns(who, r.stored.Owner) {
			err := fault.New(fault.PolicyViolation, "application %q belongs to another user", request.App).
				WithHint("connect as its owner, choose another name, or remove it first")
			s.audit(who, "define application", d.Name, request.Version, err)
			return nil, err
		}
		if r.program == nil {
			return nil, r.held
		}
		d, current = r.stored, &r.spec
	}
	next, err := decide(current, request, types, rand.Uint64())
	if err != nil || request.Reconnect {
		return next, err
	}
	var others []definition.Change
	if next != current {
		if others, err = s.adoptState(request, d, current, next); err != nil {
			return nil, err
		}
		select {
		case s.defining <- struct{}{}:
			defer func() { <-s.defining }()
		case <-ctx.Done():
			return nil, fault.New(fault.RequestTimedOut, "other applications are being defined: %v", ctx.Err()).WithHint("try again")
		}
		if r := s.revision(d.Name); r != nil && r.stored.Version != d.Version { // spares each worker of a fleet a proposal in turn
			return nil, fault.New(fault.ConditionFailed, "another worker has defined application %q", d.Name)
		}
		full := s.ports.TaskRoom.Check(taskroom.Request{Graph: p.topology.Graph()})
		if err := cmp.Or(s.checkName(all, p), s.checkTopics(p, types), full); err != nil {
			return nil, err
		}
	}
	for _, topic := range p.declaredTopics() {
		if _, err := s.ensureTopic(ctx, d.Owner, topic); err != nil {
			return nil, fmt.Errorf("create topic %s: %w", topic, err)
		}
	}
	if next != current {
		err = s.store(ctx, d, next, others...)
		s.audit(who, "define application", d.Name, request.Version, err)
	}
	return next, err
}

// adoptState checks a new version against the states that exist already. For a new application, whose current is nil, it sets
// next.FormerIDs, and returns the changes that go with the definition.
func (s *Service) adoptState(request *apiv1.WorkerRegister, d definition.Definition, current, next *spec) ([]definition.Change, error) {
	t := s.ports.Cluster.Table()
	if stored, _ := t.Definition(definitionKind, d.Name); stored.Version != d.Version { // the states may then be those of this version
		return nil, fault.New(fault.ConditionFailed, "another worker has defined application %q", d.Name)
	}
	if current != nil {
		return nil, current.checkUnrecordedIDs(t, request, next.Types)
	}
	kept, err := keptSpec(t, request.App)
	if err != nil {
		return nil, err
	}
	if err := kept.checkUnrecordedIDs(t, request, next.Types); err != nil {
		return nil, err
	}
	next.FormerIDs, err = kept.formerIDsAfter(request, next.Types)
	return keepIDs(t, request.App, nil), err
}

// checkName refuses an application that would share its name or an internal topic with another.
func (s *Service) checkName(all map[string]*revision, p *program) error {
	name := p.app.name
	for other, r := range all {
		shared := func(topic string) bool { return slices.Contains(r.program.internal, topic) }
		if other != name && r.program != nil && slices.ContainsFunc(p.internal, shared) {
			return fault.New(fault.PolicyViolation, "application %q would share a changelog with application %q", name, other).
				WithHint("rename the application or its actor types")
		}
	}
	if all[name] != nil {
		return nil
	}
	if len(all) >= maxApps {
		return fault.New(fault.PolicyViolation, "the cluster has %d applications of workers, which is the limit", maxApps).
			WithHint("remove one: millstream app remove")
	}
	if s.runs(name) && s.refresh()[name] == nil { // another worker may just have defined it
		return fault.New(fault.PolicyViolation, "an application named %q runs already, and has no workers", name).WithHint("choose another name")
	}
	return nil
}

// runs reports whether any node hosts an application.
func (s *Service) runs(name string) bool {
	if len(s.ports.Cluster.Table().App(name).Hosts) > 0 {
		return true
	}
	_, err := s.ports.Cluster.DrawApp(serviceCaller, name, "text")
	return err == nil
}

func (s *Service) checkTopics(p *program, types []actorType) error {
	for _, topic := range p.outputs {
		if err := p.checkOutputName(topic); err != nil {
			return err
		}
	}
	for _, t := range types {
		existing := s.ports.Cluster.Table().Topics[mailbox.Topic(p.app.name, t.Name)]
		if existing != nil && t.Partitions != 0 && t.Partitions != len(existing.Partitions) {
			return fault.New(fault.PolicyViolation, "the state of actor type %s is in %d partitions, not in %d",
				t.Name, len(existing.Partitions), t.Partitions).WithHint("keep the number, or remove the application with its state")
		}
	}
	return nil
}
