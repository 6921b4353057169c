package statements

// A view that is built again keeps its topic if it can, so that its consumers follow. This is mark and sweep:
//
//  1. The new query waits until its predecessor is fenced (fence.go). The topic's end offsets are stored.
//  2. It runs from the oldest records, and so writes each of its rows again.
//  3. When it has caught up it stops, and each key without a record after those offsets gets a tombstone.
//  4. It runs on. The views downstream trail until they have read all that.
//
// With the rows a and b before, and b and c after, the topic is: a b | b c, and a tombstone for a. A tombstone is appended only if the
// partition still ends where the sweep has read to. So it is right at any time, also from a node that was slow, or after a crash.
//
// If equal keys can have different bytes, a late tombstone for 'A' would delete the new row 'a' in a sink. Such a topic is also swept
// before step 2, which empties it.
//
// query.Takeover says what is next: step 1 while After is set, a sweep while Sweeping is, and otherwise step 2. It is
// nil in step 4.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

const (
	// sweepBytes bounds the keys that a sweep holds. With more, it reads the partition several times.
	sweepBytes = 32 << 20
	// keyOverheadBytes is what a key costs in a map or a batch, besides its bytes.
	keyOverheadBytes = 48
	// tombstoneBatchBytes is the size at which a batch of tombstones is written.
	tombstoneBatchBytes = 256 << 10
)

// takeover is the progress of a query that continues the topic of another. It is immutable.
type takeover struct {
	After    []string        `json:"after,omitempty"` // the applications that may still write the topic
	Ends     []record.Offset `json:"ends,omitempty"`  // of their records, by partition
	Sweeping bool            `json:"sweeping,omitempty"`
	Early    bool            `json:"early,omitempty"` // that sweep is before step 2

	Node     record.MemberID `json:"node,omitempty"`     // that has the lease for the sweep
	Renewals int             `json:"renewals,omitempty"` // of that lease
	Failed   string          `json:"failed,omitempty"`   // why this step keeps failing
}

// holds reports whether the query must not run. t may be nil.
func (t *takeover) holds() bool { return t != nil && (len(t.After) > 0 || t.Sweeping) }

// takeOver lets a new view continue the topic of the one that it replaces, if their records are compatible.
func (b *binder) takeOver(n *candidate, c *syntax.Create, old *query) bool {
	if !old.Materialized { // it may write without transactions, which cannot be fenced
		return false
	}
	partitions := b.partitions(old.Sink.Topic)
	_, sized := written(c, "PARTITIONS")
	if !n.namesTopicOf(old) || b.engine.lostTopic(old) != "" || partitions == 0 {
		return false
	}
	wantsOtherPartitions := sized && n.Sink.Partitions != partitions
	keysHaveMoved := old.SinkPartitions == 0 && partitions != old.Sink.Partitions // the topic has grown under a view that was not pinned
	if wantsOtherPartitions || keysHaveMoved || !readsRecordsOf(n.Sink, old.Sink) {
		return false
	}
	n.writeTo(old.Sink.Topic)
	n.SinkPartitions = cmp.Or(old.SinkPartitions, partitions) // so each key goes to the partition of its old row
	n.Takeover = &takeover{After: []string{old.App}}
	if old.Takeover != nil { // the predecessors of old may not be fenced yet
		n.Takeover.After = append(n.Takeover.After, old.Takeover.After...)
	}
	b.draft.endFor(old, n.Rebuilt)
	return true
}

