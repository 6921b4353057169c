package scan

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// retryTimeout is how long a partition may have no leader, or the schema registry be unavailable.
const retryTimeout = 30 * time.Second

var retryBackoff = backoff.Policy{Min: 5 * time.Millisecond, Max: 200 * time.Millisecond}

// Scanner is the batch.Scanner of one query. It needs Close, and is not safe for concurrent use.
type Scanner struct {
	Port       Port
	Who        broker.Who
	Topics     map[string]broker.Topic // that the query reads
	Formats    format.Formats
	Owner      Owner
	TableBytes int64              // what the replay of one table may hold
	Memory     *querymemory.Lease // for fetched records
	Indexes    *Indexes           // nil: tables are replayed
	Inputs     []source.Source    // of the query, as they are declared
	Helpers    Helpers            // nil: a scan uses one core
	Pins       *Pins              // nil: the query is not repeated; otherwise see PinInputs
	Cut        Cut                // for PinWhole; nil: any ends will do
	Withheld   Withheld           // for AwaitWithheld; nil: nothing is

	// SnapshotCommand returns the command that replaces the rows of a captured table, or "". It may be nil.
	SnapshotCommand func(topic string) string
	// SettledMs has, by topic, a time up to which all snapshots with a truncation were complete before the query began.
	SettledMs map[string]int64

	extents  map[string][]extent         // by topic and partition
	reported map[partition]record.Offset // unreadable records before it have been reported
	timeout  time.Duration               // 0: retryTimeout
	charged  int64                       // the bytes of all cursors

	firstPasses map[string]firstPass   // by topic
	located     map[string]bounds      // by topic, as Locate has found them
	withheld    map[string]withholding // by topic
	cuts        map[string]bool        // by topic, the results of PinWhole
	snapshots   map[string]*snapshot   // by table; nil for one that is replayed
	remembered  map[recordID]bool      // unreadable records of tables that have been reported
	lacking     *int64                 // unless it is nil, a cursor does not wait for memory, but notes here how much it needs
	uncommitted bool                   // only for a Tail
}

// Port is the part of broker.Port that a Scanner uses.
type Port interface {
	Fetch(f broker.Fetch, done func(broker.Fetched)) (cancel func())
	ListOffsets(who broker.Who, q []broker.OffsetQuery, deadline time.Time, done func([]broker.OffsetAnswer))
}

// Owner is the query of a Scanner.
type Owner interface {
	// Check is called between batches of records. Its error ends the scan.
	Check() error
	// HasNullKeys reports whether the key columns of a table may be NULL, as those of a materialized view.
	HasNullKeys(table source.Source) bool
	// Unreadable reports records that are skipped, with the offset and the error of the first.
	Unreadable(topic string, p record.Partition, at record.Offset, count int64, err error)
	// Missed reports the offsets [from, to), which were deleted during the query.
	Missed(topic string, p record.Partition, from, to record.Offset)
	// Warn reports why rows may be missing. The same text may be repeated.
	Warn(text string)
}

type partition struct {
	topic  string
	number record.Partition
}

// extent is the offsets [start, end) of a partition.
type extent struct{ start, end record.Offset }

// bounds are where the partitions of a topic start and end.
type bounds struct {
	starts, ends   []broker.OffsetAnswer
	highWatermarks []broker.OffsetAnswer // only for AwaitWithheld
}

// Scan implements batch.Scanner.
func (s *Scanner) Scan(ctx context.Context, r batch.Request, emit func(row.Row) error) error {
	if err := s.Locate(ctx, r.Source.Topic); err != nil {
		return err
	}
	switch {
	case !r.Source.Table:
		return s.stream(ctx, r, emit)
	case r.History:
		return s.history(ctx, r, emit)
	}
	return s.current(ctx, r, emit)
}

// Locate fixes where the scans of a topic end, unless that is done. Those of a table may end later: see Pin and readTable.
func (s *Scanner) Locate(ctx context.Context, topic string) error {
	if s.extents[topic] != nil {
		return nil
	}
	find := s.bounds
	if s.hasActorStates(topic) {
		find = s.boundsAfterCommits
	}
	b, err := find(ctx, topic)
	if err != nil {
		return err
	}
	s.makeMaps()
	extents := make([]extent, len(b.ends))
	for p := range extents {
		extents[p] = extent{b.starts[p].Offset, b.ends[p].Offset}
	}
	s.extents[topic], s.located[topic] = extents, b
	return nil
}

func (s *Scanner) makeMaps() {
	if s.extents == nil {
		s.extents, s.reported = map[string][]extent{}, map[partition]record.Offset{}
		s.firstPasses, s.located, s.snapshots = map[string]firstPass{}, map[string]bounds{}, map[string]*snapshot{}
		s.cuts, s.withheld = map[string]bool{}, map[string]withholding{}
	}
}

func (s *Scanner) bounds(ctx context.Context, topic string) (bounds, error) {
	ask := s.offsetQueries(topic, broker.TimestampEarliest, broker.TimestampLatest)
	n := len(ask) / 2
	if s.Withheld != nil { // in the same request, which keeps the look-up of a key at one round trip
		for _, q := range ask[n:] {
			q.ReadCommitted = false
			ask = append(ask, q)
		}
	}
	all, err := s.listOffsets(ctx, ask)
	if err != nil {
		return bounds{}, err
	}
	return bounds{all[:n:n], all[n : 2*n : 2*n], all[2*n:]}, nil
}

