package runner

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/origin"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/task"
)

// part is a partition that a sink reads. durable ≤ done ≤ next.
type part struct {
	topic  *placement.Topic
	number int

	next    record.Offset // to fetch
	done    record.Offset // all earlier records are with the sink, filtered, or durable dead letters
	durable record.Offset
	end     record.Offset
	stored  broker.CommitOffset // the group's offset when this attempt last read or committed it
	copied  note                // the copy of the lineage
	reading uint64              // for a connect.Bookkeeper
	failing time.Time           // since when fetches have failed
	rows    RowReader           // as of the last fetch that brought records
	lineage

	atStart  bool // the plugin was opened at the start of the log
	withheld withheld

	hasForked bool // the log has left the history of the offset with which the plugin was opened

	pendingDrops []pendingDrop // that the durable offset has not passed

	limited bool // see holdsBack
	limit   record.Offset

	unorderedEnd record.Offset // earlier records may be from before a growth without recorded ends

	growth placement.Growth
	stale  task.StaleKeys

	newEpoch bool // leaderEpoch may not be committed yet

	transformed record.Offset // noteFiltered has seen the earlier records
	deletion    deletion
	identity    rowIdentity

	copyState copyState
	ancestry  ancestry // known only if the sink had no lineage
}

func (p *part) name() connect.Partition {
	return connect.Partition{Topic: p.topic.Name, Number: record.Partition(p.number)}
}

// same reports whether p has the log of a part from an earlier table, and its topic has not grown.
func (p *part) same(was *part) bool {
	return p.topic.ID == was.topic.ID && p.number == was.number && len(p.topic.Partitions) == len(was.topic.Partitions) &&
		recoveredIn(p.topic, p.number) <= recoveredIn(was.topic, was.number)
}

// ByPattern is the index of a topic that a sink reads because it matches a pattern.
const ByPattern = -1

// TaskOf returns which of a sink's tasks reads a partition. index is that of the topic among the sink's sorted topics, or ByPattern.
// One task writes an Iceberg table, so that plugin gets whole topics.
func TaskOf(plugin, topic string, index, partition, tasks int) int {
	if plugin == iceberg.SinkName {
		partition = 0
	}
	if index == ByPattern {
		index = int(record.PartitionFor([]byte(topic), tasks))
	}
	return (index + partition) % tasks
}

// assign returns this task's partitions. Every task computes the same assignment by itself, and a new topic or partition moves no
// other.
func (s *taskEnv) assign(table *placement.Table) (parts []*part, err error) {
	share := func(t *placement.Topic, index int) {
		for p := range t.Partitions {
			if TaskOf(s.Plugin.Name, t.Name, index, p, s.Task.Count) == s.Task.Number {
				parts = append(parts, &part{topic: t, number: p})
			}
		}
	}
	if s.Pattern != nil {
		for _, t := range table.TopicsByName() {
			// Its own dead letters would go round for ever.
			if !t.Internal && t.Name != s.Errors.Topic && s.Pattern.MatchString(t.Name) && s.Allow(ReadTopic, t.Name) == nil {
				share(t, ByPattern)
			}
		}
		return parts, nil
	}
	for i, name := range slices.Compact(slices.Sorted(slices.Values(s.Topics))) {
		if name == s.Errors.Topic && !s.Errors.Fatal {
			return nil, connect.Fatal(fmt.Errorf("topic %s is read, and gets the dead letters too: name another for those", name))
		}
		if err := s.Allow(ReadTopic, name); err != nil {
			return nil, err
		}
		if t, ok := table.Topic(name); ok {
			share(t, i)
		}
	}
	return parts, nil
}

// fetched is a record as it is stored in its partition.
type fetched struct {
	record.Record
	part     *part
	epoch    record.Epoch // of its batch
	envelope bool         // its decoded value is a change event envelope
	idFields int          // how many of rowIdentity.fields were known when it was transformed
}

// isChange reports whether a copy would differ from its source without the record.
func (f *fetched) isChange() bool {
	_, captured := origin.Captured(f.Headers)
	return f.envelope || captured && lastRefuser(f.Headers) == "" || f.part.rows != nil && f.part.topic.Config.Compact
}

func (f *fetched) size() int { return len(f.Key) + len(f.Value) + 64 }

// describe sets all of r but its key and value.
func (f *fetched) describe(r *connect.Record) {
	*r = connect.Record{Topic: f.part.topic.Name, Headers: f.Headers, Place: connect.Place{Partition: f.part.name(), Offset: f.Offset}}
	r.StoredKey, r.StoredValue = f.Key, f.Value
	if f.TimestampMs != record.NoTimestamp {
		r.Time = time.UnixMilli(f.TimestampMs).UTC()
	}
}

