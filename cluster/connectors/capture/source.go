package capture

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// previewRows is the number of rows of each table that a preview gets.
const previewRows = 100

// errEnough ends a Follow or a Scan that is not needed any more.
var errEnough = errors.New("enough is read")

// source reads a database in a goroutine of its own, since the libraries block for longer than Read may.
type source struct {
	task     connect.Task
	settings *Settings
	db       Database
	queue    *queue
	cancel   context.CancelFunc
	running  sync.WaitGroup
	warnings warnings
	scans    atomic.Pointer[[]*tableScan] // of the latest snapshot
	beat     time.Time                    // of the last heartbeat
	observer observer
	barrier  *capturestate.Barrier
	routing  string // a digest of the settings that decide a record's topic

	recordsDigest string
	reader        capturestate.TopicReader // nil without AttachReader
	comparer      *capturestate.Comparer   // nil: tables are not compared
	calls         chan call                // see betweenTransactions
	durable       atomic.Uint64            // the log position before which the topics have all changes

	topicUsed capturestate.TopicUsed // nil without Attach
	reused    []Name                 // see findUsedTopics

	// The remaining fields belong to that goroutine.
	earlier earlierReads
	tables  progresses
	ids     map[Name]string
	catalog *Catalog         // that the log has not reached yet
	at      connect.Position // of the log, after everything that was queued
	records []connect.Record // reused for each event

	probed, reached probe     // equal unless the log has yet to reach probed
	listedAt        time.Time // of ids
	flushDeadline   time.Time // see flushPatience
	states          []capturestate.SourceTable
	changed         bool                        // states is outdated
	cascades        map[Name]map[Name][]Cascade // by parent and child; nil: outdated
}

// NewSource returns one attempt of a change data capture task.
func NewSource(task connect.Task, settings *Settings, db Database) connect.Source {
	return &source{
		task: task, settings: settings, db: db, queue: newQueue(), cancel: func() {}, barrier: capturestate.NewBarrier(),
		calls:    make(chan call),
		observer: observer{predicted: map[string]string{}, outcomes: map[string]outcome{}},
		routing:  digest(fmt.Sprint(task.Config["topic.prefix"], task.Config.List("transforms"), task.Config.Below("transforms."))),

		recordsDigest: recordsDigest(task.Config),
	}
}

// Open connects. Slow steps, such as waiting for open transactions, run in the background afterwards.
func (s *source) Open(ctx context.Context, from connect.Resume) (err error) {
	s.settings.recorded = s.recorded
	defer func() { err = withRemedy(err, s.task.Connector) }()
	ctx, s.cancel = context.WithCancel(ctx)
	if s.task.Preview {
		from = connect.Resume{}
	}
	var point *Point
	s.at = from.Positions[whereLog]
	if s.at.Where != "" {
		point = &Point{s.at.At[0], s.at.Note}
	} else if len(from.Positions) > 0 {
		return Lost("the offsets have none for %q", whereLog)
	}
	if s.tables, err = s.loadTables(from); err != nil {
		return err
	}
	if err := s.db.Connect(ctx, point); err != nil {
		return err
	}
	s.loadLastRead(from)
	s.compareSettings()
	s.loadRoutes()
	s.adoptTopics()
	if err := s.findUsedTopics(ctx); err != nil {
		return err
	}
	s.db.Durable(s.at.At[0])
	s.durable.Store(s.at.At[0])
	if s.comparer != nil && !s.task.Preview {
		for lane := range capturestate.Lanes {
			s.running.Go(func() { s.compareTables(ctx, lane) })
		}
	}
	s.running.Go(func() {
		defer func() {
			if r := recover(); r != nil { // libraries trust what the server sends
				s.queue.end(fmt.Errorf("what the database has sent cannot be read: %v", r))
			}
		}()
		if err := withRemedy(s.run(ctx), s.task.Connector); err != nil {
			s.queue.end(fmt.Errorf("capture: %w", err)) // never a bare io.EOF, which means that everything was read
		} else {
			s.queue.end(io.EOF)
		}
	})
	return nil
}

