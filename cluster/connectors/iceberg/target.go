package iceberg

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/table"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/topology/connect"
)

// target is a table with the state of the records that lead to it.
type target struct {
	*table.Table
	sink *sink
	lost *table.Unusable // why it takes no record; a table that records only may name does not fail the task until one does

	progress map[connect.Partition]*progress
	last     *progress       // of the last record
	topics   []string        // that have rows in it
	checked  map[*topic]bool // its routes were compared with theirs
	newestMs int64

	hasGoneBack bool // its receipts must stay until a commit has stored that warning
	mustStore   bool // the next tick commits the Ledger, also without a row, since the evidence for a warning may end before one comes
	wasDropped  bool // a roster has it, and it had no rows when it was opened

	decided   bool // the Ledger has its mode
	sawFields bool // until then: a value had fields
	idColumns []string
	encoding

	dueAt               time.Time // of the commit, or without buffered rows of a look at the catalog
	isWaiting           bool      // dueAt is that of a commit
	buffered, footprint int64
}

// progress says how much of a partition a table has.
type progress struct {
	partition connect.Partition
	topic     *topic
	next      record.Offset // with the buffered records
	stored    record.Offset // when the table was opened; see history.Remembered
	first     record.Offset // of the buffered records
	isHeld    bool          // there are some
	hasMoved  bool          // next is not stored
	former    record.Offset // the table's next offset before a user set the sink's
}

var (
	// errWait is in the chain of an error that no record is at fault for, and that a user has to remove.
	errWait = errors.New("waits")
	// errMissing is for a table that has a receipt, and is gone when it is opened.
	errMissing  = &table.Unusable{Why: "it was dropped or not restored, and a new table would lack the records that the sink has passed"}
	errGoneBack = &table.Unusable{Why: "its catalog has gone back, so it lacks records that the sink has passed"}
)

// rebuildWords in a stored warning add the commands for that.
const rebuildWords = "build it again"

// target opens a table, unless it is open.
func (s *sink) target(ctx context.Context, name iceberg.Name) (*target, error) {
	if t := s.targets[name]; t != nil {
		return t, nil
	}
	t := &target{sink: s, progress: map[connect.Partition]*progress{}, checked: map[*topic]bool{}}
	var err error
	t.Table, err = table.Open(ctx, &s.env, name)
	if t.lost, _ = errors.AsType[*table.Unusable](err); err != nil && t.lost == nil {
		t.Table = &table.Table{Name: name}
		return nil, t.failure(err)
	}
	known := maps.Clone(t.Ledger.Warnings)
	if t.lost == nil {
		t.lost = t.checkHistory()
	}
	s.noteMode(name, &t.Ledger)
	s.nameless.strikeOut(name)
	delete(s.idle.failures, name)
	if s.targets[name] = t; t.lost != nil {
		return t, nil
	}
	t.idColumns = connect.Config{"": settingOf(s.task.Config, name, "id-columns", keyIDColumns)}.List("")
	if m := t.Metadata(); m != nil {
		t.topics, t.decided, t.footprint = m.Topics(), t.Ledger.Version > 0, t.Footprint()
		t.newestMs, _ = strconv.ParseInt(m.Properties[iceberg.PropertyNewest], 10, 64)
	}
	t.wasDropped = t.isUnwritten() && s.hasSurelyFed(name)
	t.resume()
	t.checkRoutes()
	t.resumeCopies()
	t.mustStore = t.mustStore || !maps.Equal(known, t.Ledger.Warnings)
	if !t.decided { // any other is maintained at once, since it may have no room for a commit until snapshots expire
		t.rest()
	}
	return t, nil
}

// checkHistory compares a table with the receipts of the task's partitions, and with its settings.
func (t *target) checkHistory() *table.Unusable {
	m := t.Metadata()
	for _, text := range t.sink.receipts {
		for _, r := range parseReceipts(text) {
			if r.name() != t.Name {
				continue
			}
			switch isDropped := m == nil || receiptOf(t.Name, m, r.Stamp).UUID != r.UUID; {
			case isDropped && r.IsAccepted: // warnIfDropped follows its first row
			case isDropped:
				return errMissing
			case t.Ledger.Stamp() < r.Stamp && r.IsAccepted:
				t.warnOfGoingBack()
			case t.Ledger.Stamp() < r.Stamp:
				return errGoneBack
			}
		}
	}
	if t.sink.hasGoneBack(t.Name, t.Ledger) {
		t.warnOfGoingBack()
	}
	if mode := t.sink.task.Config[keyMode]; t.Ledger.Version > 0 && mode != modeAuto && mode != modeName(t.Ledger.Upsert) {
		return &table.Unusable{Why: "it was written with mode=" + modeName(t.Ledger.Upsert)}
	}
	return nil
}

