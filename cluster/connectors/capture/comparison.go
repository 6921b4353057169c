package capture

// Some changes never reach the log, such as those under MySQL's sql_log_bin = 0. So a second goroutine compares each table with its
// topic, while capture goes on. A pass is one try of a comparison. It holds no transaction for longer than a chunk:
//
//	let capture catch up → note the topic's ends → read the table in chunks → let capture catch up → replay the topic
//
// The chunks are of different moments. But a row that changed meanwhile has a record after those ends, and is ignored; any other row
// was the same all the time. Two things could still fake a difference:
//
//   - a transaction that is in the log before it is visible. So the pass waits for those, and looks at the suspect keys a second time;
//   - DDL, a truncation or a snapshot. So the catalog is read afterwards, and the pass is void if the table's sync state has changed.
//
// comparison_spill.go bounds the memory, comparison_schedule.go decides which table is next, and comparison_result.go what follows from
// a pass.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/internal/tempfile"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const (
	chunkRows = 1000
	// largeRows and shortPassTime bound a pass in the short lane.
	largeRows     = 200_000
	shortPassTime = time.Minute
	// maxUnorderedRows bounds the one statement that reads a table which cannot be read in chunks.
	maxUnorderedRows = 200_000
	// ChunkTimeout bounds the statement that reads a chunk, and so the time for which it keeps DDL waiting.
	ChunkTimeout = 30 * time.Second

	// For the rate, a row counts once more for each rowBytes, and recordsPerRow records of the topic count as one row.
	rowBytes      = 4096
	recordsPerRow = 10

	// keyBytes is what a key of a slice takes, with the free slots of its map.
	keyBytes = 80
	// The bounds of a slice's capacity. With fewer keys, spills would be tiny; more would only save a split.
	minSliceKeys = 1000
	maxSliceKeys = 200_000
	// memoryHolder is the name under which a node reports the memory of its passes.
	memoryHolder = "(comparisons)"

	catchUpTime     = 10 * time.Minute
	secondLookDelay = time.Second // for the commits that Undecided does not know
	undecidedTime   = 30 * time.Second
)

// keyReselect is a setting of postgres-cdc. If it is false, updates leave out unchanged large values.
const keyReselect = "reselect.unavailable.values"

// Comparable is a Database whose tables can be compared with their topics.
type Comparable interface {
	// OpenChunks opens a connection of its own. It may be called at any time after Connect.
	OpenChunks(ctx context.Context) (ChunkReader, error)
	// Undecided names the transactions that may be in the log although their changes of a table are not visible. It is called from
	// within Follow.
	Undecided(ctx context.Context, n Name) ([]string, error)
}

// ChunkReader reads tables as they are now, with one transaction for each statement. Its other methods are those of View and Database.
type ChunkReader interface {
	// ScanChunk is like View.Scan.
	ScanChunk(ctx context.Context, t *Table, c Chunk, each func(Row) error) error

	Table(ctx context.Context, name Name) (*Table, error)
	Within(ctx context.Context, t *Table, key, last Row) (bool, error)
	Origin(t *Table) []any
	End(ctx context.Context, exact bool) (uint64, error)
	Close()
}

// Chunk selects rows of a table.
type Chunk struct {
	After Row // a key, or nil
	Limit int // 0: none
	Order ChunkOrder
}

// ChunkOrder is an order of rows by Table.Order.
type ChunkOrder int

// The orders.
const (
	Ascending ChunkOrder = iota
	Descending
	Unordered
)

// Clauses returns the chunk's ORDER BY and LIMIT, for the sort expressions of a key.
func (c Chunk) Clauses(key []string) (sql string) {
	switch {
	case len(key) == 0, c.Order == Unordered:
	case c.Order == Descending:
		sql = " ORDER BY " + strings.Join(key, " DESC, ") + " DESC"
	default:
		sql = " ORDER BY " + strings.Join(key, ", ")
	}
	if c.Limit > 0 {
		sql += fmt.Sprint(" LIMIT ", c.Limit)
	}
	return sql
}

// incomparable is an error that another try would meet again. It is a clause about the table.
type incomparable string

func (e incomparable) Error() string { return string(e) }

var (
	errAltered = errors.New("it was altered, truncated or read again during the comparison")
	errLarge   = errors.New("it takes too long for the short lane")
)

// pass is one try of a comparison.
type pass struct {
	*source
	comparisonJob
	db       ChunkReader
	replayer capturestate.Replayer
	memory   *budget.Account
	disk     tempfile.Space

	table  *Table
	topic  string
	fields map[string]bool // that the table's rows have in the topic
	began  []record.Offset
	paced  time.Time // when the last pause ended
}

