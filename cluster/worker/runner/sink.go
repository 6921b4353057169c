package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
)

// A sink's attempt opens a plugin for the task's partitions, and then repeats: fetch, convert and transform, Write,
// write the dead letters. In between it commits. Each partition has three offsets:
//
//	next      the next record to fetch
//	done      earlier records were given to the plugin, were filtered, or are durable dead letters
//	durable   done, or less while a connect.Holder buffers records; this one is committed
//
// With next at 300, done at 200 and a Holder that still buffers from 150 on, the task commits 150. After a crash, the
// plugin gets 150 to 199 again.
//
// A Write that fails with connect.ErrUnfit names no record, so the batch is bisected. If record 5 of 0 to 7 is at
// fault, the plugin gets 0-7, 0-3, 4-7, 4-5, 4, 5 and 6-7. Then 5 is a dead letter, if the connector's settings
// tolerate that.
//
// Special cases:
//
//   - A plugin is opened for one set of partitions and offsets. When those change, errReopen closes it, and the same
//     attempt opens another.
//   - After an error the task still commits what is durable, so that the next attempt repeats little. A fenced task
//     commits nothing more.
//   - A plugin that keeps tables gets its records from a merger; see ordered.go.

const (
	// One Write gets at most this many records, and little more than this many bytes.
	writeRecords = 4096
	writeBytes   = 2 << 20
	commitTime   = 500 * time.Millisecond
)

// errReopen closes a Sink so that a new one is opened: the task's partitions have changed or forked, or a tool has moved an offset.
var errReopen = errors.New("the sink begins anew")

// sink is one Sink with its partitions.
type sink struct {
	*taskEnv
	times
	plugin  connect.Sink
	table   *placement.Table // that parts are from
	parts   []*part
	letters *encoder
	counts  counts
	merger  *merger // of a plugin that keeps tables

	heldTopics heldTopics // of the whole attempt
	dropped    droppedByPartition

	fetchedAt  time.Time // when commitPaced last committed
	rejectedAt time.Time // when keepRejected did

	reported     map[uint32]time.Time // when keepIncident last stored each subject
	unstored     map[uint32]incident  // see fitIncidents
	stepWarnings stepWarnings

	receipts map[connect.Partition]string // shared with a history.ReceiptKeeper

	gaps    map[string]*gappedTopic
	gapsDue time.Time // of the next checkGaps

	grown         []*grownTopic
	growthsProbed time.Time
	inputsDue     time.Time // of the next reportInputs

	// The next Write.
	records []connect.Record
	raw     []fetched
	bytes   int
	passed  map[*part]record.Offset // the offsets that are done after it
}

func runSink(s *taskEnv, t times) error {
	if err := s.Allow(ReadGroup, Group(s.name)); err != nil {
		return err
	}
	for held, dropped := (heldTopics{}), (droppedByPartition{}); t.attemptCtx.Err() == nil; {
		k := &sink{taskEnv: s, times: t, table: s.Port.Table(), letters: newEncoder(s, nil), passed: map[*part]record.Offset{}}
		k.dropped, k.reported, k.stepWarnings = dropped, map[uint32]time.Time{}, stepWarnings{}
		var err error
		if k.parts, err = s.assign(k.table); err != nil {
			return err
		}
		k.parts = held.without(k.parts)
		k.heldTopics = held
		if len(k.parts) == 0 { // no plugin is opened until the metadata gives the task a partition
			k.resumeDrops()
			s.measure(nil, 0)
			for s.Port.Table() == k.table {
				if backoff.Sleep(t.attemptCtx, tickInterval/2) != nil {
					return nil
				}
			}
		} else if err := k.run(); !isCleanEnd(err) && !k.holdTopic(err) {
			return err
		}
	}
	return nil
}