// readsRecordsOf reports whether a view can read the records of its predecessor, and writes a key with the same bytes.
func readsRecordsOf(next, old sql.Source) bool {
	sameKey := func(a, b row.Column) bool {
		widened := next.KeyFormat == sqlsource.JSONFormat && a.Type.Kind == row.Int && b.Type.Kind == row.BigInt
		return a.Name == b.Name && (widened || sameEncoding(a.Type, b.Type))
	}
	sameFormats := old.KeyFormat == next.KeyFormat && old.ValueFormat == next.ValueFormat && old.WrappedKey == next.WrappedKey
	if !sameFormats || !slices.EqualFunc(old.KeySpec().Columns, next.KeySpec().Columns, sameKey) {
		return false
	}
	if next.ValueFormat != sqlsource.JSONFormat { // the registry may reject another schema
		return slices.EqualFunc(old.Columns, next.Columns, func(a, b sql.Column) bool { return a.Name == b.Name && sameEncoding(a.Type, b.Type) })
	}
	misread := func(c sql.Column) bool { // JSON names its fields, so columns may come and go
		now, kept := columnNamed(next, c.Name)
		return kept && !sameEncoding(c.Type, now.Type) && !widens(c.Type, now.Type)
	}
	return !slices.ContainsFunc(old.Columns, misread)
}

func sameEncoding(a, b row.Type) bool {
	plain := func(t row.Type) bool { return t.Postgres == "" || t.Postgres == "varchar" || t.Postgres == "int2" }
	return a.Equal(b) && (a.Postgres == b.Postgres || plain(a) && plain(b))
}

// widens reports whether every number of one type is one of another.
func widens(from, to row.Type) bool {
	switch to.Kind {
	case row.BigInt:
		return from.Kind == row.Int
	case row.Decimal:
		keepsFraction := to.Scale >= from.Scale
		keepsIntegerDigits := to.Precision-to.Scale >= from.Precision-from.Scale
		return from.Kind == row.Decimal && keepsFraction && keepsIntegerDigits
	}
	return to.Kind == row.Numeric && (from.Kind == row.Int || from.Kind == row.BigInt || from.Kind == row.Decimal)
}

// withRebuild adds to a query's state that it is outdated, or what a rebuild has left to accept.
func (e *Engine) withRebuild(q *query, state, why string) (string, string) {
	l := e.lineage(nil)
	if p := e.rebuildProblem(l, q); p.what != "" && state != Paused {
		state = CatchingUp
		why = "it " + p.what + " (" + p.detail + ")"
		if p.stopped {
			state = Failing
		}
	}
	for _, p := range l.of.declarationProblems(q.Reads...) {
		why += "; the declaration of " + p.declaration.called() + " " + p.what
	}
	if q.Caveat != "" {
		why += "; it was built again, and " + q.Caveat
	}
	return state, strings.TrimPrefix(why, "; ")
}

// advanceTakeover does step 1 or 3. In step 1 no offsets are stored yet, so it sweeps no partition.
func (e *Engine) advanceTakeover(q *query) error {
	if err := e.ports.Allows(q.owner, access.Write, topicNamed(q.Sink.Topic)); err != nil {
		return err
	}
	ends, err := e.quiesce(q)
	for p := 0; err == nil && p < min(len(ends), len(q.Takeover.Ends)); p++ {
		end := client.Position{Topic: q.Sink.Topic, Partition: record.Partition(p), Offset: ends[p]}
		s := sweep{client: e.ports.Client, end: end, before: q.Takeover.Ends[p], maxBytes: sweepBytes, seed: maphash.MakeSeed()}
		err = s.run(e.ctx, 1, 0)
	}
	if err != nil {
		return fmt.Errorf("take over topic %s: %w", q.Sink.Topic, err)
	}
	return e.change(e.ctx, func(draft *catalog) error {
		switch now := draft.queries[q.App]; {
		case now == nil || !now.Takeover.atStepOf(q.Takeover): // another node was faster, or the query has ended
			return nil
		case now.Takeover.Early: // on to step 2
			draft.update(now, func(q *query) { q.Takeover = &takeover{Ends: q.Takeover.Ends} })
		case now.Takeover.Sweeping: // on to step 4
			draft.update(now, func(q *query) { q.Takeover = nil })
			for _, r := range draft.live(func(r *query) bool { return r.Materialized && r.App != q.App }) {
				if draft.leadsTo(q.Sink.Topic, r.Sink.Topic) {
					draft.update(r, func(r *query) { r.Trails = true })
				}
			}
		default: // step 1 is done
			early := slices.ContainsFunc(q.Sink.KeyTypes(), func(t row.Type) bool { return expr.Canonical(t) != nil })
			draft.update(now, func(q *query) {
				q.TopicIDs = e.topicIDs(q)
				q.Takeover = &takeover{Ends: ends, Sweeping: early, Early: early}
			})
		}
		draft.markLookups(q.Sink.Topic)
		return nil
	})
}

