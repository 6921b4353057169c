package scan

import (
	"context"
	"math"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// streamScan is one scan of a stream.
type streamScan struct {
	*Scanner
	request       batch.Request
	emit          func(row.Row) error
	lowMs, highMs int64 // of the timestamps that it selects

	decoder *source.Decoder
	values  row.Row
	keys    source.KeySurvey
	visited int // the records that it has decoded without helpers
}

// stream reads one partition after the other.
func (s *Scanner) stream(ctx context.Context, r batch.Request, emit func(row.Row) error) (err error) {
	x := &streamScan{Scanner: s, request: r, emit: emit, lowMs: math.MinInt64, highMs: math.MaxInt64}
	if x.decoder, err = x.newDecoder(s.Owner.Warn); err != nil {
		return err
	}
	cursors := s.cursors(r.Source.Topic, fetchBytes)
	defer closeAll(cursors)
	if r.Source.Timestamp == "" { // otherwise ROWTIME is not the record's timestamp
		x.lowMs, x.highMs = r.Range(len(r.Source.Columns))
	}
	if x.lowMs > 0 {
		if err := s.seek(ctx, r.Source.Topic, cursors, x.lowMs); err != nil {
			return err
		}
	}
	x.values = make(row.Row, x.decoder.Width)
	defer s.warnOfKeys(&x.keys, r)
	for i := 0; i < len(cursors) && err == nil; i++ {
		err = x.read(ctx, cursors[i])
	}
	return err
}

func (x *streamScan) newDecoder(warn func(string)) (*source.Decoder, error) {
	r := &x.request
	d, err := source.NewDecoder(r.Source, x.Formats, r.Source.Slots(r.Fields), len(r.Fields))
	if err == nil {
		d.WarnOfOldKeys(warn)
	}
	return d, err
}

func (x *streamScan) read(ctx context.Context, c *cursor) (err error) {
	for c.borrows = true; err == nil; {
		switch {
		case !c.next(ctx):
			return c.err
		case !x.selects(&c.Record):
		case c.parallel != nil:
			err = c.parallel.visitRun(ctx)
		default:
			if x.visited++; x.visited%runRecords == 0 { // a short scan is not worth it
				c.parallel = x.newParallel(c)
			}
			err = x.visit(ctx, c)
		}
	}
	return err
}

func (x *streamScan) selects(r *record.Record) bool {
	return r.Value != nil && r.TimestampMs >= x.lowMs && r.TimestampMs <= x.highMs
}

// visit decodes and emits the cursor's record.
func (x *streamScan) visit(ctx context.Context, c *cursor) error {
	switch deleted, err := x.decode(ctx, x.decoder, c.number, &c.Record, x.values); {
	case err != nil:
		return c.skip(err)
	case deleted:
		return nil
	}
	return x.give(c.Key, x.values)
}

func (x *streamScan) give(key []byte, values row.Row) error {
	x.keys.Add(&x.request.Source, key)
	return x.emit(values[:len(x.request.Fields)])
}