// isUnwritten reports whether the sink has yet to commit a row to a table.
func (t *target) isUnwritten() bool { return t.Ledger.Snapshot == 0 || len(t.topics) == 0 }

func modeName(upsert bool) string {
	if upsert {
		return modeUpsert
	}
	return modeAppend
}

func (t *target) noteReceipt(p connect.Partition) {
	if t.sink.receipts != nil {
		hasRows := len(t.topics) > 0
		t.sink.receipts[p] = withReceipt(t.sink.receipts[p], receiptOf(t.Name, t.Metadata(), t.Ledger.Stamp()), hasRows)
	}
}

// write buffers the first record, unless the table has it. The others only help to decide the shape of a new table.
func (t *target) write(ctx context.Context, records []connect.Record) error {
	r, at := &records[0], t.last
	if p := r.Place.Partition; at == nil || at.partition != p {
		if at = t.progress[p]; at == nil {
			at = &progress{partition: p, topic: t.sink.topics[p.Topic]}
			t.progress[p] = at
		}
		if t.last = at; t.Ledger.Snapshot != 0 {
			t.checkRoute(at.topic)
		}
	}
	if r.Place.Offset < at.next {
		return nil
	}
	applied, err := t.apply(ctx, at.topic, records)
	if t.count(); err != nil {
		return t.failure(err)
	}
	// Also a record that does nothing must not come again: after later records of another partition, a truncation would.
	if at.next, at.hasMoved = r.Place.Offset+1, true; !applied {
		return nil
	}
	if r.Place.Offset < at.former { // also after a truncation, which other partitions may not repeat
		t.warnOfReset()
	}
	if !at.isHeld {
		if t.checkRoute(at.topic); t.Ledger.Snapshot == 0 || !slices.Contains(t.topics, at.topic.name) {
			t.warnOfLateStart(at.topic)
		}
		t.wasDropped = false // a stored warning takes over
		if t.isUnwritten() && !t.hasLateWarning(at.topic) {
			t.warnIfDropped()
		}
		t.hold(at, r.Place.Offset)
	}
	if !r.Time.IsZero() {
		t.newestMs = max(t.newestMs, r.Time.UnixMilli())
	}
	return nil
}

// hold notes a partition's first record since the last commit.
func (t *target) hold(at *progress, first record.Offset) {
	if t.Ledger.Snapshot == 0 {
		t.copyWarnings()
	}
	at.isHeld, at.first = true, first
	t.Ledger.Emptied = slices.DeleteFunc(t.Ledger.Emptied, func(name string) bool { return name == at.topic.name })
	if !slices.Contains(t.topics, at.topic.name) {
		t.topics = append(t.topics, at.topic.name)
	}
	if wait := t.sink.interval; !t.isWaiting {
		if t.Ledger.Snapshot == 0 {
			wait = min(wait, firstCommitTime)
		}
		t.dueAt, t.isWaiting = t.sink.task.Now().Add(wait), true
	}
}

// count updates the sink's sum of all buffers.
func (t *target) count() {
	t.sink.buffered += t.Buffered() - t.buffered
	t.buffered = t.Buffered()
}

// rest schedules the next look at a table without buffered rows.
func (t *target) rest() {
	t.dueAt, t.isWaiting = t.sink.task.Now().Add(min(max(t.sink.interval, time.Second), time.Minute)), false
}

// tick commits or maintains the table if that is due.
func (t *target) tick(ctx context.Context) error {
	switch {
	case t.lost != nil || !t.mustStore && t.sink.task.Now().Before(t.dueAt):
		return nil
	case t.IsDirty():
		return t.commit(ctx)
	}
	err := t.Refresh(ctx)
	if err == nil {
		err = t.maintain(ctx) // first, since the table may have no room for a commit
	}
	if err == nil {
		err = t.storeWarnings(ctx)
	}
	if lost, ok := errors.AsType[*table.Unusable](err); ok && !isFixed(t.sink.task.Config) {
		t.lost, err = lost, nil
		clear(t.sink.routes)
	}
	return t.failure(err)
}

// storeWarnings does not use commitRows, which would take the table for one that is still written.
func (t *target) storeWarnings(ctx context.Context) error {
	isDue := t.mustStore && t.Ledger.Snapshot != 0
	if t.mustStore = false; !isDue {
		return nil
	}
	t.sink.hold(fileBytes)
	defer t.sink.hold(0)
	return t.Commit(ctx)
}

func (t *target) commit(ctx context.Context) error {
	if err := t.commitRows(ctx); err != nil {
		return t.failure(err)
	}
	return t.failure(t.maintain(ctx))
}

