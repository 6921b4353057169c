package repair

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/observe/fanout"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// The names of the requests between nodes. A node of 0.3.0 responds with fault.UnsupportedVersion.
const (
	copyReport    = "log-entry"
	examineReport = "log-examination"

	copyTimeout = 10 * time.Second
)

// copyRequest requests a Copy. Field names are wire format.
type copyRequest struct {
	Replica record.ReplicaID
	Index   uint64
}

// examineRequest requests a broker.ExaminedLog of each of these replicas that the node has. Field names are wire format.
type examineRequest struct{ Replicas []record.ReplicaID }

func reporter[Q, A any](respond func(context.Context, Q) (A, error)) fanout.Reporter {
	return func(ctx context.Context, request []byte) ([]byte, error) {
		var q Q
		if err := json.Unmarshal(request, &q); err != nil {
			return nil, err
		}
		a, err := respond(ctx, q)
		if err != nil {
			return nil, err
		}
		return json.Marshal(a)
	}
}

// ask returns the responses of the nodes of some replicas, and the first error. It leaves out nodes that are away.
func ask[A any](ctx context.Context, s *Service, replicas []placement.Replica, name string, q any) (all []A, failed error) {
	t := s.c.Table()
	nodes := slices.Compact(slices.Sorted(slices.Values(placement.MembersOf(replicas))))
	nodes = slices.DeleteFunc(nodes, func(id record.MemberID) bool { return id != s.c.Self && (t.Members[id] == nil || t.Members[id].Away) })
	request, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	for _, r := range s.c.Nodes.Ask(ctx, nodes, name, request) {
		var a A
		err := r.Err
		if err == nil {
			err = json.Unmarshal(r.Report, &a)
		}
		if err != nil {
			failed = cmp.Or(failed, fmt.Errorf("node %d: %w", r.Member, err))
			continue
		}
		all = append(all, a)
	}
	return all, failed
}

func (s *Service) copyFor(_ context.Context, q copyRequest) (Copy, error) {
	return Log{s.c.Store, q.Replica}.Copy(q.Index)
}

// copiesFrom implements Pass.Peers. A peer that has failed is not asked again in the same pass.
func (s *Service) copiesFrom(peers []placement.Replica) func(context.Context, uint64) ([]Copy, error) {
	var failed error
	return func(ctx context.Context, index uint64) (all []Copy, _ error) {
		peers = slices.DeleteFunc(peers, func(r placement.Replica) bool {
			ctx, cancel := context.WithTimeout(ctx, copyTimeout)
			defer cancel()
			got, err := ask[Copy](ctx, s, []placement.Replica{r}, copyReport, copyRequest{r.ID, index})
			all, failed = append(all, got...), cmp.Or(failed, err)
			return err != nil
		})
		return all, failed
	}
}

func (s *Service) examineFor(ctx context.Context, q examineRequest) (all []broker.ExaminedLog, _ error) {
	if deadline, ok := ctx.Deadline(); ok { // the caller must learn why there is no result
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, broker.Halfway(time.Now(), deadline))
		defer cancel()
	}
	for _, id := range q.Replicas {
		r := s.c.Replicas().ByID(id)
		if r == nil {
			continue
		}
		switch l, err := s.examine(ctx, r); {
		case err == nil && l.Replica != 0:
			all = append(all, l)
		case err != nil && fault.CodeOf(err) != fault.CorruptRecord && fault.CodeOf(err) != fault.StorageError:
			return nil, err
		}
	}
	return all, nil
}