// passResult is what a pass has found.
type passResult struct {
	findings
	rows int64
}

// comparePass may return unconfirmed findings with an error.
func (s *source) comparePass(ctx context.Context, job comparisonJob) (r passResult, err error) {
	if job.lane == capturestate.ShortLane {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, shortPassTime)
		defer func() {
			if err != nil && ctx.Err() != nil {
				err = errLarge
			}
			cancel()
		}()
	}
	defer func() {
		if reason := recover(); reason != nil { // libraries trust what the server sends
			err = fmt.Errorf("what the database has sent cannot be read: %v", reason)
		}
	}()
	p := &pass{source: s, comparisonJob: job, memory: s.comparer.Memory.Account(memoryHolder), disk: tempfile.Space{Disk: s.comparer.Disk}}
	defer p.memory.Release()
	if p.replayer, err = s.comparer.Replayer(); err != nil {
		return r, err
	}
	if p.db, err = s.db.(Comparable).OpenChunks(ctx); err != nil {
		return r, err
	}
	defer p.db.Close()
	if err := p.prepare(ctx); err != nil {
		return r, err
	}
	topicID, suspects := s.topicID(p.topic), newSpill(&p.disk)
	defer suspects.remove()
	r, err = p.firstLook(ctx, suspects)
	if err != nil || suspects.entries == 0 {
		return r, err
	}
	if err := p.awaitVisible(ctx); err != nil {
		return r, err
	}
	second, err := p.secondLook(ctx, suspects)
	if err != nil {
		return r, err
	}
	second.Incomplete = second.Incomplete || r.Incomplete
	if r.findings = second.findings; !r.differs() {
		return r, nil
	}
	if topicID != s.topicID(p.topic) {
		return r, errors.New("its topic was created or deleted during the comparison")
	}
	return r, p.awaitCatalog(ctx)
}

// prepare finds the table's topic, and its ends.
func (p *pass) prepare(ctx context.Context) (err error) {
	if err := p.catchUp(ctx); err != nil {
		return err
	}
	if p.table, err = p.db.Table(ctx, p.name); err != nil {
		return err
	}
	if p.outgrowsLane(p.table.EstimatedRows) {
		return errLarge
	}
	sample := Chunk{Limit: 1, Order: Unordered}
	if err := p.db.ScanChunk(ctx, p.table, sample, p.routeRow); err != nil {
		return err
	}
	if p.topic == "" { // the table is empty
		router := observer{route: p.replayer.Route, predicted: map[string]string{}}
		p.topic = append(p.topics, router.predict(p.name, p.settings.Topic(p.name)))[0]
	}
	if slices.ContainsFunc(p.topics, func(topic string) bool { return topic != p.topic }) {
		return errSeveralTopics
	}
	p.began, err = p.replayer.Ends(ctx, p.topic)
	return err
}

const errSeveralTopics = incomparable("transforms route its records to several topics")

// routeRow sets the topic. It also checks that an insert at another time and log position would leave the same row there as a snapshot.
func (p *pass) routeRow(row Row) error {
	e := Event{Op: change.OpRead, After: row, Time: p.task.Now(), Origin: p.db.Origin(p.table)}
	var hashes [2][2]uint64
	for i := range hashes {
		r, err := p.roundTrip(e)
		if err != nil {
			return err
		}
		value, _ := change.Row(r.Value)
		p.topic, hashes[i] = r.Topic, [2]uint64{hashValue(r.Key, nil), hashValue(value, nil)}
		e.Op, e.Time, e.Origin = change.OpCreate, e.Time.AddDate(-1, -1, -1).Add(-time.Hour-time.Millisecond), otherOrigin(p.table, e.Origin)
	}
	if hashes[0] != hashes[1] {
		return incomparable("transforms add fields that depend on the time, the operation or the log position")
	}
	return nil
}

// otherOrigin changes the values of Table.Origin that describe a log position.
func otherOrigin(t *Table, origin []any) []any {
	origin = slices.Clone(origin)
	for i, value := range origin {
		switch t.Origin[i].Schema.Type {
		case data.TypeInt32:
			origin[i] = int32(-1)
		case data.TypeInt64:
			origin[i] = int64(-1)
		default:
			if value == nil || value == "" {
				origin[i] = "other"
			}
		}
	}
	return origin
}

// roundTrip returns the record of an event as the topic would have it.
func (p *pass) roundTrip(e Event) (*connect.Record, error) {
	switch r, err := p.replayer.RoundTrip(p.table.appendRecords(nil, p.settings, e, e.Time)[0]); {
	case err != nil: // the error may show a value
		return nil, incomparable("one of its rows cannot be converted to a record")
	case r == nil:
		return nil, incomparable("transforms drop some of its rows")
	case p.topic != "" && r.Topic != p.topic:
		return nil, errSeveralTopics
	default:
		return r, nil
	}
}