// Read returns the queued records.
func (s *source) Read(ctx context.Context) ([]connect.Record, error) {
	records, checkpoint, err := s.queue.take(ctx)
	if checkpoint != nil {
		s.observer.last, s.observer.due = checkpoint, true
	}
	every, now := s.settings.Duration("heartbeat.interval.ms"), s.task.Now()
	if err != nil || every <= 0 || s.task.Preview || now.Sub(s.beat) < every {
		return records, err
	}
	s.beat = now
	prefix := s.settings.Config["topic.prefix"]
	return append(records, connect.Record{
		Topic: s.settings.Config["topic.heartbeat.prefix"] + "." + prefix,
		Key:   data.Value{Schema: heartbeatKey, Tree: data.Object{{Name: "serverName", Value: prefix}}},
		Value: data.Value{Schema: heartbeatValue, Tree: data.Object{{Name: "ts_ms", Value: now.UnixMilli()}}},
	}), nil
}

// The schemas of Debezium's heartbeats.
var (
	heartbeatKey = &data.Schema{Type: data.TypeStruct, Name: "io.debezium.connector.common.ServerNameKey", Version: 1,
		Fields: []data.Field{{Name: "serverName", Schema: &data.Schema{Type: data.TypeString}}}}
	heartbeatValue = &data.Schema{Type: data.TypeStruct, Name: "io.debezium.connector.common.Heartbeat", Version: 1,
		Fields: []data.Field{{Name: "ts_ms", Schema: &data.Schema{Type: data.TypeInt64}}}}
)

// Warnings implements connect.Warner.
func (s *source) Warnings() []string { return append(s.warnings.All(), s.db.Warnings()...) }

// Acked lets the database discard its log.
func (s *source) Acked(_ context.Context, up []connect.Position) error {
	for _, p := range up {
		if p.Where == whereLog {
			s.db.Durable(p.At[0])
			s.durable.Store(p.At[0])
			s.queue.acknowledge(p.At)
		}
	}
	return nil
}

// Figures returns the database's metrics.
func (s *source) Figures() map[string]int64 { return s.db.Figures() }

// Close waits for the goroutines.
func (s *source) Close() error {
	s.cancel()
	s.running.Wait()
	s.db.Close()
	return nil
}

// run ends without an error only in a preview.
func (s *source) run(ctx context.Context) (err error) {
	if err := s.listTables(ctx); err != nil {
		return err
	}
	if s.task.Preview {
		return s.preview(ctx)
	}
	if s.at.Where == "" {
		s.publish()
		start, err := s.db.Start(ctx)
		if err != nil {
			return err
		}
		s.at = connect.Position{Where: whereLog, At: connect.Mark{start.At}, Note: start.Note}
		if err := s.settle(ctx); err != nil {
			return err
		}
		if err := s.beginWithoutSnapshot(ctx); err != nil {
			return err
		}
	}
	incarnation, err := s.dismissAndVerify(ctx)
	if err != nil {
		return err
	}
	if err := s.warnOfUsedTopics(ctx); err != nil {
		return err
	}
	if err := s.saveOpened(ctx); err != nil {
		return err
	}
	if err := s.beginLastRead(ctx, incarnation); err != nil {
		return err
	}
	for {
		if err := s.snapshot(ctx); err != nil {
			return err
		}
		if err := s.follow(ctx, nil); err != nil {
			return err
		}
	}
}

// settle waits until everything that was queued is durable. It increments the last number of the Mark, whose low bits records do
// not use, so that the source offset advances and is acknowledged.
func (s *source) settle(ctx context.Context) error {
	s.at.At[2]++
	if err := s.queue.move(ctx, s.at); err != nil {
		return err
	}
	return s.queue.await(ctx, func() bool { return s.queue.acked.Compare(s.at.At) >= 0 })
}

func (s *source) preview(ctx context.Context) error {
	names := Sorted(s.ids)
	if problems := s.settings.CheckTables(names); len(names) == 0 {
		return problems[0]
	}
	view, err := s.db.View(ctx, names)
	if err != nil {
		return err
	}
	defer view.Close()
	for _, name := range names {
		t, err := view.Table(ctx, name)
		if err != nil {
			return err
		}
		n := 0
		err = view.Scan(ctx, t, nil, func(row Row) error {
			if n++; n > previewRows {
				return errEnough
			}
			e := Event{Op: change.OpRead, After: row, Time: s.task.Now(), Origin: view.Origin(t)}
			return s.queue.put(ctx, e.weight(), t.appendRecords(nil, s.settings, e, e.Time)...)
		})
		if errors.Is(err, errEnough) {
			break // a view is unusable after an interrupted scan
		} else if err != nil {
			return err
		}
	}
	return nil
}
