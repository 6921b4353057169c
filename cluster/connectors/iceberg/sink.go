package iceberg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/rest"
	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/table"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

const (
	// maxOpenTables bounds the tables that are remembered, since records may keep naming new ones.
	maxOpenTables = 5000
	// minBufferBytes keeps files from getting tiny on a node that is short of memory.
	minBufferBytes = 1 << 20
	// fileBytes is about what the writer and the reader of one file take.
	fileBytes = 24 << 20
	// firstCommitTime shortens the wait for a new table's first rows.
	firstCommitTime = 2 * time.Second
	// describeAgainTime is how long a description of the database, or its failure, serves for records that keep coming again.
	describeAgainTime = 10 * time.Second
)

type sink struct {
	task     connect.Task
	services *iceberg.Services
	env      table.Env
	router   *router
	reach    *reach
	interval time.Duration

	arrived time.Time // not before any record of the present Write was first seen
	seen    map[connect.Partition]*arrival

	idle     idleWatch
	nameless namelessTables
	left     leftSearch

	keyReading string

	readings, receipts map[connect.Partition]string
	starts             map[connect.Partition]history.Start
	routed             map[string]bool               // routedTopics at Open
	passages           map[connect.Partition]passage // of the receipts at Open
	hiddenCopies       map[string]bool               // the copySubject of each topic
	topics             map[string]*topic
	targets            map[iceberg.Name]*target
	routes             map[string][]*target // by topic, unless a field routes

	buffered, most int64
	held           int64 // what the node was last told, without a response
	commits        int64
}

// topic is what the task attempt knows about one of its topics.
type topic struct {
	connect.TopicInfo
	name string
	hint

	partitions []connect.Partition
	routes     []route
	isUpserted bool // one of those may lead to an upserted table
	isRerouted bool // the sink has passed or skipped records without one of those

	copySubject string // of the present readings
	gapCause    string // of the task's lasting warnings; see task_warnings.go
	isAccepted  bool   // before this task attempt, a user has set its offsets unchanged, and moved none
}

var (
	_ connect.Holder        = (*sink)(nil)
	_ connect.Skipper       = (*sink)(nil)
	_ history.GapKeeper     = (*sink)(nil)
	_ history.LateStarter   = (*sink)(nil)
	_ history.ReceiptKeeper = (*sink)(nil)
	_ history.RowKeeper     = (*sink)(nil)
	_ history.Spreader      = (*sink)(nil)
)

func (s *sink) Readings(names map[connect.Partition]string) { s.readings = names }
func (s *sink) Receipts(texts map[connect.Partition]string) { s.receipts = texts }
func (s *sink) Routes() bool                                { return true }
func (s *sink) Spreads() bool                               { return s.task.Config[keyRouteField] != "" }

func (s *sink) Open(ctx context.Context, parts []connect.Partition) (err error) {
	c := s.task.Config
	var problems []connect.Problem
	if s.router, problems = newRouter(c, s.task.Connector); problems != nil {
		return connect.Fatal(problems[0])
	}
	if s.services, err = servicesOf(s.task); err != nil {
		return err
	}
	s.env = table.Env{
		Index: &table.Index{Open: s.services.OpenIndex}, Cluster: s.task.ClusterID, Connector: s.task.Connector, Codec: c[keyCodec],
		TargetBytes: int64(c.Int(keyTargetBytes)), Retention: c.Duration(keyRetention), External: rest.Configured(c),
		Now: s.task.Now, Logger: s.task.Logger,
	}
	ofCatalog := s.task
	ofCatalog.Hold = s.holdResponse
	if s.env.Catalog, err = openCatalog(ctx, ofCatalog); err != nil {
		return err
	}
	s.interval, s.keyReading, s.topics = c.Duration(keyInterval), keyReading(c), map[string]*topic{}
	s.targets, s.routes = map[iceberg.Name]*target{}, map[string][]*target{}
	for _, p := range parts {
		if s.topics[p.Topic] == nil {
			info, _ := s.task.Topic(p.Topic)
			s.topics[p.Topic] = &topic{TopicInfo: info, name: p.Topic}
		}
	}
	s.beginReceipts()
	s.seen, s.routed = map[connect.Partition]*arrival{}, s.routedTopics()
	s.reach = newReach(c, s.router)
	s.reach.follow(s.services.Inputs(s.task.Count))
	s.beginRoutes(parts)
	s.beginCopies()
	s.beginSearch()
	if err := s.openKnown(ctx); err != nil {
		return err
	}
	s.searchLeft(ctx)
	return nil
}