// decode converts f into r.
func (s *taskEnv) decode(f *fetched, r *connect.Record) recordError {
	topic := f.part.topic.Name
	f.describe(r)
	var err error
	if f.part.rows != nil {
		var dayFirst bool
		if r.Key, r.Value, dayFirst, err = f.part.rows(f.Key, f.Value, f.Headers); dayFirst {
			f.part.dayFirstAt = s.Task.Now().Unix()
		}
		return recordError{stageValue, err}
	}
	if f.Key != nil {
		if r.Key, err = s.Key.Decode(topic, f.Key); err != nil {
			return recordError{stageKey, err}
		}
	}
	if f.Value != nil {
		r.Value, err = s.Value.Decode(topic, f.Value)
	}
	return recordError{stageValue, err}
}

// dayFirstWarnings has a warning for each topic in which a RowReader has recently met such a date.
func (k *sink) dayFirstWarnings() (all []string) {
	for _, p := range k.parts {
		if k.isRecent(p.dayFirstAt) {
			all = append(all, "in topic "+p.topic.Name+", "+pgtext.DayFirstWarning+". Check the dates that the target has got")
		}
	}
	return slices.Compact(all)
}

// fetcher reads committed records of some partitions, one response ahead of its caller.
type fetcher struct {
	*taskEnv
	parts     []*part
	requested []*part // in the order of the request in flight
	turn      int
	plan      func() fetchPlan // may be nil
	horizon   horizon          // of that request's plan
	response  chan []broker.FetchedPartition
	memory    *budget.Account
	held      int64 // of the last response, which the caller works on
	cancel    func()
	waits     bool // take sends the next request, because its plan depends on how the last response is processed

	early map[*part]record.Offset // the offsets of a request that was sent before its plan; nil: there is none
}

// fetchPlan shapes one fetch. A merger gets a result for every requested partition, even without batches.
type fetchPlan struct {
	wait    time.Duration
	skip    func(*part) bool
	horizon horizon
}

// fetchResult holds the batches of one partition. Records before from must be skipped.
type fetchResult struct {
	part     *part
	from, to record.Offset
	batches  [][]byte
	cut      bool            // the records from to on must be skipped too
	memory   *budget.Account // of its fetcher; nil: no limit

	stable  record.Offset // the last stable offset, read after horizon was
	horizon horizon
}

func newFetcher(s *taskEnv, parts []*part, plan func() fetchPlan) *fetcher {
	f := &fetcher{taskEnv: s, parts: parts, plan: plan, turn: 1 % len(parts), memory: s.Memory.Account(s.name)}
	f.request()
	return f
}

// request starts with a different partition each time, so that a full partition starves no other.
func (f *fetcher) request() {
	if f.plan == nil { // a merger holds records back in its queues
		f.send(fetchPlan{wait: tickInterval, skip: func(p *part) bool { return p.holdsBack(p.next) && p.next < p.end }})
	} else if plan := f.plan(); !f.adoptEarly(plan) {
		f.send(plan)
	}
	f.turn = (f.turn + 1) % len(f.parts)
}

func (f *fetcher) send(plan fetchPlan) {
	f.requested = append(append(f.requested[:0], f.parts[f.turn:]...), f.parts[:f.turn]...)
	wait, response := plan.wait, make(chan []broker.FetchedPartition, 1) // an abandoned request may still respond
	f.response, f.horizon, f.requested = response, plan.horizon, slices.DeleteFunc(f.requested, plan.skip)
	if len(f.requested) == 0 {
		timer := time.AfterFunc(wait/10, func() { response <- nil })
		f.cancel = func() { timer.Stop() }
		return
	}
	most := bufferBytes(f.memory.Hold(f.held), fetchBytes)
	q := broker.Fetch{Who: f.who, MinBytes: 1, MaxBytes: most, Deadline: f.Task.Now().Add(wait), ReadCommitted: true, Borrow: true}
	for _, p := range f.requested {
		q.Partitions = append(q.Partitions, fetchOf(p.topic, p.number, p.next))
	}
	f.cancel = f.Port.Fetch(q, func(a broker.Fetched) { response <- keep(a) })
}

func (f *fetcher) close() {
	f.cancel()
	f.memory.Release()
}