// examine verifies and repairs a local replica. The result is zero if no partition could continue with it.
func (s *Service) examine(ctx context.Context, r broker.LocalReplica) (broker.ExaminedLog, error) {
	for _, d := range s.c.Store.Damaged() {
		if slices.Contains(s.c.Store.ClassesOf(r.ID()), d.Class) || r.Topic() != nil && r.Topic().Config.Class() == d.Class {
			return broker.ExaminedLog{}, errLostWrites(r.Name(), d.Class)
		}
	}
	j := s.start(r, func(last *job) bool {
		return time.Now().Before(last.validUntil) && last.err == nil && last.Unasked == nil && (!last.intact() || !damaged(r))
	})
	select {
	case <-j.done:
	case <-ctx.Done():
		return broker.ExaminedLog{}, fault.New(fault.RequestTimedOut, "the replica of %s is still being verified", r.Name()).
			WithHint("that continues in the background: try again later")
	}
	log := Log{s.c.Store, r.ID()}
	tail, _, err := log.open() // it may have grown since the pass
	if err != nil || tail.First == 0 {
		return broker.ExaminedLog{}, err
	}
	running := r.View() != nil || j.Repaired > 0 // a repaired witness is restarting

	if lost := s.c.Store.Damaged(); !running && len(lost) > 0 { // its log may be the best, so it must not be passed over
		return broker.ExaminedLog{}, errLostWrites(r.Name(), lost[0].Class)
	}
	if err := j.inconclusive(r.Name()); err != nil {
		return broker.ExaminedLog{}, err
	}
	l := broker.ExaminedLog{
		Replica: r.ID(), Term: tail.Term, LastTerm: tail.LastTerm, Last: tail.Last, End: j.End, Gaps: len(j.Lost), Running: running,
	}
	if l.Gaps > 0 {
		l.LastLost, l.Lost, l.GivenUp = j.Lost[l.Gaps-1].Index, RangesIn(j.Lost.String()), j.Lost.String()
	}
	if e, _ := log.entry(tail.Last); e.Frame != nil {
		l.End = max(l.End, e.Next())
	}
	return l, nil
}

func errLostWrites(name string, class state.Class) error {
	return fault.New(fault.InvalidRequest, "%s cannot take writes, because class %s has lost durable writes", name, class).
		WithHint("start that node once with --storage-accept-loss; if damage remains, recover the partition then")
}

// inconclusive returns why a finished job does not tell what its replica has. The error has a code of its own: that of the cause would
// be taken for a replica without a usable log, or for a node of an earlier release.
func (j *job) inconclusive(name string) error {
	switch {
	case j.err != nil:
		return fault.New(fault.InvalidRequest, "the replica of %s was not verified and repaired: %v", name, j.err).
			WithHint("remove the cause; to continue without this replica, stop its node and wait until it counts as away")
	case j.Unasked != nil:
		return fault.New(fault.InvalidRequest, "%s lacks %s, and a replica that may have them was not read: %v", name, j.Lost, j.Unasked).
			WithHint("upgrade or restart that node, or stop it and wait until it counts as away")
	}
	return nil
}

// Examine implements broker.Config.Examine.
func (s *Service) Examine(replicas []placement.Replica, within time.Duration, done func([]broker.ExaminedLog, error)) {
	var q examineRequest
	for _, r := range replicas {
		q.Replicas = append(q.Replicas, r.ID)
	}
	err := s.requests.Submit(func() {
		ctx, cancel := context.WithTimeout(s.ctx, within)
		defer cancel()
		all, err := ask[[]broker.ExaminedLog](ctx, s, replicas, examineReport, q)
		done(slices.Concat(all...), err)
	})
	if err != nil {
		done(nil, fault.New(fault.Closing, "examine replicas: %w", err))
	}
}

// ChangeReplicas is the type of controller.Ports.ChangeReplicas.
type ChangeReplicas = func(record.TopicPartition, partition.ChangeMembers, func([]record.ReplicaID, error))

// Guard makes a move that only drops replicas wait until one that stays is verified. Other moves need no guard: their new replica gets
// every entry verified before an old one is dropped.
func (s *Service) Guard(change ChangeReplicas) ChangeReplicas {
	const within = 2 * time.Second
	return func(tp record.TopicPartition, m partition.ChangeMembers, done func([]record.ReplicaID, error)) {
		_, p, _ := s.c.Table().Partition(tp)
		if m.Cancel || len(p.Next) == 0 || len(p.Next) >= len(p.Replicas) || len(p.Incoming()) > 0 {
			change(tp, m, done)
			return
		}
		s.Examine(p.Next, within, func(logs []broker.ExaminedLog, err error) {
			if err == nil && selfSufficient(logs) || unsupported(err) {
				change(tp, m, done)
				return
			}
			done(nil, cmp.Or[error](err, fault.New(fault.CorruptRecord, "no replica that would stay is reachable, intact and caught up").
				WithHint("see millstream cluster health, or cancel the move")))
		})
	}
}

// selfSufficient reports whether one of the logs is intact, and long enough to have all that the others have lost.
func selfSufficient(logs []broker.ExaminedLog) bool {
	var lastLost uint64
	for _, l := range logs {
		lastLost = max(lastLost, l.LastLost)
	}
	return slices.ContainsFunc(logs, func(l broker.ExaminedLog) bool { return l.Gaps == 0 && l.Last >= lastLost })
}

// unsupported reports whether a node is of a release that cannot examine its replicas.
func unsupported(err error) bool { return fault.CodeOf(err) == fault.UnsupportedVersion }
