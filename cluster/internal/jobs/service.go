package jobs

// An instance sends three kinds of messages, and take tells them apart: a status, a reply to a command, and a poll, which has
// neither. A status replaces the last one of its instance in a new job value, if the limits leave room for that. A poll stays
// open until the instance's channel has a command.
//
// Example: instance 1 of "shop" sends its first status. The job is made, and the reconciler is told to store its entry. The
// instance polls. A request sends a command, which ends the poll. The instance sends the reply, and polls again.
//
// Special cases:
//   - An instance is the same only with the same id, run and user. A restarted process gets a new channel, so it never sees
//     the commands of its predecessor, and no other user can take them.
//   - Any message of an instance ends its open poll, because responses keep their order on a connection.
//   - A reply is delivered even if this node is no longer the coordinator. Its caller is waiting here.
//   - A job of an earlier term counts as unknown: another coordinator may have had newer statuses in between.
//   - The limits of the node and of a user reject only growth, so a job that does not grow can always report.

import (
	"context"
	"encoding/json"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/plan"
)

// The limits of what a coordinator keeps. Those of a user apply only with authentication.
const (
	maxInstances = 256 // of one job

	maxJobs       = 1024 // in the cluster
	maxJobsOfUser = 256

	maxWeight       = 12 << 20 // the reports of all jobs must fit into one message between nodes
	maxWeightOfUser = 6 << 20
	maxWeightOfJob  = 4 << 20
)

// Config is what a Service needs of its node. No function but Define may block.
type Config struct {
	System *actors.System // runs the reconciler; only Start and Close use it

	Table     func() *placement.Table
	NextTable func() <-chan struct{} // closed when the next table is published
	Define    func(context.Context, []definition.Change) error

	// Coordinates returns the term in which this node coordinates a group, or why it does not.
	Coordinates func(group string) (term uint64, err error)
	// Reserved reports whether a name belongs to an application, a query or a connector of the nodes.
	Reserved func(name string) bool

	Now    func() time.Time
	Logger *slog.Logger
}

// Service is in contact with the jobs whose groups this node coordinates. It is safe for concurrent use.
type Service struct {
	c Config

	mu     sync.Mutex
	jobs   map[string]*job
	weight int
	ofUser map[string]int // the weight by user

	reconciler atomic.Pointer[actors.Ref] // to the zero Ref before Start, which may come after the first status
	stop       context.CancelFunc
	watching   sync.WaitGroup // the goroutine that tells the reconciler of new tables
}

// NewService returns a Service without jobs. It stores no entries before Start.
func NewService(c Config) *Service {
	s := &Service{c: c, jobs: map[string]*job{}, ofUser: map[string]int{}}
	s.reconciler.Store(&actors.Ref{})
	return s
}

// Exchange implements jobreport.Coordinator.
func (s *Service) Exchange(from jobreport.Sender, name string, text []byte, done func(response []byte)) (disconnected func()) {
	respond := func(r jobreport.Response) {
		text, _ := json.Marshal(r) // commands have no floats
		done(text)
	}
	polled, err := s.take(from, name, text)
	if polled == nil {
		respond(jobreport.Response{Error: jobreport.Words(err)})
		return nil
	}
	return polled.poll(func(commands []jobreport.Command) { respond(jobreport.Response{Commands: commands}) })
}

// take handles a message. For a poll, it returns the instance's channel.
func (s *Service) take(from jobreport.Sender, name string, text []byte) (*channel, error) {
	var m jobreport.Message
	if len(text) > jobreport.MaxReplyBytes+jobreport.MaxStatusBytes || json.Unmarshal(text, &m) != nil || m.Instance == 0 {
		return nil, invalid("a message of %d bytes cannot be read", len(text))
	}
	var own *channel
	if in := s.last(name).instance(m.Instance); in.is(m.Run, from.User) {
		own = in.channel
		own.deliver(m.ReplyTo, m.Reply)
		own.release(nil)
	}
	term, err := s.term(name)
	switch {
	case err != nil:
		return nil, err
	case m.Status != nil:
		return nil, s.takeStatus(from, name, term, m)
	case own == nil:
		return nil, fault.New(fault.UnknownMember, "the coordinator has no status of this instance")
	case m.Reply != nil:
		return nil, nil
	}
	return own, nil
}

// term returns the term in which this node is in charge of a job, or why it is not.
func (s *Service) term(name string) (uint64, error) {
	if plan.CheckTopicName(name) != nil || s.c.Reserved(name) {
		return 0, fault.New(fault.UnknownApp, "%.300q cannot be the name of a job: it is invalid, or the nodes use it", name)
	}
	return s.c.Coordinates(name)
}