const joinedReplay = "may have joined rows with partial results of a view that was being built again"

func (q *query) replayRemedy() string { return "RESUME " + q.ID + " accepts those rows" }

// markLookups marks the queries that will not retract what they have looked up downstream of a topic during its takeover. Holding them
// would not suffice, because the replayed records have their old timestamps, and so change the table's history too.
func (c *catalog) markLookups(topic string) {
	replays := func(s sql.Source) bool { return s.Table && c.leadsTo(topic, s.Topic) }
	needsMark := func(q *query) bool { return !q.Replayed && len(q.Reads) > 1 && q.looksUp(replays) }
	for _, q := range c.live(needsMark) {
		c.update(q, func(q *query) { q.Replayed = true })
	}
}

// looksUp reports whether a query joins rows once with a table that passes a test.
func (q *query) looksUp(test func(sql.Source) bool) (found bool) {
	if !slices.ContainsFunc(q.Inputs, test) {
		return false
	}
	stored, err := q.inflated()
	if err != nil { // the planner of 0.2.0 stores no plan; there, a stream looks its tables up
		return slices.ContainsFunc(q.Inputs, func(s sql.Source) bool { return !s.Table })
	}
	rel.Walk(stored.Plan.Root, func(n *rel.Node) bool {
		join, isJoin := n.Op.(*rel.Join)
		joinsOnce := isJoin && (join.Lookup || join.AsOf != nil)
		if joinsOnce {
			rel.Walk(n.Inputs[1], func(n *rel.Node) bool {
				scan, ok := n.Op.(*rel.Scan)
				if ok && !found {
					found = test(scan.Source)
				}
				return !found
			})
		}
		return !found
	})
	return found
}

// quiesce returns the end offsets of a query's topic, once nothing writes it. It aborts the transactions that a crash has left open, since
// no task will resume them, and they would hide all later records until their timeout.
func (e *Engine) quiesce(q *query) ([]record.Offset, error) {
	ctx, cancel := context.WithTimeout(e.ctx, requestTime)
	defer cancel()
	overtaken := false
	poll(ctx, func() bool {
		_, err := e.ports.Port.App(engineCaller, q.App)
		now := e.lineage(nil).of.queries[q.App]
		overtaken = now == nil || !now.Takeover.holds()
		stopped := err != nil // the application is unknown once it has stopped
		return stopped || overtaken
	})
	if overtaken {
		return nil, errors.New("another node has done this step")
	}
	open, err := e.ports.Client.Transactions(ctx)
	for _, t := range open {
		began := func(app string) bool { return strings.HasPrefix(t.ID, app+"/") }
		ofWriter := began(q.App) || slices.ContainsFunc(q.Takeover.After, began)
		if t.Open() && ofWriter {
			err = errors.Join(err, e.ports.Client.AbortTransaction(ctx, t.ID))
		}
	}
	if err != nil {
		return nil, err
	}
	if err := e.awaitStable(ctx, []string{q.Sink.Topic}); err != nil {
		return nil, fmt.Errorf("a partition is unavailable, or has an open transaction (see millstream txn ls): %w", err)
	}
	_, ends, err := e.binder(e.requester(engineCaller), e.sampler(ctx), nil, Request{}).offsets(q.Sink.Topic, client.TimestampLatest)
	return ends, err
}