// offsets lists the offsets of all partitions for each time in turn, with one request.
func (s *Scanner) offsets(ctx context.Context, topic string, atMs ...int64) ([]broker.OffsetAnswer, error) {
	return s.listOffsets(ctx, s.offsetQueries(topic, atMs...))
}

func (s *Scanner) offsetQueries(topic string, atMs ...int64) []broker.OffsetQuery {
	n := len(s.Topics[topic].Partitions)
	ask := make([]broker.OffsetQuery, n*len(atMs))
	for i := range ask {
		ask[i] = broker.OffsetQuery{
			Topic: topic, Partition: record.Partition(i % n), Epoch: record.NoEpoch, TimestampMs: atMs[i/n], ReadCommitted: !s.uncommitted,
		}
	}
	return ask
}

func (s *Scanner) listOffsets(ctx context.Context, ask []broker.OffsetQuery) (all []broker.OffsetAnswer, err error) {
	err = s.retry(ctx, func() (err error) {
		all, err = broker.Await(ctx, func(done func([]broker.OffsetAnswer)) {
			s.Port.ListOffsets(s.Who, ask, time.Now().Add(cmp.Or(s.timeout, retryTimeout)), done)
		})
		for _, a := range all {
			err = cmp.Or(err, a.Err)
		}
		return err
	})
	return all, err
}

// retry repeats a request while its error may pass.
func (s *Scanner) retry(ctx context.Context, request func() error) error {
	by := time.Now().Add(cmp.Or(s.timeout, retryTimeout))
	return backoff.Retry(ctx, retryBackoff, func() (again bool, err error) {
		if err := s.Owner.Check(); err != nil {
			return false, err
		}
		err = request()
		code := fault.CodeOf(err)
		return (code.Retryable() && code != fault.CorruptRecord || errors.Is(err, serde.ErrUnavailable)) && time.Now().Before(by), err
	})
}

// seek moves each cursor to its first record at or after a time. If that record may have been deleted during the query, the cursor
// stays, so that its fetch reports the loss.
func (s *Scanner) seek(ctx context.Context, topic string, cursors []*cursor, atMs int64) error {
	pinned := s.pinned(topic)
	if pinned != nil && pinned.compacted { // a seek would pass new gaps unseen
		return nil
	}
	firsts, err := s.offsets(ctx, topic, atMs)
	if err != nil {
		return err
	}
	starts, err := s.offsets(ctx, topic, broker.TimestampEarliest)
	if err != nil {
		return err
	}
	for p, c := range cursors {
		first := firsts[p].Offset
		if first < 0 {
			first = c.end
		}
		if first > starts[p].Offset && (pinned == nil || starts[p].Offset <= c.from) {
			c.from = first
		}
	}
	return nil
}

// decode reads a record into dst for the query's result.
func (s *Scanner) decode(ctx context.Context, d *source.Decoder, p record.Partition, r *record.Record, dst row.Row) (gone bool, err error) {
	gone, dayFirst, err := s.decodeNoting(ctx, d, p, r, dst)
	if dayFirst {
		s.Owner.Warn(pgtext.DayFirstWarning)
	}
	return gone, err
}

// decodeNoting is decode without the warning of a date that begins with the day, which the query may not ask for.
func (s *Scanner) decodeNoting(ctx context.Context, d *source.Decoder, p record.Partition, r *record.Record, dst row.Row,
) (gone, dayFirst bool, err error) {
	if gone, dayFirst, err = decodeOnce(d, p, r, dst); err != nil && errors.Is(err, serde.ErrUnavailable) {
		err = s.retry(ctx, func() (err error) {
			gone, dayFirst, err = decodeOnce(d, p, r, dst)
			return err
		})
	}
	if why := d.Approximated(r.Headers); why != "" && err == nil {
		s.Owner.Warn(why)
	}
	return gone, dayFirst, err
}

func decodeOnce(d *source.Decoder, p record.Partition, r *record.Record, dst row.Row) (gone, dayFirst bool, err error) {
	clear(dst)
	at := source.Position{Partition: int32(p), Offset: int64(r.Offset), TimeMs: r.TimestampMs, Headers: r.Headers}
	return d.DecodeNoting(r.Key, r.Value, at, dst)
}

// fatal returns an error if the query must end rather than skip an unreadable record.
func (s *Scanner) fatal(p partition, at record.Offset, cause error) error {
	if errors.Is(cause, serde.ErrUnavailable) || errors.Is(cause, serde.ErrUnusable) {
		return fmt.Errorf("read %s/%d at offset %d: %w", p.topic, p.number, at, cause)
	}
	return s.Owner.Check()
}

// skip reports the current record as unreadable. It returns an error if the query must end instead.
func (c *cursor) skip(cause error) error {
	if err := c.of.fatal(c.partition, c.Offset, cause); err != nil {
		return err
	}
	if c.Offset >= c.reportFrom {
		c.of.reported[c.partition] = max(c.of.reported[c.partition], c.Offset+1)
		c.of.Owner.Unreadable(c.topic, c.number, c.Offset, 1, cause)
	}
	return nil
}
