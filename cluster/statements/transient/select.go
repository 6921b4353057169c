package transient

import (
	"errors"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/task"
)

// The messages of queries that have read all their input.
const (
	endOfTable  = "Query completed"
	endOfStream = "End of the stream as it was when the query began; with EMIT CHANGES it would go on"
)

// headerDelay is how long the header waits for the first row. Before the header a gateway can still reject the whole query, and after
// it a gateway sends keep-alives.
const headerDelay = time.Second

// tableShare divides a session's memory to give what the replay of one table may hold.
const tableShare = 4

func (s *session) selectRows() (message string, err error) {
	var names, topics []string
	s.header.Columns, s.header.Retracts, message = s.Columns, s.Retracts, endOfTable
	for _, source := range s.Sources {
		if names, topics = append(names, source.Name), append(topics, source.Topic); !source.Table {
			message = endOfStream
		}
	}
	s.of.reads(s.entry, names)
	if s.Push != nil {
		return message, s.push()
	}
	if err := s.watch.begin(topics, false); err != nil {
		return "", err
	}
	return message, s.evaluate()
}

func (s *session) push() error {
	o := s.Options
	o.App, o.Latest, o.Unread = "sql-"+s.entry.ID, !s.Earliest, s.tally.unread
	keyed, wantsKeys := s.out.(KeyedRows)
	o.Emit = func(key string, r row.Row, deleted bool) error {
		if wantsKeys && s.Retracts {
			keyed.Key(key)
		}
		return s.give(r, deleted)
	}
	t, err := s.Push(s.Scope, s.Parameters, o)
	if err != nil {
		return err
	}
	return s.follow(t)
}

// evaluate runs a SELECT that ends.
func (s *session) evaluate() error {
	if s.left == 0 {
		return errLimit
	}
	limits := s.of.limits
	in := &inputs{session: s, headerBy: time.Now().Add(headerDelay), pace: s.of.Turns.Pacer(s.entry.client, s.ctx.Done())}
	in.topics = scan.Scanner{
		Port: s.Port, Who: s.Who, Topics: s.watch.topics, Formats: s.Formats, Owner: in, TableBytes: limits.SessionBytes / tableShare,
		Memory: s.buffers, Indexes: s.Indexes, Inputs: s.Sources, SnapshotCommand: s.SnapshotCommand, SettledMs: s.SettledMs,
		Helpers: s.of.helpers, Pins: s.Pins, Cut: s.Cut, Withheld: s.Withheld,
	}
	defer in.topics.Close()
	if err := in.align(); err != nil {
		return err
	}
	given := 0
	env := batch.Env{Scanner: in, Parameters: s.Parameters, MemoryBytes: limits.SessionBytes, Hold: s.holdState, Scope: s.Scope}
	env.Pace = in.pace
	warned := slices.Clone(s.Inexact)
	env.Scope.Inexact = func(warning string, certain bool) {
		if certain && !slices.Contains(warned, warning) {
			warned = append(warned, warning)
			s.tally.warn(warning)
		}
	}
	env.Skipped = func() { s.tally.Skipped(task.ID{}, nil, "null key") }
	err := batch.Run(s.ctx, s.Plan, env, func(r row.Row) error {
		if given++; in.listsStore && given > limits.ScanRows {
			return s.end(limits.tooManyRows())
		}
		if err := s.begin(); err != nil {
			return err
		}
		return s.give(r, false)
	})
	if full, ok := errors.AsType[*batch.MemoryError](err); ok {
		return limits.tooLarge(full.Operator)
	}
	return err
}

// inputs is the batch.Scanner of a session.
type inputs struct {
	*session
	topics     scan.Scanner
	headerBy   time.Time
	pace       func() // waits for a turn at the CPU
	listsStore bool   // the result is the rows of a whole state store, which Limits.ScanRows bounds
}

// align makes several inputs end at nearly the same moment. A view that is read from its own store needs no index.
func (in *inputs) align() error {
	if in.Pins != nil {
		for _, source := range in.Sources {
			if err := in.pinWhole(source); err != nil {
				return err
			}
		}
		return in.topics.PinInputs(in.ctx)
	}
	if len(in.Sources) < 2 {
		return nil
	}
	for _, source := range in.Sources {
		if err := in.topics.Locate(in.ctx, source.Topic); err != nil {
			return err
		}
	}
	for _, source := range in.Sources {
		if err := in.pinWhole(source); err != nil {
			return err
		}
		if source.Table && !slices.Contains(in.Materialized, source.Name) {
			if err := in.topics.Pin(in.ctx, source); err != nil {
				return err
			}
		}
	}
	return nil
}

// pinWhole keeps the query from seeing a part of a statement, or missing one without a warning. None writes to a materialized view.
func (in *inputs) pinWhole(source sql.Source) error {
	if slices.Contains(in.Materialized, source.Name) {
		return nil
	}
	if err := in.topics.AwaitWithheld(in.ctx, source.Topic); err != nil {
		return err
	}
	_, err := in.topics.PinWhole(in.ctx, source.Topic)
	in.topics.WarnOfWithheld(source.Topic)
	return err
}

// Check implements scan.Owner.
func (in *inputs) Check() error {
	in.pace()
	if !in.begun && time.Now().After(in.headerBy) {
		if err := in.begin(); err != nil {
			return err
		}
	}
	return in.look()
}

// HasNullKeys implements scan.Owner.
func (in *inputs) HasNullKeys(table sql.Source) bool {
	return slices.Contains(in.Materialized, table.Name)
}

// Unreadable implements scan.Owner.
func (in *inputs) Unreadable(topic string, p record.Partition, at record.Offset, count int64, err error) {
	in.tally.unreadMany(count, topology.RecordError{Topic: topic, Partition: p, Offset: at, Err: err})
}

// Missed implements scan.Owner.
func (in *inputs) Missed(topic string, p record.Partition, from, to record.Offset) {
	in.tally.Reset(task.ID{Partition: p}, topic, from, to)
}

// Warn implements scan.Owner.
func (in *inputs) Warn(text string) {
	if !slices.Contains(in.Inexact, text) {
		in.tally.warn(text)
	}
}