// openKnown opens the tables that have no record yet in this attempt, for their warnings and their maintenance.
func (s *sink) openKnown(ctx context.Context) error {
	if isFixed(s.task.Config) {
		for _, name := range slices.Sorted(maps.Keys(s.topics)) {
			if _, err := s.targetsOf(ctx, name, data.Value{}); errors.Is(err, connect.ErrUnfit) {
				return connect.Fatal(fmt.Errorf("topic %s: %v", name, err)) // %v: no record is at fault
			} else if err != nil {
				return err
			}
		}
		return nil
	}
	for p, text := range s.receipts {
		for _, r := range parseReceipts(text) {
			if s.router.builtIn && r.Namespace != s.task.Connector { // of an earlier catalog
				continue
			}
			if s.reach.whyLeft(r.name(), []string{p.Topic}, "") != "" { // it is surely left behind, so to remove it is a remedy, and no loss
				continue
			}
			if _, err := s.target(ctx, r.name()); err != nil {
				return err
			}
		}
	}
	s.openIdle(ctx)
	return ctx.Err()
}

// targetsOf returns the tables of a record, after opening them.
func (s *sink) targetsOf(ctx context.Context, topic string, value data.Value) ([]*target, error) {
	if targets := s.routes[topic]; targets != nil {
		return targets, nil
	}
	names, err := s.router.route(nil, topic, value)
	if err != nil {
		return nil, connect.Unfit(err)
	}
	if len(s.targets)+len(names) > maxOpenTables && !isFixed(s.task.Config) {
		if err := s.forgetTables(ctx, names); err != nil {
			return nil, err
		}
	}
	targets := make([]*target, len(names))
	for i, name := range names {
		if targets[i], err = s.target(ctx, name); err != nil {
			return nil, err
		}
		if lost := targets[i].lost; lost != nil {
			return nil, targets[i].failure(lost)
		}
	}
	if s.router.field == nil {
		s.routes[topic] = targets
	}
	return targets, nil
}

// forgetTables makes room for the tables with some names, unless they are open.
func (s *sink) forgetTables(ctx context.Context, names []iceberg.Name) error {
	if !slices.ContainsFunc(names, func(n iceberg.Name) bool { return s.targets[n] == nil }) {
		return nil
	}
	err := s.commitAll(ctx)
	if err == nil {
		for name, t := range s.targets {
			if len(t.warnings())+len(t.sharedGaps()) == 0 {
				if delete(s.targets, name); !t.isUnwritten() {
					s.watch(name, true)
				}
			}
		}
		clear(s.routes)
	}
	return err
}

// Remembered implements connect.Skipper.
func (s *sink) Remembered(ctx context.Context, records []connect.Record) (history.Ends, error) {
	for i := range records {
		if i > 0 && records[i].Topic == records[i-1].Topic && s.router.field == nil {
			continue
		}
		if _, err := s.targetsOf(ctx, records[i].Topic, records[i].Value); err != nil && !errors.Is(err, connect.ErrUnfit) {
			return nil, err
		}
	}
	ends := history.Ends{}
	for _, t := range s.targets {
		for p, at := range t.progress {
			ends[p] = max(ends[p], at.next, at.stored)
		}
	}
	return ends, nil
}

// Write rejects records only with Unfit. With Refused, the offsets would move past a change that waits.
func (s *sink) Write(ctx context.Context, records []connect.Record) error {
	s.noteArrival(records)
	s.hold(0)
	defer s.hold(0)
	for i := range records {
		targets, err := s.targetsOf(ctx, records[i].Topic, records[i].Value)
		for j := 0; err == nil && j < len(targets); j++ {
			err = targets[j].write(ctx, records[i:])
		}
		for err == nil && s.buffered > s.most {
			err = s.relieve(ctx)
		}
		if err != nil {
			return s.beforeWaiting(ctx, err, records)
		}
	}
	return nil
}

// noteArrival leaves the time as it is for the parts of a bisected batch, so that they share one description of their database.
func (s *sink) noteArrival(records []connect.Record) {
	now := s.task.Now()
	if now.Sub(s.arrived) > describeAgainTime {
		s.arrived = now
	}
	var a *arrival
	for i := range records {
		at := &records[i].Place
		if i == 0 || records[i-1].Place.Partition != at.Partition {
			if a = s.seen[at.Partition]; a == nil {
				a = &arrival{first: at.Offset}
				s.seen[at.Partition] = a
			}
		}
		if at.Offset >= a.end {
			a.end, s.arrived = at.Offset+1, now
		}
	}
}