// firstLook judges all keys, and adds those that are not equal to suspects.
func (p *pass) firstLook(ctx context.Context, suspects *spill) (passResult, error) {
	return p.look(ctx, newSpill(&p.disk), func(key uint64) error { return suspects.add(entry{kind: suspectKey, key: key}) })
}

// secondLook judges the suspects again.
func (p *pass) secondLook(ctx context.Context, suspects *spill) (passResult, error) {
	return p.look(ctx, suspects, func(uint64) error { return nil })
}

// look adds both sides to a spill, judges it, and removes it. If the spill begins with suspects, other keys are ignored.
func (p *pass) look(ctx context.Context, entries *spill, suspect func(key uint64) error) (r passResult, err error) {
	defer entries.remove()
	keys := &slice{capacity: p.affordableKeys(), onlySuspects: entries.entries > 0}
	p.fields, p.paced = map[string]bool{}, time.Now()
	if r.rows, err = p.readTable(ctx, entries); err != nil {
		return r, err
	}
	if err := p.catchUp(ctx); err != nil {
		return r, err
	}
	topic, trimmed, err := p.readTopic(ctx, entries)
	if err != nil {
		return r, err
	}
	keys.truncations = topic.truncations
	p.memory.Hold(min(entries.entries, int64(keys.capacity))*keyBytes + splitBytes)
	defer p.memory.Hold(0)
	err = entries.consume(ctx, 0, func(part *spill) error {
		keys.reset()
		if err := part.each(ctx, keys.add); err != nil {
			return err
		}
		found, err := topic.judge(keys, trimmed, suspect)
		r.findings = r.plus(found)
		return err
	})
	return r, err
}

func (p *pass) readTopic(ctx context.Context, entries *spill) (topic *replay, trimmed []bool, err error) {
	topic = &replay{entries: entries, name: p.name, connector: p.task.Connector, history: p.history, shared: p.shared, began: p.began}
	topic.partial = p.settings.Config[keyReselect] != "" && !p.settings.Bool(keyReselect)
	topic.compared = func(field string) bool { return p.fields[field] || p.upgrade && !slices.Contains(p.absent, field) }
	records := 0
	trimmed, err = p.replayer.Replay(ctx, p.topic, func(r *capturestate.Replayed) error {
		if err := topic.apply(r); err != nil {
			return err
		}
		if records++; records%(chunkRows*recordsPerRow) == 0 {
			return p.pause(ctx, chunkRows, 0)
		}
		return nil
	})
	if err == nil && topic.truncation != nil && topic.truncation.recent {
		err = errAltered
	}
	return topic, trimmed, err
}

func (p *pass) readTable(ctx context.Context, entries *spill) (rows int64, err error) {
	t, chunk := p.table, Chunk{Limit: min(chunkRows, p.settings.Int(keyCompareRate))}
	if len(t.Order) == 0 || t.Unindexed {
		return p.readUnordered(ctx, entries)
	}
	var highest Row // so that inserts cannot keep the scan going
	if err := p.db.ScanChunk(ctx, t, Chunk{Limit: 1, Order: Descending}, func(row Row) error {
		highest = cloneRow(t.Key(row))
		return nil
	}); err != nil {
		return 0, err
	}
	for more := highest != nil; more; {
		n, last, err := p.readChunk(ctx, entries, chunk)
		if rows += int64(n); err != nil || n < chunk.Limit {
			return rows, err
		}
		if p.outgrowsLane(rows) { // the estimate may be missing
			return rows, errLarge
		}
		if hashOf(last) == hashOf(chunk.After) {
			return rows, incomparable("the database does not return its rows in the order of their key")
		}
		if more, err = p.db.Within(ctx, t, last, highest); err != nil {
			return rows, err
		}
		chunk.After = last
	}
	return rows, nil
}

func (p *pass) readUnordered(ctx context.Context, entries *spill) (int64, error) {
	tooLarge := incomparable(fmt.Sprintf("it has more than %d rows, and no key by which it can be read in chunks", maxUnorderedRows))
	if p.table.EstimatedRows > 2*maxUnorderedRows {
		return 0, tooLarge
	}
	n, _, err := p.readChunk(ctx, entries, Chunk{Limit: maxUnorderedRows + 1, Order: Unordered})
	if err == nil && n > maxUnorderedRows {
		err = tooLarge
	}
	return int64(n), err
}