// run opens one plugin, delivers to it, and commits before it is closed.
func (k *sink) run() error {
	if err := k.resume(k.attemptCtx); err != nil {
		return err
	}
	if err := k.resumeTombstones(k.attemptCtx); err != nil {
		return err
	}
	k.resumeDrops()
	k.findUnorderedBacklogs()
	k.reportInputs()
	names := make([]connect.Partition, len(k.parts))
	for i, p := range k.parts {
		names[i] = p.name()
		p.identity = rowIdentity{isWatched: k.warnsOfRekeyed(p), fields: k.IDFields}
	}
	k.plugin = k.Plugin.Sink(k.Task)
	if plugin, ok := k.plugin.(history.Reporter); ok {
		plugin.ReportTo(k.keepIncident)
	}
	if err := k.beginBounds(); err != nil {
		return err
	}
	if err := k.publishReadings(k.attemptCtx); err != nil {
		return err
	}
	end, err := k.open(k.taskEnv, func(ctx context.Context) error { return k.plugin.Open(ctx, names) })
	defer end()
	defer k.closePlugin(k.plugin.Close)
	if err != nil {
		return err
	}
	err = k.guarded(k.pump)
	k.publish(&k.counts)
	if _, holds := k.plugin.(connect.Holder); isCleanEnd(err) {
		err = cmp.Or(k.settle(), err)
	} else if !holds { // a failed Holder is not polled; its last result applies
		for _, p := range k.parts {
			k.advance(p, p.done)
		}
	}
	if errors.Is(err, ErrFenced) {
		return err
	}
	ctx, cancel := context.WithTimeout(k.last, requestTimeout)
	defer cancel()
	if failed := k.commit(ctx, true); isCleanEnd(err) {
		return cmp.Or(failed, err)
	}
	return err // the cause matters more than a failure of the last commit
}

// isCleanEnd reports whether a plugin's work has ended without a failure.
func isCleanEnd(err error) bool { return err == nil || errors.Is(err, errReopen) }

// pump delivers records until the attempt ends or an error occurs.
func (k *sink) pump() error {
	if err := k.checkRemembered(nil); err != nil {
		return err
	}
	if err := k.beginGrowths(); err != nil {
		return err
	}
	pass := k.pass
	var plan func() fetchPlan
	if k.Plugin.Tables {
		k.merger = newMerger(k)
		defer k.merger.memory.Release()
		defer k.merger.decodedMemory.Release()
		pass = k.merger.pass
		plan = k.merger.plan
	}
	f := newFetcher(k.taskEnv, k.parts, plan)
	defer f.close()
	if k.merger != nil {
		k.merger.fetcher = f
	}
	var settled, committed time.Time
	followed := time.Now()
	k.gaps = map[string]*gappedTopic{}
	for k.attemptCtx.Err() == nil {
		if now := time.Now(); now.Sub(settled) >= tickInterval/2 {
			settled = now
			if err := k.tick(); err != nil {
				return err
			}
			if now.Sub(followed) >= followIdleInterval {
				followed = now
				if err := k.followIdle(k.attemptCtx); err != nil {
					return err
				}
			}
			if now.Sub(committed) >= commitTime {
				committed = now
				if err := k.commit(k.calls, false); err != nil {
					return err
				}
			}
		}
		results, err := f.take(k.attemptCtx)
		if err != nil {
			return err
		}
		if err := k.reassigned(); err != nil { // the results may be from after a growth
			return err
		}
		if err := k.checkTombstones(results); err != nil {
			return err
		}
		if err := k.commitFetched(results); err != nil {
			return err
		}
		if err := pass(results); err != nil {
			return err
		}
	}
	return nil
}

// tick makes the periodic checks, and determines the durable offsets.
func (k *sink) tick() error {
	k.checkGaps()
	if err := k.checkGrowths(); err != nil {
		return err
	}
	if err := k.settle(); err != nil {
		return err
	}
	return cmp.Or(k.reassigned(), k.retryHeld()) // both run, so that one reopening serves both
}

// reassigned returns errReopen where the task has other partitions now, or an upgrade has ended.
func (k *sink) reassigned() error {
	table := k.Port.Table()
	if table == k.table {
		return nil
	}
	k.table = table
	parts, err := k.assign(table)
	if err == nil && (!slices.EqualFunc(k.heldTopics.without(parts), k.parts, (*part).same) || k.boundsOutdated()) {
		return errReopen
	}
	return err
}

