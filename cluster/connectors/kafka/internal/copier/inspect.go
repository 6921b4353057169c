package copier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	// inspectedTogether is how many examinations of a request run at once.
	inspectedTogether = 8
	// maxNextBatches is for how many partitions of an examination the next batch is fetched. Their lag forbids a promotion anyway.
	maxNextBatches = 16
)

var errNoSource = errors.New("the other cluster is unreachable")

// inspected is a partition in Inspect.
type inspected struct {
	subject
	stored   mirror.Checkpoint
	examined bool
	next     *site.BadBatch // the batch at the copy's end, if it cannot be copied
}

// Inspect compares topics with the other cluster, beside the running tasks or without them, and returns a Standing for each. It fetches
// the last batch of every partition. What it cannot find out now, as when env.Source is nil, it takes from the checkpoints: a cluster
// that does not respond is no error.
func Inspect(ctx context.Context, env *site.Env, topics []mirror.Topic) ([]Standing, error) {
	listing, unlisted := site.Listing{}, errNoSource
	if env.Source != nil && len(topics) > 0 {
		names := make([]string, len(topics))
		for i, t := range topics {
			names[i] = t.Name
		}
		listing, unlisted = site.ListTopics(ctx, env.Source, names)
	}
	all, byLeader := make([][]*inspected, len(topics)), map[int32][]*inspected{}
	stored := storedNow(ctx, env)
	for i, t := range topics {
		for n := range t.Partitions {
			p := newInspected(stored, t, n, listing, unlisted)
			all[i], byLeader[p.leader.Leader] = append(all[i], p), append(byLeader[p.leader.Leader], p)
		}
	}
	began := env.Task.Now()
	var chunks [][]*inspected
	for _, parts := range byLeader {
		chunks = slices.AppendSeq(chunks, slices.Chunk(parts, examinedTogether))
	}
	site.Each(len(chunks), inspectedTogether, func(i int) { inspectSome(ctx, env, chunks[i]) })
	if env.Source != nil {
		renewCheckpoints(ctx, env, slices.Concat(all...))
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	standings := make([]Standing, len(topics))
	stalest := 2 * idleRounds * roundTime(env.Task.Config.Duration(site.KeyRefresh), mirroredPartitions(env))
	for i, t := range topics {
		standings[i] = Standing{Topic: t}
		if unlisted == nil {
			standings[i].addListed(listing)
		}
		for _, p := range all[i] {
			standings[i].add(p, began, max(tombstoneTime(t), stalest))
		}
	}
	return standings, nil
}

// storedNow has the newest leader epochs for the examinations. Without the other cluster there are none, and nothing may be waited for.
func storedNow(ctx context.Context, env *site.Env) map[string]connect.Position {
	if env.Source != nil {
		if stored, err := env.Target.Offsets.Stored(ctx); err == nil {
			return stored
		}
	}
	return env.Stored
}

// renewCheckpoints follows the reading of the local ends. A task stores a possible loss before the append that would hide it, so the
// checkpoints then have all losses below those ends.
func renewCheckpoints(ctx context.Context, env *site.Env, parts []*inspected) {
	stored, err := env.Target.Offsets.Stored(ctx)
	for _, p := range parts {
		if err != nil {
			p.here.Err = cmp.Or(p.here.Err, err)
		} else {
			p.stored, _ = mirror.StoredCheckpoint(stored, p.local)
		}
	}
}

func mirroredPartitions(env *site.Env) (n int) {
	for _, t := range env.Target.Logs.Topics() {
		if t.Mirrored() {
			n += t.Partitions
		}
	}
	return n
}

func newInspected(all map[string]connect.Position, t mirror.Topic, n int, l site.Listing, unlisted error) *inspected {
	stored, _ := mirror.StoredCheckpoint(all, t.Partition(n))
	there := l.Topics[t.Name]
	p := &inspected{stored: stored, subject: newSubject(t, record.Partition(n), there.ID, stored)}
	switch stop := listedStop(t, l); {
	case unlisted != nil:
		p.there.Err = unlisted
	case stop.Cause != "":
		p.there.Err = errors.New(stop.Reason)
	case there.Err != nil:
		p.there.Err = there.Err
	case n >= len(there.Partitions):
		p.there.Err = kerr.UnknownTopicOrPartition
	case there.Partitions[n].Leader == site.NoLeader:
		p.there.Err = kerr.LeaderNotAvailable
	default:
		p.leader = there.Partitions[n]
	}
	return p
}

// inspectSome takes partitions of one leader.
func inspectSome(ctx context.Context, env *site.Env, parts []*inspected) {
	leader := parts[0].leader.Leader
	subjects, names := make([]*subject, len(parts)), make([]mirror.Partition, len(parts))
	for i, p := range parts {
		subjects[i], names[i] = &p.subject, p.local
	}
	if leader == site.NoLeader {
		for i, r := range env.Target.Logs.Ranges(ctx, names) {
			parts[i].here = r
		}
		return
	}
	e := newExaminer(env, leader)
	e.examine(ctx, subjects)
	var probes []probe
	behind := map[*subject]*inspected{}
	for _, p := range parts {
		p.examined = p.here.Err == nil && p.there.Err == nil
		if from := max(p.here.End, p.there.Start); p.undecided() && from < p.there.Stable && len(probes) < maxNextBatches {
			probes, behind[&p.subject] = append(probes, probe{subject: &p.subject, window: window{from: from}}), p
		}
	}
	e.fetchEach(ctx, probes, func(p probe, there *fetchedPartition, err error) {
		if err == nil {
			_, behind[p.subject].next = pack(there, p.from, true, new(unfinished))
		}
	})
}

func (s *Standing) addListed(l site.Listing) {
	there := l.Topics[s.Topic.Name]
	if stop := listedStop(s.Topic, l); stop.Cause != "" {
		s.obstruct(Cause(stop.Cause), WholeTopic, stop.Reason)
	} else if len(there.Partitions) > s.Topic.Partitions {
		s.obstruct(FewerPartitions, WholeTopic, fmt.Sprintf("topic %s has %d partitions in the other cluster, and only %d here. The running "+
			"mirror adds them; `millstream mirror status %s` says why it does not", s.Topic.Name, len(there.Partitions), s.Topic.Partitions,
			s.Topic.Origin.Mirror))
	}
}

func (s *Standing) obstruct(cause Cause, partition int, text string) {
	if cause == OtherCluster || cause == Deleted || cause == Recreated {
		partition = WholeTopic
		if slices.ContainsFunc(s.Obstacles, func(o Obstacle) bool { return o.Partition == WholeTopic && o.Cause != FewerPartitions }) {
			return
		}
	}
	s.Obstacles = append(s.Obstacles, Obstacle{cause, partition, text})
}

// add takes the next partition. A checkpoint that was last complete more than overdue ago is older than that of any running task.
func (s *Standing) add(p *inspected, now time.Time, overdue time.Duration) {
	c, n := p.stored, len(s.Partitions)
	one := PartitionStanding{
		End: p.here.End, LocalErr: p.here.Err, SourceErr: p.there.Err, Missed: c.Missed,
		SourceStart: c.SourceStart, SourceStable: c.SourceStable, SourceEnd: c.SourceEnd, Checked: timeOf(c.CheckedMs),
	}
	stop := c.Stop
	if p.examined {
		one.SourceStart, one.SourceStable, one.SourceEnd, one.Checked = p.there.Start, p.there.Stable, p.there.End, now
		if stop = stopAfter(c.Stop, s.Topic, &p.subject); p.next != nil && (stop.Cause == "" || Cause(stop.Cause) == Uncopyable) {
			stop = uncopyableStop(s.Topic, p.local.Number, p.next)
		}
	}
	if stop.Cause != "" {
		s.obstruct(Cause(stop.Cause), n, stop.Reason)
	}
	if p.examined && stop.Cause == "" && p.unproven() {
		c.UnprovenTo = p.here.End
	}
	if staysHere := c.UnprovenTo > p.here.Start; staysHere {
		s.obstruct(Unproven, n, unprovenWarning(s.Topic, p.local.Number, c.UnprovenTo))
	}
	uncopied := p.here.End > c.SkippedTo && one.SourceStable > p.here.End && c.BeganMs != 0
	if c.Tombstones {
		s.obstruct(Tombstones, n, tombstonesWarning(s.Topic, p.local.Number))
	} else if s.Topic.Compacted && uncopied && now.Sub(timeOf(max(c.BeganMs, c.CompleteMs))) > overdue {
		s.obstruct(Tombstones, n, overdueWarning(s.Topic, p.local.Number))
	}
	s.Partitions = append(s.Partitions, one)
}
