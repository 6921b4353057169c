package subscription

import (
	"math/rand/v2"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/subscription/member"
	"github.com/millstream-io/millstream/proto/fault"
)

// KindName is the name of the actor kind. Each membership is one actor, and its identity is a number.
const KindName = "subscription"

// kind is never restarted: after a crash, a membership cannot know which partitions its client holds.
var kind = actors.Kind{Name: KindName, New: func(actors.Identity) actors.Actor { return &shell{} }}

// MaxEvents is how many events may wait for a client that takes none, before its membership is ended.
const MaxEvents = 10_000

// The messages of a membership, besides the inputs of its core that need no response.
type (
	// begin is sent once. Its response, ended, comes when the membership is over.
	begin struct {
		req      client.SubscribeRequest
		port     broker.Port
		who      broker.Who
		aclCheck aclCheck
		never    time.Time
		out      *outbox
	}
	ended struct{ err error }
	// commit has the response []error, with one error for each offset.
	commit struct{ offsets []client.GroupOffset }
	// shut ends the membership because its host closes.
	shut struct{}
)

// shell is the actor of one membership.
type shell struct {
	begin
	core     *member.Core
	self     actors.Ref
	post     func(any)
	endAsker actors.Asker // receives ended
	cancels  map[uint64]func()
	commits  map[uint64]actors.Asker
	lastID   uint64
	alarm    actors.Alarm
	full     bool // the client takes no events
}

// Receive implements actors.Actor.
func (s *shell) Receive(c actors.Context, m any) {
	switch m := m.(type) {
	case actors.Started, actors.Stopping:
	case begin:
		s.start(c, m)
	case commit:
		s.commit(c, m)
	case *fetched:
		s.fetched(c, m)
	case member.Seek:
		s.seek(c, m)
	case member.Answered:
		delete(s.cancels, m.Token)
		s.step(c, m)
	case member.Tick:
		s.alarm.Rang()
		s.step(c, m)
	case member.Input:
		s.step(c, m)
	case shut:
		s.shut(c)
	default:
		c.Unknown(m)
	}
}

func (s *shell) start(c actors.Context, m begin) {
	s.begin, s.self, s.post, s.endAsker = m, c.Self(), c.Post(), c.Asker()
	s.cancels, s.commits = map[uint64]func(){}, map[uint64]actors.Asker{}
	seed := rand.Uint64()
	s.core = member.New(member.Config{
		SubscribeRequest: m.req, ClientHost: m.who.Remote, Rand: rand.New(rand.NewPCG(seed, seed)),
	}, c.Now())
	s.step(c, member.Tick{})
}

// shut closes the membership. An actor that has not begun one stops, and begin is then rejected.
func (s *shell) shut(c actors.Context) {
	if s.core == nil {
		c.Stop(nil)
		return
	}
	s.step(c, member.Close{Err: errOver(s.req.Group)})
}

func (s *shell) commit(c actors.Context, m commit) {
	s.lastID++
	s.commits[s.lastID] = c.Asker()
	s.step(c, member.Commit{ID: s.lastID, Offsets: m.offsets})
}

// seek drops the records fetched before it, even for partitions that the core leaves unchanged.
func (s *shell) seek(c actors.Context, m member.Seek) {
	names := make([]client.TopicPartition, len(m.Positions))
	for i, to := range m.Positions {
		names[i] = client.TopicPartition{Topic: to.Topic, Partition: to.Partition}
	}
	s.drop(names)
	s.step(c, m)
	s.out.seeks.Add(1)
	s.out.ring()
}

// fetched passes a fetch response to the core, and its records to the client. Once the response has arrived, this actor must free
// its buffers.
func (s *shell) fetched(c actors.Context, f *fetched) {
	delete(s.cancels, f.token)
	e := s.core.Step(c.Now(), f.input())
	c.Reply(nil)
	f.expect(e.Tell)
	s.apply(c, e, f)
}

func (s *shell) step(c actors.Context, in member.Input) { s.apply(c, s.core.Step(c.Now(), in), nil) }

// apply executes the core's effects. f is the response that their records come from.
func (s *shell) apply(c actors.Context, e member.Effects, f *fetched) {
	s.drop(e.Drop)
	for _, t := range e.Tell {
		if t.Event != nil {
			s.out.add(t.Event)
		} else {
			s.out.add(f.records(t.Records))
		}
	}
	if len(e.Tell) > 0 {
		s.out.ring()
	}
	for _, d := range e.Done {
		c.ReplyTo(s.commits[d.ID], d.Errs)
		delete(s.commits, d.ID)
	}
	for _, token := range e.Cancel {
		if cancel := s.cancels[token]; cancel != nil {
			cancel()
		}
	}
	if len(e.Ask) > 0 {
		if err := s.aclCheck.lost(); err != nil {
			s.self.Tell(member.Close{Err: err}) // queued before the responses
		}
	}
	for _, a := range e.Ask {
		s.ask(a)
	}
	if e.End != nil {
		c.ReplyTo(s.endAsker, ended{e.End})
		c.Stop(nil)
		return
	}
	s.alarm.Set(c, e.Wake, member.Tick{})
	s.bound()
}

// drop discards the records of partitions that the client has not taken yet, and returns their credit.
func (s *shell) drop(parts []client.TopicPartition) {
	if len(parts) == 0 {
		return
	}
	gone := make(map[client.TopicPartition]bool, len(parts))
	for _, p := range parts {
		gone[p] = true
	}
	if bytes := s.out.drop(func(p client.TopicPartition) bool { return gone[p] }); bytes > 0 {
		s.self.Tell(member.Credit{Bytes: bytes})
	}
}

// bound ends a membership whose client takes no events.
func (s *shell) bound() {
	if s.full || s.out.events.Load() <= MaxEvents {
		return
	}
	s.full = true
	s.self.Tell(member.Close{Err: fault.New(fault.RequestTimedOut, "group %q: %d events wait and none is taken", s.req.Group, MaxEvents).
		WithHint("receive events as long as the subscription is open")})
}