// settle determines each partition's durable offset.
func (k *sink) settle() error {
	remedies := k.gapRemedies()
	if keeper, ok := k.plugin.(history.GapKeeper); ok {
		keeper.Gaps(k.gapCauses(remedies))
	}
	var held map[connect.Partition]record.Offset
	if h, ok := k.plugin.(connect.Holder); ok {
		var err error
		if held, err = h.Held(k.calls); err != nil {
			return err
		}
	}
	held = k.limitCommits(held)
	var lag int64
	for _, p := range k.parts {
		to := p.done
		if first, ok := held[p.name()]; ok {
			to = min(to, first)
		}
		k.advance(p, to)
		lag += p.lag()
	}
	k.reportInputs()
	k.reportCopies(nil)
	k.noteKeptRows()
	ofSteps := k.stepWarnings.recent(k.taskEnv, k.keepIncident) // first, so that they are no earlier incidents
	warnings := slices.Concat(k.forkWarnings(), k.gapWarnings(remedies), k.growthWarnings(), k.reorderWarnings(),
		k.tombstoneWarnings(), k.withheldWarnings(), k.dayFirstWarnings(), k.staleRowWarnings(), ofSteps)
	if k.merger != nil {
		warnings = append(warnings, k.merger.warnings()...)
	}
	k.measure(k.plugin, lag, append(warnings, k.heldWarnings()...)...)
	return nil
}

// advance says that a partition is durable up to an offset.
func (k *sink) advance(p *part, to record.Offset) {
	if to > p.durable {
		k.publish(&counts{settled: int64(to - p.durable)})
		p.durable = to
		k.keepDrops(p, func(next record.Offset) bool { return next <= to })
	}
}

// pass hands fetched records to the sink.
func (k *sink) pass(results []fetchResult) error {
	if len(results) == 0 {
		return nil
	}
	k.letters.restart()
	for _, h := range results {
		k.Progress.used(h.part.topic.Name, moved{read: int64(h.to - h.from)})
		if err := h.walk(k.take); err != nil {
			return err
		}
		k.passed[h.part] = h.to
	}
	return k.flush()
}

// take adds a record to the next Write, after flushing a full one.
func (k *sink) take(f *fetched) error {
	if full := len(k.records) >= writeRecords || k.bytes >= writeBytes || k.letters.batchSet.full(); full {
		if err := k.flushBefore(f); err != nil {
			return err
		}
		if k.attemptCtx.Err() != nil {
			return errReopen // like a clean end; the caller sees that the attempt has ended
		}
	}
	k.counts.in++
	k.records = slices.Grow(k.records, 1)
	// The record is decoded into the slot after the slice's end, which joins the slice only if the record is kept.
	r := &k.records[:len(k.records)+1][len(k.records)]
	switch bad, keep := k.prepare(f, r); {
	case bad.err != nil:
		if err := k.letters.deadLetterFetched(k.calls, f, bad); err != nil {
			// The earlier records are written, so that the next attempt starts at this one.
			return cmp.Or(k.flushBefore(f), err)
		}
	case !keep:
		k.counts.filtered++
	default:
		k.records = k.records[:len(k.records)+1]
		k.raw = append(k.raw, *f)
		k.bytes += len(f.Key) + len(f.Value)
	}
	return nil
}

// prepare takes a record through converters and transforms.
func (k *sink) prepare(f *fetched, r *connect.Record) (bad recordError, keep bool) {
	if k.isSkipped(f) {
		return recordError{stagePut, errSkipped}, true
	}
	if k.merger != nil {
		bad = k.merger.decodeQueued(f, r)
	} else {
		bad = k.decode(f, r)
	}
	if bad.err != nil {
		return bad, true
	}
	var c change.Change
	c, f.envelope = change.Of(r.Value)
	if k.Transform == nil {
		return bad, true
	}
	bad.stage = stageTransform
	if keep, bad.err = k.transform(f, r); bad.err == nil {
		k.noteFiltered(f, c.Op, keep)
	}
	return bad, keep
}