// beforeWaiting commits what is buffered if an error may end each attempt at the same record. It returns that error, or its own.
func (s *sink) beforeWaiting(ctx context.Context, err error, records []connect.Record) error {
	r := &records[0]
	_, isEnvelope := change.Of(r.Value)
	_, isCaptured := origin.Captured(r.Headers)
	isRejectedChange := errors.Is(err, connect.ErrUnfit) && len(records) == 1 && (isEnvelope || isCaptured)
	if errors.Is(err, errWait) || isRejectedChange {
		return cmp.Or(s.commitAll(ctx), err)
	}
	return err
}

// hold tells the node what the task takes, and sets how much it may buffer. The default of buffer.bytes shrinks to what the node allows.
func (s *sink) hold(working int64) {
	if s.most = int64(s.task.Config.Int(keyBuffer)); s.task.Hold == nil {
		return
	}
	for _, t := range s.targets {
		working += t.footprint
	}
	s.held = s.buffered + working
	if allowed := s.task.Hold(s.held); !s.task.Has(keyBuffer) {
		s.most = min(s.most, max(allowed-working, minBufferBytes))
	}
}

// holdResponse is the Hold of an external catalog, which shares the task's account.
func (s *sink) holdResponse(bytes int64) (most int64) {
	if s.task.Hold == nil {
		return bytes
	}
	return s.task.Hold(s.held+bytes) - s.held
}

// relieve writes the largest buffer.
func (s *sink) relieve(ctx context.Context) error {
	var largest *target
	for _, t := range s.targets {
		if largest == nil || t.buffered > largest.buffered {
			largest = t
		}
	}
	s.hold(fileBytes)
	spilled, err := largest.Spill(ctx)
	if largest.count(); err != nil || spilled {
		s.hold(0)
		return largest.failure(err)
	}
	return largest.commit(ctx)
}

func (s *sink) commitAll(ctx context.Context) error {
	for _, t := range s.targets {
		if t.lost == nil && t.IsDirty() {
			if err := t.commit(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// Held implements connect.Holder.
func (s *sink) Held(ctx context.Context) (map[connect.Partition]record.Offset, error) {
	if isAnyDeleted := s.refreshTopics(); isAnyDeleted { // no task could read its buffered records again
		if err := s.commitAll(ctx); err != nil {
			return nil, err
		}
	}
	held := map[connect.Partition]record.Offset{}
	for _, t := range s.targets {
		if err := t.tick(ctx); err != nil {
			return nil, err
		}
		for p, at := range t.progress {
			if first, ok := held[p]; at.isHeld && (!ok || at.first < first) {
				held[p] = at.first
			}
		}
	}
	s.notePassed(held)
	s.searchNameless(ctx, stepTime)
	s.watchIdle(ctx)
	s.searchLeft(ctx)
	return held, nil
}

// refreshTopics follows a change of a cleanup policy, which opens no new sink.
func (s *sink) refreshTopics() (isAnyDeleted bool) {
	for name, from := range s.topics {
		if now, _ := s.task.Topic(name); now.ID == from.ID {
			from.Compacted = now.Compacted
		} else {
			isAnyDeleted = true
		}
	}
	return isAnyDeleted
}

// Warnings implements connect.Warner.
func (s *sink) Warnings() []string {
	all := slices.Concat(s.idleWarnings(), s.leftWarnings(), s.sharedGapWarnings(), s.uncheckedWarnings(), s.unwatchedWarnings(),
		s.namelessWarnings())
	for _, t := range s.targets {
		all = append(all, t.warnings()...)
	}
	slices.Sort(all)
	return all
}

// Figures implements connect.Measurer.
func (s *sink) Figures() map[string]int64 {
	figures := map[string]int64{"gathered_bytes": s.buffered, "committed_snapshots": s.commits}
	for _, t := range s.targets {
		if m := t.Metadata(); m != nil {
			current, _ := m.Snapshot(m.CurrentSnapshotID)
			figures["table_files"] += current.Total(iceberg.TotalDataFiles) + current.Total(iceberg.TotalDeleteFiles)
			figures["table_bytes"] += current.Total(iceberg.TotalBytes)
		}
	}
	return figures
}

func (s *sink) Close() error {
	if s.env.Catalog == nil {
		return nil
	}
	err := errors.Join(s.env.Index.Close(), s.env.Catalog.Close())
	if s.env.External && s.left.builtIn != nil {
		err = errors.Join(err, s.left.builtIn.Close())
	}
	return err
}