// last returns what is in memory of a job, from whichever term. It is never nil.
func (s *Service) last(name string) *job {
	s.mu.Lock()
	defer s.mu.Unlock()
	if j := s.jobs[name]; j != nil {
		return j
	}
	return &job{name: name}
}

func (s *Service) takeStatus(from jobreport.Sender, name string, term uint64, m jobreport.Message) error {
	if err := meta.KnowWorkers(s.c.Table()); err != nil {
		return err
	}
	status, err := decodeStatus(m.Status, from.May)
	if err != nil {
		return err
	}
	text, _ := json.Marshal(status) // its floats are finite
	now := s.c.Now()
	in := instance{id: m.Instance, run: m.Run, from: from, status: status, bytes: len(text), heard: now, channel: newChannel()}

	s.mu.Lock()
	defer s.mu.Unlock()
	j := s.jobs[name]
	if j == nil || j.term != term || len(j.instances) == 0 {
		j = &job{name: name, user: from.User, term: term, since: now}
	}
	was := j.instance(in.id)
	known := was.is(in.run, from.User)
	if known {
		if was.status.Ended { // overtaken by the final status, which comes on a new connection
			return nil
		}
		in.channel = was.channel
		in.smooth = was.smooth
	}
	in.smooth.take(now, &in.status)
	j = j.with(now, in)
	if err := s.checkRoom(j); err != nil {
		return err
	}
	s.put(name, j)
	in.channel.broken.Store(false)
	if !known || status.Ended {
		s.reconciler.Load().Tell(statusChanged{})
	}
	return nil
}

// checkRoom returns why the job cannot replace its former state. s.mu must be held.
func (s *Service) checkRoom(j *job) error {
	weight := j.weight()
	grows := weight - s.jobs[j.name].weight()
	tooLarge := len(j.instances) > maxInstances || weight > maxWeightOfJob
	nodeIsFull := s.weight+grows > maxWeight
	userIsFull := j.user != "" && s.ofUser[j.user]+grows > maxWeightOfUser
	if tooLarge || grows > 0 && (nodeIsFull || userIsFull) {
		return fault.New(fault.PolicyViolation, "the node has no room for the status of another instance or task of job %q", j.name)
	}
	t := s.c.Table()
	if _, stored := t.Definition(definitionKind, j.name); stored || s.jobs[j.name] != nil {
		return nil
	}
	users := map[string]string{}
	for name, other := range s.jobs {
		users[name] = other.user
	}
	for _, d := range t.Definitions[definitionKind] {
		users[d.Name] = d.Owner.Name
	}
	own := 0
	for _, user := range users {
		if user != "" && user == j.user {
			own++
		}
	}
	if len(users) >= maxJobs || own >= maxJobsOfUser {
		return fault.New(fault.PolicyViolation, "a cluster lists %d jobs, and %d of one user", maxJobs, maxJobsOfUser).
			WithHint("remove failed ones: millstream app forget")
	}
	return nil
}

// put replaces a job, or removes it for nil. s.mu must be held.
func (s *Service) put(name string, j *job) {
	if was := s.jobs[name]; was != nil {
		s.weigh(was.user, -was.weight())
		delete(s.jobs, name)
	}
	if j != nil {
		s.weigh(j.user, j.weight())
		s.jobs[name] = j
	}
}

func (s *Service) weigh(user string, more int) {
	s.weight += more
	if s.ofUser[user] += more; s.ofUser[user] == 0 {
		delete(s.ofUser, user)
	}
}

// find returns a job of this coordinator, with the entry that it should have now. Errors: fault.UnknownApp, and those of
// Config.Coordinates.
func (s *Service) find(name string) (*job, entry, error) {
	term, err := s.term(name)
	if err != nil {
		return nil, entry{}, err
	}
	now := s.c.Now()
	e, stored := storedEntry(s.c.Table(), name)
	s.mu.Lock()
	j := s.jobs[name]
	if j == nil || j.term != term {
		j = &job{name: name, term: term, since: now}
		if stored { // it is kept for its since: the instances have deadAfter from now to report
			s.put(name, j)
		}
	}
	s.mu.Unlock()
	if e, listed := j.judge(now, e); listed && (stored || len(j.instances) > 0) {
		return j, e, nil
	}
	return nil, entry{}, unknownJob(name)
}

func unknownJob(name string) error {
	return fault.New(fault.UnknownApp, "there is no job %.300q", name).WithHint("check the name with a listing of applications")
}