// caughtUp takes the next step for a query that has read all its input.
func (c *catalog) caughtUp(q *query, topicIDs map[string]record.TopicID) {
	switch {
	case q.Takeover.holds(): // advanceTakeover is next
	case q.Takeover != nil: // on to step 3
		c.update(q, func(q *query) { q.Takeover = &takeover{Ends: q.Takeover.Ends, Sweeping: true} })
	case q.Beside || q.Filling:
		c.promote(q, topicIDs)
	default:
		c.update(q, func(q *query) { q.Trails = false })
	}
}

// awaitsInputs reports whether a query cannot have caught up, because what it reads is incomplete. A sweep during a snapshot would delete
// rows that are still to come.
func (e *Engine) awaitsInputs(q *query) bool {
	if !q.Trails && q.Takeover == nil {
		return false
	}
	l := e.lineage(nil)
	states := e.captureStates(e.ctx)
	return slices.ContainsFunc(q.topics(), func(topic string) bool {
		return slices.ContainsFunc(l.writers[topic], (*query).catchingUp) ||
			slices.ContainsFunc(states[topic], func(t capturestate.Table) bool { return t.Snapshot })
	})
}

// sweep deletes the keys of a partition whose newest record is before an offset.
type sweep struct {
	client   *client.Client
	end      client.Position // it moves with the tombstones
	before   record.Offset
	maxBytes int
	seed     maphash.Seed
}

var errTooManyKeys = errors.New("the keys do not fit in memory")

// run sweeps the keys whose hash has a remainder. If they do not fit in memory, it splits them in two, and reads the
// partition for each half: 1 mod 2 becomes 1 and 3 mod 4. Error: fault.ConditionFailed if another producer has
// appended.
func (s *sweep) run(ctx context.Context, modulus, remainder uint64) error {
	stale, err := s.staleKeys(ctx, modulus, remainder)
	if errors.Is(err, errTooManyKeys) {
		if err := s.run(ctx, 2*modulus, remainder); err != nil {
			return err
		}
		return s.run(ctx, 2*modulus, remainder+modulus)
	}
	for len(stale) > 0 && err == nil {
		var batch []client.Record
		for size := 0; len(stale) > 0 && size < tombstoneBatchBytes; stale = stale[1:] {
			batch = append(batch, client.Record{Key: []byte(stale[0])})
			size += len(stale[0]) + keyOverheadBytes
		}
		limited, cancel := context.WithTimeout(ctx, requestTime)
		err = s.client.ProduceAt(limited, s.end, batch...)
		cancel()
		s.end.Offset += record.Offset(len(batch))
	}
	return err
}

// staleKeys lists the keys whose newest record is a row of the predecessor. A tombstone counts as newer, so a sweep can
// be repeated.
func (s *sweep) staleKeys(ctx context.Context, modulus, remainder uint64) ([]string, error) {
	k := s.client.Consumer(client.ReadCommitted)
	defer k.Close()
	if err := k.Assign(ctx, s.end.Topic, client.FromEarliest(), s.end.Partition); err != nil {
		return nil, err
	}
	stale := map[string]bool{}
	size := 0
	for !k.Reached([]client.Position{s.end}) {
		limited, cancel := context.WithTimeout(ctx, requestTime)
		records, err := k.Poll(limited)
		cancel()
		if err != nil {
			return nil, err
		}
		for _, r := range records {
			isOldRow := r.Offset < s.before && r.Value != nil
			switch {
			case maphash.Bytes(s.seed, r.Key)%modulus != remainder: // for another run
			case isOldRow == stale[string(r.Key)]: // nothing changes
			case isOldRow:
				stale[string(r.Key)] = true
				size += len(r.Key) + keyOverheadBytes
			default:
				delete(stale, string(r.Key))
				size -= len(r.Key) + keyOverheadBytes
			}
			if size > s.maxBytes && len(stale) > 1 { // one key cannot be split
				return nil, errTooManyKeys
			}
		}
	}
	return slices.Sorted(maps.Keys(stale)), nil
}