func (k *sink) flushBefore(f *fetched) error {
	k.passed[f.part] = f.Offset
	return k.flush()
}

// flush writes the records that are gathered, and the dead letters.
func (k *sink) flush() error {
	if n, err := k.write(k.records, k.raw, nil); err != nil {
		// The next attempt need not repeat the written records, unless an unwritten dead letter may lie among them.
		for i := 0; i < n && k.letters.batchSet.empty(); i++ {
			k.raw[i].part.done = k.raw[i].Offset + 1
		}
		return err
	}
	if err := k.letters.flush(k.calls); err != nil {
		return err
	}
	for p, to := range k.passed {
		p.done = to
	}
	clear(k.passed)
	clear(k.records)
	clear(k.raw)
	k.records = k.records[:0]
	k.raw = k.raw[:0]
	k.bytes = 0
	k.publish(&k.counts)
	return nil
}

// write bisects a rejected batch until the bad records are isolated. It returns how many leading records are done. postpone,
// which may be nil, is offered the changes of a connect.Early.
func (k *sink) write(records []connect.Record, raw []fetched, postpone func(*fetched, error) bool) (int, error) {
	if len(records) == 0 {
		return 0, nil
	}
	// Batches that have failed repeatedly in earlier attempts are split in advance; see suspects.go.
	if n := k.Progress.loadSuspects().together(raw); n < len(raw) {
		return k.writeSplit(n, records, raw, postpone)
	}
	k.reportCopies(raw)
	k.noteReordered(raw)
	err := k.send(slices.Clip(records), raw)
	k.dropEmitted(&raw[len(raw)-1])
	k.checkFoundKeys(raw)
	rejected, isRefused := errors.AsType[connect.Refused](err)
	early, _ := errors.AsType[connect.Early](err)
	for _, r := range slices.Concat(rejected, []connect.Refusal(early)) {
		if r.Index < 0 || r.Index >= len(raw) || r.Err == nil {
			return 0, fmt.Errorf("plugin %s refuses record %d of %d for the reason %v, which cannot be", k.Plugin.Name, r.Index, len(raw), r.Err)
		}
	}
	postponed := false
	for _, r := range early {
		if f := &raw[r.Index]; postpone != nil && f.isChange() && postpone(f, r.Err) {
			postponed = true // the loop goes on, since each partition must be held at its own change
		}
	}
	switch {
	case postponed:
		return 0, errPostponed
	case errors.Is(err, connect.ErrFatal):
		return 0, err
	case err == nil, isRefused: // all but the listed records are written
	case !errors.Is(err, connect.ErrUnfit): // no record is at fault, so the next attempt retries
		return 0, err
	case len(records) == 1:
		rejected = connect.Refused{{Err: err}}
	default:
		return k.writeSplit(len(records)/2, records, raw, postpone)
	}
	if err := k.deadLetterRejected(rejected, raw); err != nil {
		return 0, err
	}
	return len(records), nil
}

// deadLetterRejected counts a batch that was written except for some records, which become dead letters.
func (k *sink) deadLetterRejected(rejected connect.Refused, raw []fetched) error {
	rejected = slices.SortedStableFunc(slices.Values(rejected), func(a, b connect.Refusal) int { return cmp.Compare(a.Index, b.Index) })
	rejected = slices.CompactFunc(rejected, func(a, b connect.Refusal) bool { return a.Index == b.Index })
	for _, r := range rejected {
		if err := k.letters.deadLetterFetched(k.calls, &raw[r.Index], recordError{stagePut, r.Err}); err != nil {
			return err
		}
	}
	k.counts.out += int64(len(raw) - len(rejected))
	if _, isBookkeeper := k.plugin.(connect.Bookkeeper); isBookkeeper && len(rejected) > 0 {
		// After writing later records, the sink would not reject these again.
		if err := k.letters.flush(k.calls); err != nil {
			return err
		}
		k.keepRejected(rejected, raw)
	}
	return nil
}
