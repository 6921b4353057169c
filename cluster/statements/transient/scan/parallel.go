package scan

// A long scan of a stream decodes on several cores. It collects a run of the records that its cursor has in memory anyway, and cuts that
// into pieces. Helpers decode pieces ahead, while the query's goroutine emits them in order, and decodes too when it would have to wait.
//
// Decoding ahead has no effects. It stops at the first record of a piece that is large, fails or causes a warning, and the query's
// goroutine handles the rest as if there were no helpers. So rows, errors and warnings do not depend on the number of cores.

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

const (
	maxHelpers = 3 // of one scan; more would only wait for the query's operators
	runRecords = 2048
	runHeaders = 4096
	runPieces  = 32
	// pieceBytes bounds the rows of a piece. Up to half of it is for their values, and the rest for texts.
	pieceBytes = 48 << 10
	// parallelBytes is what a scan with helpers charges beside its cursor, if that is at most 1/parallelShare of its client's memory.
	parallelBytes = runPieces*pieceBytes + runRecords*parkedRecordBytes + runHeaders*parkedHeaderBytes
	parallelShare = 16
)

// Helpers is a semaphore for the goroutines that help the scans of a node. No scan waits for it.
type Helpers chan struct{}

// take returns how many helpers it has taken.
func (h Helpers) take(most int) (taken int) {
	for ; taken < most; taken++ {
		select {
		case h <- struct{}{}:
		default:
			return taken
		}
	}
	return taken
}

// parallel decodes the records of a cursor with helpers. It lasts until the cursor is closed.
type parallel struct {
	scan         *streamScan
	cursor       *cursor
	helpers      int
	pieceRecords int
	decoder      *source.Decoder
	warned       atomic.Bool // by the decoder

	records []record.Record
	values  row.Row
	claimed atomic.Int32        // pieces
	decoded [runPieces]chan int // gets the number of a piece's leading records that have their rows
}

// newParallel returns nil unless helpers and memory are free.
func (x *streamScan) newParallel(c *cursor) *parallel {
	rowBytes := int(batch.Size(make(row.Row, x.decoder.Width)))
	p := &parallel{scan: x, cursor: c, pieceRecords: min(runRecords/runPieces, pieceBytes/2/rowBytes)}
	if p.pieceRecords == 0 || parallelBytes > x.Memory.ClientLimit()/parallelShare || !x.Memory.Try(parallelBytes) {
		return nil
	}
	var err error
	if p.helpers = x.Helpers.take(maxHelpers); p.helpers > 0 {
		p.decoder, err = x.newDecoder(func(string) { p.warned.Store(true) })
	}
	if p.helpers == 0 || err != nil {
		p.release()
		return nil
	}
	p.records = make([]record.Record, 0, runPieces*p.pieceRecords)
	p.values = make(row.Row, cap(p.records)*p.decoder.Width)
	for i := range p.decoded {
		p.decoded[i] = make(chan int, 1)
	}
	return p
}

func (p *parallel) release() {
	for range p.helpers {
		<-p.scan.Helpers
	}
	p.scan.Memory.Give(parallelBytes)
}

// visitRun is streamScan.visit for the cursor's record and some that follow. After an error it must not be called again.
func (p *parallel) visitRun(ctx context.Context) (err error) {
	p.collect(ctx)
	pieces := (len(p.records) + p.pieceRecords - 1) / p.pieceRecords
	var running sync.WaitGroup
	p.claimed.Store(0)
	defer func() {
		p.claimed.Store(runPieces)
		running.Wait()
		clear(p.values[:len(p.records)*p.decoder.Width])
		clear(p.records)
	}()
	for range min(p.helpers, pieces/3) { // waking one takes about as long as a piece
		running.Go(func() {
			for more := true; more; {
				more = p.decodeNext()
			}
		})
	}
	for piece := 0; piece < pieces && err == nil; piece++ {
		err = p.visitPiece(ctx, piece)
	}
	return err
}

func (p *parallel) collect(ctx context.Context) {
	c := p.cursor
	p.records = append(p.records[:0], c.Record)
	for headers := len(c.Headers); len(p.records) < cap(p.records) && headers < runHeaders && c.nextInMemory(ctx); headers += len(c.Headers) {
		if p.scan.selects(&c.Record) {
			p.records = append(p.records, c.Record)
		}
	}
}

func (p *parallel) recordsOf(piece int) (from, to int) {
	return piece * p.pieceRecords, min((piece+1)*p.pieceRecords, len(p.records))
}

func (p *parallel) row(i int) row.Row {
	width := p.decoder.Width
	return p.values[i*width:][:width:width]
}

func (p *parallel) visitPiece(ctx context.Context, piece int) (err error) {
	for more := true; more && len(p.decoded[piece]) == 0; {
		more = p.decodeNext()
	}
	from, to := p.recordsOf(piece)
	for i, ready := from, from+<-p.decoded[piece]; i < to && err == nil; i++ {
		if i < ready {
			err = p.scan.give(p.records[i].Key, p.row(i))
		} else {
			p.cursor.Record = p.records[i]
			err = p.scan.visit(ctx, p.cursor)
		}
	}
	return err
}

// decodeNext decodes the first piece that nobody has claimed, and reports whether there was one.
func (p *parallel) decodeNext() bool {
	piece := int(p.claimed.Add(1) - 1)
	from, to := p.recordsOf(piece)
	if from < to {
		p.decoded[piece] <- p.decode(from, to)
	}
	return from < to
}

func (p *parallel) decode(from, to int) (done int) {
	defer func() { _ = recover() }() // the query's goroutine meets the panic again, where it ends only the query
	for room := int64(pieceBytes); from+done < to; done++ {
		r, values := &p.records[from+done], p.row(from+done)
		if len(r.Key)+len(r.Value) > pieceBytes {
			break
		}
		deleted, dayFirst, err := decodeOnce(p.decoder, p.cursor.number, r, values)
		room -= batch.Size(values)
		if err != nil || deleted || dayFirst || room < 0 || p.warned.Load() || p.decoder.Approximated(r.Headers) != "" {
			clear(values)
			break
		}
	}
	return done
}