// take waits for at most tickInterval.
func (f *fetcher) take(ctx context.Context) (results []fetchResult, err error) {
	if f.waits {
		f.waits = false
		f.request()
	}
	timer := time.NewTimer(tickInterval)
	defer timer.Stop()
	var got []broker.FetchedPartition
	select {
	case got = <-f.response:
	case <-timer.C:
		return nil, nil
	case <-ctx.Done():
		return nil, nil
	}
	rejected, some := false, false
	f.held = 0
	for i, a := range got {
		p := f.requested[i]
		if a.Err != nil {
			if err := f.rejected(p, a); err != nil {
				return nil, err
			}
			rejected = true
			continue
		}
		if n := len(a.Batches); n > 0 {
			if err := f.followEpoch(ctx, p, record.Batch(a.Batches[n-1]).LeaderEpoch()); err != nil {
				return nil, err
			}
		}
		if p.next == 0 && len(a.Batches) > 0 {
			p.missBeforeCopy(f.Port.Table())
		}
		h := fetchResult{part: p, from: p.next, batches: a.Batches, stable: a.LastStable, horizon: f.horizon, memory: f.memory}
		p.failing, p.end = time.Time{}, max(p.end, a.LastStable)
		p.withheld.note(a, f.Task.Now)
		if len(a.Batches) > 0 {
			p.next = max(p.next, record.Batch(a.Batches[len(a.Batches)-1]).LastOffset()+1)
			some = true
			for _, b := range a.Batches {
				f.held += 2 * int64(len(b)) // and as much again for the next response, which is fetched meanwhile
			}
			if f.Rows != nil {
				p.rows = f.Rows(p.topic.Name)
			}
		}
		if f.plan == nil && p.holdsBack(p.next) {
			p.next, h.cut = max(h.from, p.limit), true
		}
		h.to = p.next
		if len(a.Batches) > 0 || f.plan != nil {
			results = append(results, h)
		}
	}
	if rejected && !some {
		_ = backoff.Sleep(ctx, tickInterval/4) // errors return at once; the caller checks ctx itself
	}
	f.memory.Hold(f.held)
	f.waits = f.plan != nil
	if !f.waits {
		f.request()
	}
	return results, nil
}

// rejected returns a partition's error, unless the fetch should be retried.
func (f *fetcher) rejected(p *part, a broker.FetchedPartition) error {
	if fault.CodeOf(a.Err) == fault.OffsetOutOfRange && a.LogStart > p.next {
		f.log.Warn("records were deleted before the sink read them",
			"topic", p.topic.Name, "partition", p.number, "offset", p.next, "records", a.LogStart-p.next)
		now, records, where := f.Task.Now(), int64(a.LogStart-p.next), fmt.Sprintf("%s/%d", p.topic.Name, p.number)
		p.drop(a.LogStart, task.Drops{Records: records, AtMs: now.UnixMilli(), Reason: task.WhyDeleted, Place: where})
		f.Progress.change(func(st *Status) {
			st.Degraded = st.Degraded.AsOf(now).Plus(app.NewDegraded(now, records, task.WhyDeleted, where))
		})
		if p.done == p.next { // otherwise earlier records are still to be written
			p.done = a.LogStart
		}
		p.next = a.LogStart
		p.overtake(a.LogStart)
		return nil
	}
	if p.failing.IsZero() {
		p.failing = time.Now()
	}
	if retriable(a.Err) && fault.CodeOf(a.Err) != fault.CorruptRecord && time.Since(p.failing) < retryTimeout {
		return nil
	}
	return fmt.Errorf("read %s/%d: %w", p.topic.Name, p.number, a.Err)
}

// walk calls see for each record until it returns an error.
func (h fetchResult) walk(see func(*fetched) error) error {
	var reader record.Reader
	f, held := fetched{part: h.part}, h.memory.Held()
	defer h.memory.Hold(held)
	for _, b := range h.batches {
		if record.Batch(b).Control() || record.Batch(b).Count() == 0 {
			continue
		}
		f.epoch = record.Batch(b).LeaderEpoch()
		err := h.open(&reader, b, held)
		for err == nil && reader.Next(&f.Record) {
			if h.cut && f.Offset >= h.to {
				return nil
			}
			if f.Offset >= h.from {
				if err := see(&f); err != nil {
					return err
				}
			}
		}
		if err = cmp.Or(err, reader.Err()); err != nil {
			return fmt.Errorf("read %s/%d at offset %d: %w", h.part.topic.Name, h.part.number, record.Batch(b).BaseOffset(), err)
		}
	}
	return nil
}

// open decompresses as much of a batch as the share allows beside the bytes that the fetcher holds, and charges that.
func (h fetchResult) open(reader *record.Reader, b record.Batch, held int64) error {
	if b.Codec() == record.CodecNone {
		return reader.Open(b, 0)
	}
	err := reader.OpenWithin(b, int(min(h.memory.Hold(held)-held, record.MaxDecompressedBytes)))
	h.memory.Hold(held + int64(reader.Held()))
	return err
}
