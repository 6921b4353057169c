package streams

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	streamactor "github.com/millstream-io/millstream/actors/stream"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
)

// Owners decides what the owners of settings may do; see config.Owner.
type Owners interface {
	Authenticates() bool
	Allows(definition.Owner, access.Operation, access.Resource) error
	// Charge counts copied bytes towards an owner's quotas, and returns how long the owner is over them; see quota.Meter.Copied.
	Charge(owner config.Owner, bytes int) time.Duration
}

// Problem is something that a stream is set to do, and does not. Its keys are wire format.
type Problem struct {
	Topic  string `json:"topic"`
	Says   string `json:"says"`
	Remedy string `json:"remedy"`
}

// Problems lists those of the streams that this node leads. It waits for the streams with schedules or origins until ctx ends.
func (h *Host) Problems(ctx context.Context) (all []Problem) {
	var checks []check
	for p := range h.c.Replicas().All() {
		term, err := p.Term()
		if err != nil || p.Topic() == nil {
			continue
		}
		t := h.c.Table().ByID[p.Partition().Topic]
		if t == nil || t.Config.Stream == nil || t.Mirrored() {
			continue
		}
		all = slices.Concat(all, h.republishProblems(t), h.advisoryProblems(t))
		if s := t.Config.Stream; s.AllowSchedules && !s.Sealed {
			checks = append(checks, h.ask(p, term, "schedules", stream.CheckSchedules{}, scheduleProblems))
		}
		if len(t.Config.Stream.Origins()) > 0 {
			checks = append(checks, h.ask(p, term, "origins", stream.Describe{}, originProblems))
		}
	}
	for _, c := range checks {
		all = append(all, c.await(ctx)...)
	}
	return all
}

func (h *Host) republishProblems(t *placement.Topic) []Problem {
	if t.Config.Stream.Republish == nil {
		return nil
	}
	if h.c.Republish == nil {
		return []Problem{{t.Name, "stream " + t.Name + " does not republish: its leader has no nats listener",
			"start every node with --nats-listen"}}
	}
	if err := t.Config.Stream.MayRepublish(t.Name, h.c.Owners.Allows); isDenial(err) {
		return []Problem{{t.Name, "stream " + t.Name + " does not republish: the user who set that is deleted or lacks a permission",
			"allow that user to read the topic and to write the destination; or remove the republish setting, and set it again as a user who may"}}
	}
	return nil
}

func (h *Host) advisoryProblems(t *placement.Topic) []Problem {
	if !h.c.Owners.Authenticates() || !isDenial(t.Config.Stream.MayCaptureAdvisories(h.c.Owners.Allows)) {
		return nil
	}
	return []Problem{{t.Name, "stream " + t.Name + " stores no advisories: its subjects were not set by a user who may capture them now",
		"as a user with Alter on the cluster, replace its subjects that start with $JS.EVENT, and then set them again"}}
}

// isDenial is false while the node starts, and does not know its ACLs yet.
func isDenial(err error) bool { return err != nil && fault.CodeOf(err) != fault.LoginUnavailable }

// check is a request to a stream for the problems of one of its features.
type check struct {
	topic, feature string
	problems       func(topic string, response any) []Problem
	response       chan any // or an error
}

func (h *Host) ask(p broker.LocalReplica, term uint64, feature string, request any, problems func(string, any) []Problem) check {
	c, deadline := check{p.Topic().Name, feature, problems, make(chan any, 1)}, h.c.Now().Add(flushTimeout)
	ref, err := h.activate(p, term)
	if err != nil {
		c.response <- err
		return c
	}
	ref.Ask(deadline, streamactor.Request{Body: request, Deadline: deadline}, func(response any, err error) {
		if err != nil {
			response = err
		}
		c.response <- response
	})
	return c
}

// await reports a stream that does not respond too: it may well be doing nothing.
func (c check) await(ctx context.Context) []Problem {
	var response any
	select {
	case response = <-c.response:
	case <-ctx.Done():
		if response = errors.New("it has not responded in time"); len(c.response) > 0 {
			response = <-c.response
		}
	}
	err, failed := response.(error)
	switch code := fault.CodeOf(err); {
	case !failed:
		return c.problems(c.topic, response)
	case code == fault.NotLeader, code == fault.FencedLeaderEpoch: // the next leader reports it
		return nil
	}
	return []Problem{{
		c.topic, fmt.Sprintf("the state of the %s of stream %s is unknown: %v", c.feature, c.topic, err),
		"a new leader reads the stream's log first, so check again; if this lasts, `nats stream info " + streamName(c.topic) + "` says why",
	}}
}

func scheduleProblems(topic string, response any) (problems []Problem) {
	s, _ := response.(stream.ScheduleStatus)
	if s.Throttled {
		problems = append(problems, Problem{
			topic, fmt.Sprintf("the schedules of stream %s are late, and skip occurrences: they would write over %d MiB/s", topic,
				stream.MaxFiringRate>>20),
			"remove repeated schedules, make them smaller or less frequent, or spread them over more streams",
		})
	}
	if s.Held {
		problems = append(problems, Problem{
			topic, fmt.Sprintf("the schedules of stream %s wait for the transaction that is open at offset %d", topic, s.HeldAt),
			"they fire when it ends or times out; `millstream txn ls` lists it, and `millstream txn abort` ends it",
		})
	}
	if sequence := s.FirstBad.Offset + 1; s.Bad > 0 {
		problems = append(problems, Problem{
			topic, fmt.Sprintf("schedules of stream %s will not fire: %d, first at sequence %d: %v", topic, s.Bad, sequence, s.FirstBad.Err),
			fmt.Sprintf("publish each again with valid headers, or remove it: nats stream rmm %s %d. For a time zone, install it on every "+
				"node and restart the leader", streamName(topic), sequence),
		})
	}
	return problems
}

// republisher returns streamactor.Ports.Republish, which drops the messages while the setting's owner lacks a permission. That is
// decided, and logged, when the metadata has changed.
func (h *Host) republisher(p broker.LocalReplica) func([]nats.Message) {
	var decided *placement.Table
	var problems []Problem
	return func(messages []nats.Message) {
		if table := h.c.Table(); table != decided {
			t := table.ByID[p.Partition().Topic]
			if t == nil || !h.knowsOwnerOf(t.Name, t.Config.Stream) {
				h.c.Count(stream.Counts{Unrepublished: len(messages)})
				return
			}
			worked := len(problems) == 0
			decided, problems = table, h.republishProblems(t)
			if worked && len(problems) > 0 {
				h.c.Logger.Warn("stream does not republish", "topic", t.Name, "problem", problems[0].Says, "remedy", problems[0].Remedy)
			}
		}
		if len(problems) == 0 {
			h.c.Republish(messages)
		} else {
			h.c.Count(stream.Counts{Unrepublished: len(messages)})
		}
	}
}

// knowsOwnerOf reports whether a stream still republishes, and this node can decide its permissions.
func (h *Host) knowsOwnerOf(topic string, s *config.Stream) bool {
	return s != nil && s.Republish != nil && fault.CodeOf(s.MayRepublish(topic, h.c.Owners.Allows)) != fault.LoginUnavailable
}