func (t *target) commitRows(ctx context.Context) error {
	for p, at := range t.progress {
		if at.hasMoved {
			t.Ledger.Offsets[offsetKey(p)] = t.offsetOf(at)
		}
	}
	t.Ledger.Routing = t.sink.reach.routing(t.Name)
	t.Properties[iceberg.PropertyTopics] = strings.Join(t.topics, ",")
	if key := t.Ledger.Key; t.Ledger.Upsert {
		ids := make([]string, 0, len(key.Columns))
		for i := 0; i < len(key.Columns) && !key.Repeats; i++ {
			ids = append(ids, strconv.Itoa(key.Columns[i]))
		}
		t.Properties[iceberg.PropertyKey] = strings.Join(ids, ",")
	}
	t.Properties[iceberg.PropertyMode] = modeName(t.Ledger.Upsert)
	t.Properties[iceberg.PropertyNewest] = strconv.FormatInt(t.newestMs, 10)
	t.sink.hold(fileBytes)
	defer t.sink.hold(0)
	if err := t.Commit(ctx); err != nil {
		return err
	}
	for p, at := range t.progress {
		if at.hasMoved {
			at.isHeld, at.hasMoved = false, false
			t.noteReceipt(p)
		}
	}
	t.mustStore = false
	t.endGoingBack()
	t.sink.commits++
	t.sink.noteWritten(t.Name)
	t.count()
	t.rest()
	return nil
}

func (t *target) maintain(ctx context.Context) (err error) {
	if err = t.StoreReview(ctx); err == nil && t.decided && t.sink.task.Config.Bool(keyMaintenance) { // its commits would store a mode
		t.sink.hold(fileBytes)
		err = t.Maintain(ctx)
	}
	t.footprint = t.Footprint()
	t.sink.hold(0)
	t.rest()
	return err
}

// failure names the table in an error, which may be nil, and says how to rebuild an unusable table.
func (t *target) failure(err error) error {
	if err == nil {
		return nil
	}
	if cause, ok := errors.AsType[*table.Unusable](err); ok {
		return connect.Fatal(fmt.Errorf("table %q cannot be continued: %w. %s%s", t.Name, err, t.otherRemedy(cause), t.rebuildAdvice()))
	}
	if errors.Is(err, errWait) {
		return fmt.Errorf("table %q %w", t.Name, err)
	}
	if errors.Is(err, objectstore.ErrNotFound) { // not fatal: a folder may be mounted late
		return fmt.Errorf("table %q lacks a file: %w. Unless the store gets that back, it cannot be continued; a recovery or older disks "+
			"can cause this. %s", t.Name, err, t.rebuildAdvice())
	}
	return fmt.Errorf("table %q: %w", t.Name, err)
}

// warningID returns the ID of the warning about a subject, and whether the user has yet to accept it.
func (s *sink) warningID(subject string) (id string, isShown bool) {
	id = iceberg.WarningID(subject)
	return id, !slices.Contains(s.task.Config.List(keyDismissed), id)
}

// lostID is like warningID. A further rollback has another ID, and so has the same loss after the table was built again.
func (t *target) lostID() (id string, isShown bool) {
	if t.lost == errMissing || t.lost == table.ErrDropped {
		return t.droppedID()
	}
	stamp := t.sink.lastStamp(t.Name)
	if isOwn := t.Ledger.Cluster == t.sink.env.Cluster && t.Ledger.Connector == t.sink.env.Connector; isOwn {
		stamp = max(stamp, t.Ledger.Stamp())
	}
	return t.sink.warningID(fmt.Sprint(t.Name, t.lost.Why, stamp, t.RolledBackTo))
}

// adviceFor returns what follows a stored warning.
func (t *target) adviceFor(warning string) string {
	if !strings.Contains(warning, rebuildWords) {
		return ""
	}
	return ". " + t.rebuildAdvice()
}

func (t *target) warnings() (all []string) {
	if t.lost != nil {
		if id, isShown := t.lostID(); isShown {
			all = append(all, fmt.Sprintf("%v. If no record will need it, add %s to %s", t.failure(t.lost), id, keyDismissed))
		}
		return all
	}
	all = t.droppedWarnings()
	end := "built again"
	if t.Ledger.Upsert {
		end = "truncated or built again"
	}
	for subject, text := range t.Ledger.Warnings {
		if id, isShown := t.sink.warningID(t.Metadata().UUID + subject); isShown && !strings.HasPrefix(subject, subjectSharedGap) {
			all = append(all, fmt.Sprintf("table %q %s. The warning ends when the table is %s; to accept it, add %s to %s%s",
				t.Name, text, end, id, keyDismissed, t.adviceFor(text)))
		}
	}
	all = append(all, t.formerTopicWarnings()...)
	for _, text := range t.LostRefs() {
		all = append(all, fmt.Sprintf("table %q %s", t.Name, text))
	}
	if err := t.Trouble(); err != nil {
		all = append(all, fmt.Sprintf("table %q has all its rows, but its maintenance fails: %v", t.Name, err))
	}
	return all
}
