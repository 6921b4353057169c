package workerapps

import (
	"context"
	"encoding/json"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/internal/reconcile"
	"github.com/millstream-io/millstream/cluster/internal/schemajson"
	"github.com/millstream-io/millstream/cluster/internal/taskroom"
	"github.com/millstream-io/millstream/cluster/internal/workerapps/dispatch"
	"github.com/millstream-io/millstream/cluster/observe/fanout"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde/registered"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
)

// requestTime bounds a registration, a reset and a removal.
const requestTime = 30 * time.Second

// serviceCaller is the caller when the service acts on its own behalf.
var serviceCaller = caller.Local("workers")

// Ports is what a Service needs of its node.
type Ports struct {
	Self    record.MemberID
	System  *actors.System
	Cluster broker.Inner // reaches all nodes, and checks no ACL
	Guarded broker.Port  // enforces the ACLs of a caller
	Fanout  *fanout.Registry
	Memory  *budget.Pool // for the batches that workers have
	Run     func(context.Context, *topology.Topology) error

	TaskRoom taskroom.Room

	NextTable func() <-chan struct{} // closed at the next change of the metadata
	CatchUp   func(context.Context) error
	Define    func(context.Context, []definition.Change) error

	OwnerOf func(caller.Who) definition.Owner
	Allows  func(definition.Owner, access.Operation, access.Resource) error
	Audit   func(audit.Event)

	Registry func(definition.Owner) registered.Registry // with the ACLs of an owner
	Codecs   schemajson.Codecs

	Authenticates   bool
	OnlyKnownTopics bool
	Logger          *slog.Logger
	Now             func() time.Time
}

// Service runs the applications of workers on one node. It is safe for concurrent use.
type Service struct {
	ports      Ports
	dispatcher *dispatch.Dispatcher
	reconciler *reconcile.Reconciler
	defining   chan struct{} // held from the check for room until the definition is stored

	refreshing sync.Mutex
	revisions  atomic.Pointer[map[string]*revision] // by application
}

// New returns a service that runs nothing until Start. The caller must call Stop.
func New(p Ports) (_ *Service, err error) {
	s := &Service{ports: p, defining: make(chan struct{}, 1)}
	s.revisions.Store(&map[string]*revision{})
	s.dispatcher, err = dispatch.New(dispatch.Options{
		Self: p.Self, System: p.System, Peers: s.peers, Logger: p.Logger, Now: p.Now, Memory: p.Memory,
	})
	if err != nil {
		return nil, err
	}
	s.reconciler = reconcile.New(reconcile.Config{System: p.System, Kind: definitionKind, Changed: p.NextTable, Desired: s.desiredRuns})
	return s, nil
}

// Start runs the stored applications. address is where workers reach this node, or empty.
func (s *Service) Start(address string) error {
	s.refresh()
	s.ports.Fanout.Offer(addressReport, func(context.Context, []byte) ([]byte, error) { return []byte(address), nil })
	s.ports.Fanout.Offer(StatusReport, func(_ context.Context, name []byte) ([]byte, error) { return json.Marshal(s.local(string(name))) })
	return s.reconciler.Start()
}

// Stop stops the applications, and does not block. The returned function waits until they have ended. s may be nil.
func (s *Service) Stop() (wait func()) {
	if s == nil {
		return func() {}
	}
	return s.reconciler.Stop()
}

// WaitsForWorker reports whether name is an application of workers that has none. It does not block.
func (s *Service) WaitsForWorker(name string) bool {
	r := s.revision(name)
	if r == nil {
		return false
	}
	return !s.dispatcher.Served(r.Generation) && time.Since(r.began) > announceDelay
}

// Paused reports whether name is an application of workers that is paused. It does not block.
func (s *Service) Paused(name string) bool {
	r := s.revision(name)
	return r != nil && r.Paused
}

// Graphs lists the topologies of the stored applications.
func (s *Service) Graphs() (all []*plan.Graph) {
	for _, r := range *s.revisions.Load() {
		if r.program != nil {
			all = append(all, r.program.topology.Graph())
		}
	}
	return all
}

// announceDelay is how long a node may know a version, but not its first worker.
const announceDelay = startTimeout + time.Second

func (s *Service) revision(name string) *revision { return (*s.revisions.Load())[name] }

func (s *Service) peers() (others []record.MemberID) {
	t := s.ports.Cluster.Table()
	if meta.KnowWorkers(t) != nil {
		return nil
	}
	for id := range t.Members {
		if id != s.ports.Self {
			others = append(others, id)
		}
	}
	return others
}

// store replaces the body of a definition, unless it has changed since d was read. Error then: fault.ConditionFailed.
func (s *Service) store(ctx context.Context, d definition.Definition, body *spec, others ...definition.Change) (err error) {
	if d.Body, err = json.Marshal(body); err != nil {
		return err
	}
	defer s.refresh()
	return s.ports.Define(ctx, append(others, definition.Change{Definition: d, Expect: d.Version}))
}
