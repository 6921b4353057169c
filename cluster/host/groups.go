package host

import (
	"fmt"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	apphost "github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/host/assignor"
	"github.com/millstream-io/millstream/cluster/host/kafka"
	"github.com/millstream-io/millstream/cluster/observe/logbuffer"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// groups holds the consumer groups of the applications on this host. It implements apphost.Placement.
type groups struct {
	c       Config
	self    record.MemberID
	address string
	kafka   *kafka.Port
	changed func()
	logs    *logbuffer.Buffer // nil: no reports are sent
	report  func(name string) (app.Report, error)

	mu      sync.Mutex
	running map[string]*membership
	held    map[string]*hold
	sent    map[string]logbuffer.Cursor // how far finished runs have read the log buffer
	floor   uint64                      // the highest revision of finished runs
	closed  bool
	all     sync.WaitGroup // of running
}

func newGroups(c Config, self record.MemberID, address string) *groups {
	return &groups{
		c: c, self: self, address: address,
		running: map[string]*membership{}, held: map[string]*hold{}, sent: map[string]logbuffer.Cursor{},
	}
}

// add creates the membership of an application, which joins with the first offer.
func (g *groups) add(app string) (*membership, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case g.closed:
		return nil, ErrClosed
	case g.running[app] != nil:
		return nil, fmt.Errorf("application %q runs on this host already: give the topology another id, or open a second host", app)
	}
	to, err := g.coordinatorOf(app)
	if err != nil {
		return nil, err
	}
	to.reporter = g.reporterOf(app)
	core := assignor.NewMember(assignor.Config{
		App: app, Self: g.self, Address: g.address, Session: g.c.SessionTimeout, Patience: g.c.patience, Floor: g.floor,
	})
	g.running[app] = startMembership(core, to, g.c.Logger, g.changed)
	g.all.Add(1)
	return g.running[app], nil
}

func (g *groups) reporterOf(name string) *reporter {
	if g.logs == nil {
		return nil
	}
	return &reporter{
		app: name, self: g.self, logs: g.logs, log: g.c.Logger, startedMs: time.Now().UnixMilli(), read: g.sent[name],
		report: func() (app.Report, error) { return g.report(name) },
	}
}

func (g *groups) coordinatorOf(app string) (*coordinator, error) {
	client, err := g.kafka.NewClient()
	if err != nil {
		return nil, fmt.Errorf("connect to the group of %s: %w", app, err)
	}
	return &coordinator{
		client: client, group: app, instance: assignor.Instance(g.self), protocol: tasksProtocol, session: g.c.SessionTimeout,
		cutOff: g.c.cutOff,
		partitions: func(topic string) int {
			t, _ := g.kafka.Topic(local, topic)
			return t.Partitions
		},
	}, nil
}

func (g *groups) remove(m *membership) {
	defer g.all.Done()
	m.stop()
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.running, m.to.group)
	if t := m.to.reporter; t != nil {
		g.sent[t.app] = t.read
	}
	g.floor = max(g.floor, m.core.Floor())
}

// close rejects new applications, and waits for the running ones.
func (g *groups) close() {
	g.mu.Lock()
	g.closed = true
	g.mu.Unlock()
	g.all.Wait()
}

func (g *groups) find(app string) *membership {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.running[app]
}

// notRunning is the membership state of an application that does not run here.
var notRunning = &assignor.Standing{Table: &placement.App{}}

func (g *groups) standing(app string) *assignor.Standing {
	if m := g.find(app); m != nil {
		return m.standing.Load()
	}
	return notRunning
}

// App implements apphost.Placement.
func (g *groups) App(name string) *placement.App { return g.standing(name).Table }

// Offer implements apphost.Placement. The member always responds before the deadline.
func (g *groups) Offer(_ caller.Who, o placement.Offer, _ time.Time, done func(uint64, error)) {
	if m := g.find(o.App); m == nil || !m.offer(o, done) {
		done(0, fault.New(fault.Closing, "application %q is in no group", o.App))
	}
}

// Pause implements apphost.Placement. membership.setPaused has already changed the table.
func (g *groups) Pause(_ caller.Who, _ string, _ bool, _ time.Time, done func(error)) { done(nil) }

// Clear implements apphost.Placement. A group without hosts has no table.
func (g *groups) Clear(_ caller.Who, _ string, _ time.Time, done func(error)) { done(nil) }

// credentials returns the member id and generation with which offsets are committed.
func (g *groups) credentials(c apphost.Commit) (id string, generation int32, err error) {
	if who, ok := g.holder(c.Group); ok {
		return who.ID, who.Generation, nil
	}
	s := g.standing(c.Group)
	if s == notRunning {
		return "", 0, fault.New(fault.IllegalGeneration, "application %q does not run here any more", c.Group)
	}
	for _, p := range c.Positions {
		if err := s.MayCommit(p.Topic, p.Number, uint64(c.Generation)); err != nil {
			return "", 0, err
		}
	}
	return s.ID, s.Generation, nil
}