// readChunk runs one statement, and then pauses. It returns the last key of a full chunk.
func (p *pass) readChunk(ctx context.Context, entries *spill, c Chunk) (rows int, last Row, err error) {
	e, weight, began := Event{Op: change.OpRead, Time: p.task.Now(), Origin: p.db.Origin(p.table)}, 0, time.Now()
	if err := p.db.ScanChunk(ctx, p.table, c, func(row Row) error {
		e.After = row
		r, err := p.roundTrip(e)
		if err != nil {
			return err
		}
		if rows++; rows == c.Limit {
			last = cloneRow(p.table.Key(row))
		}
		weight += 1 + e.weight()/rowBytes
		p.noteFields(r)
		return entries.add(tableEntry(r))
	}); err != nil {
		return rows, nil, err
	}
	return rows, last, p.pause(ctx, weight, time.Since(began)) // so that a slow database is idle at least half of the time
}

// noteFields learns which columns the table has. Those that were dropped are still in earlier records.
func (p *pass) noteFields(r *connect.Record) {
	row, _ := change.Row(r.Value)
	if len(p.fields) == 0 {
		for _, c := range p.table.shaped {
			p.fields[c.Name] = true
		}
	}
	members, _ := row.Tree.(data.Object)
	for _, m := range members { // transforms may rename them, and a schema in the registry may keep a dropped one as null
		if m.Value != nil && !p.fields[m.Name] {
			p.fields[strings.Clone(m.Name)] = true
		}
	}
}

func cloneRow(row Row) (c Row) {
	for _, value := range row {
		c = append(c, slices.Clone(value))
	}
	return c
}

// pause keeps to the rate after some rows.
func (p *pass) pause(ctx context.Context, rows int, atLeast time.Duration) error {
	allowed := time.Duration(rows) * time.Second / time.Duration(p.settings.Int(keyCompareRate))
	err := backoff.Sleep(ctx, max(atLeast, allowed-time.Since(p.paced)))
	p.paced = time.Now()
	return err
}

// affordableKeys gives each of the node's two lanes a quarter of what one client may hold of the connectors' memory.
func (p *pass) affordableKeys() int {
	if p.comparer.Memory == nil {
		return maxSliceKeys
	}
	return int(min(maxSliceKeys, max(minSliceKeys, (p.comparer.Memory.ClientLimit()/4-splitBytes)/keyBytes)))
}

func (p *pass) outgrowsLane(rows int64) bool {
	return p.lane == capturestate.ShortLane && rows > largeRows
}

// catchUp waits until the topics have all that the database has committed so far.
func (p *pass) catchUp(ctx context.Context) error {
	end, err := p.db.End(ctx, true)
	if err != nil {
		return err
	}
	return p.await(ctx, catchUpTime, "capture does not catch up with the database", func(context.Context) (bool, error) {
		reached := p.durable.Load() >= end
		if !reached {
			p.barrier.Wake()
		}
		return reached, nil
	})
}

// awaitVisible waits until the table shows all transactions that the topic had at the start.
func (p *pass) awaitVisible(ctx context.Context) error {
	var open []string
	first := true
	err := p.await(ctx, undecidedTime, "a transaction stays prepared, or waits for a standby", func(ctx context.Context) (bool, error) {
		var now []string
		var failed error
		if err := p.betweenTransactions(ctx, true, func(ctx context.Context) error {
			now, failed = p.source.db.(Comparable).Undecided(ctx, p.name)
			return nil
		}); err != nil {
			return false, err
		}
		if first {
			open, first = now, false
		} else {
			open = slices.DeleteFunc(open, func(id string) bool { return !slices.Contains(now, id) })
		}
		return len(open) == 0, failed
	})
	if err != nil {
		return err
	}
	return backoff.Sleep(ctx, secondLookDelay)
}

// awaitCatalog waits until the sync states reflect all DDL so far.
func (p *pass) awaitCatalog(ctx context.Context) error {
	p.barrier.Request()
	request := p.barrier.Requested()
	return p.await(ctx, catchUpTime, "capture does not catch up with the database", func(ctx context.Context) (reached bool, _ error) {
		err := p.betweenTransactions(ctx, true, func(context.Context) error {
			reached = p.reached.request >= request
			return nil
		})
		return reached, err
	})
}

// await polls a condition. late is the error after the time limit.
func (p *pass) await(ctx context.Context, limit time.Duration, late string, holds func(context.Context) (bool, error)) error {
	bounded, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	policy := backoff.Policy{Min: 5 * time.Millisecond, Max: time.Second}
	for attempt := 0; ; attempt++ {
		done, err := holds(bounded)
		switch {
		case done && err == nil:
			return nil
		case bounded.Err() != nil:
			return errors.New(late)
		case err != nil:
			return err
		}
		_ = policy.Wait(bounded, attempt) // the next round notices the end of the context
	}
}
