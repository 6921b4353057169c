package broker

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"weak"

	"github.com/millstream-io/millstream/cluster/internal/remotelog"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

const (
	// guessedBytes is the assumed size of one offset in the log, until a read has measured it.
	guessedBytes = 1 << 10
	// maxGapBytes is the largest gap between two wanted records that one read spans. Up to there, a second read would cost more.
	maxGapBytes = 32 << 10
	// A batch with this many records or bytes, or a compressed one, is cached if a read uses only a part of it.
	manyRecords, manyBytes = 32, 64 << 10
	// cachedBatches is the number of batches in that cache.
	cachedBatches = 64
)

// picker reads records by their offsets. It blocks on the disk.
type picker struct {
	view   *segment.View
	store  state.LogStore
	recent *recentBatches
	most   int // limit on the bytes of records; at least one record is read

	remote *remotelog.Reader
	log    remotelog.Log    // without its View
	status remotelog.Status // of the last read of the object store

	want    []record.Offset // offsets still to be read, ascending
	records []record.Record
	gone    []record.Offset // offsets that are no longer in the log
	bytes   int
	spread  int // average bytes per offset in the log
}

// step implements logJob.step.
func (p *picker) step() remotelog.Status {
	if p.view, p.status = p.log.Latest.Load(), (remotelog.Status{}); p.view == nil {
		return remotelog.Status{Err: replicaStopped()}
	}
	p.status.Err = p.run()
	return p.status
}

// run reads the wanted records until the limit is reached, or the next one is pending. Records read before an error are kept.
func (p *picker) run() error {
	if p.spread == 0 {
		p.records, p.spread = make([]record.Record, 0, min(len(p.want), 4096)), guessedBytes
	}
	for p.wants() && !p.status.Pending {
		from := p.want[0]
		if d := p.recent.find(p.view.Replica, from); d != nil && from >= p.view.Earliest() {
			p.pick(d)
		} else if err := p.read(from); err != nil {
			return fault.New(fault.CodeOf(err), "the record at offset %d cannot be read: %w", p.want[0], err)
		}
	}
	return nil
}

func (p *picker) wants() bool { return len(p.want) > 0 && p.bytes < p.most }

// read makes one read of the log, which resolves at least the offset from unless that is pending.
func (p *picker) read(from record.Offset) error {
	if from >= p.view.HighWatermark {
		return fault.New(fault.LeaderNotAvailable, "the replica is at offset %d: it has just restarted", p.view.HighWatermark).
			WithHint("retry in a moment")
	}
	parts, err := p.readBatches(from)
	if p.status.Pending {
		return err
	}
	if fault.CodeOf(err) == fault.OffsetOutOfRange || err == nil && len(parts) == 0 {
		p.skipTo(max(from+1, p.view.Earliest()))
		return nil
	}
	for _, rest := range parts {
		for len(rest) > 0 && p.wants() && err == nil {
			var b record.Batch
			if b, rest, err = record.Next(rest); err == nil {
				err = p.open(b)
			}
		}
	}
	return err
}

// readBatches is View.Read for both the local and the remote part of the log.
func (p *picker) readBatches(from record.Offset) ([][]byte, error) {
	for from >= p.view.LogStart || from < p.view.Earliest() {
		parts, err := p.view.Read(p.store, from, p.dense())
		newer, stopped := offloaded(p.view, p.log.Latest, from)
		if newer == nil {
			return parts, cmp.Or(stopped, err)
		}
		p.view = newer
	}
	log := p.log
	log.View = p.view
	got := p.remote.Read(log, remotelog.Request{From: from, MaxBytes: p.dense()})
	p.status = got.Status
	for i, b := range got.Batches {
		got.Batches[i] = slices.Clone(b) // or each of many scattered records would retain its whole chunk
	}
	return got.Batches, got.Err
}

// dense estimates how many bytes of the log hold the next run of wanted records that are close together.
func (p *picker) dense() int {
	last := p.want[0]
	for _, o := range p.want[1:] {
		if int64(o-last)*int64(p.spread) > int64(maxGapBytes+p.spread) || int64(o-p.want[0])*int64(p.spread) > MaxAnswerBytes {
			break
		}
		last = o
	}
	if last == p.want[0] {
		return 1 // just the batch of that record
	}
	return int(last-p.want[0]+1) * p.spread
}

// open extracts the wanted records from a batch. A batch without any is not decoded.
func (p *picker) open(b record.Batch) error {
	p.spread = max(1, len(b)/int(b.LastOffsetDelta()+1))
	p.skipTo(b.BaseOffset())
	if len(p.want) == 0 || p.want[0] > b.LastOffset() {
		return nil
	}
	var r record.Reader
	if err := r.Open(b, 0); err != nil {
		return err
	}
	large := b.Count() > 1 && (b.Count() >= manyRecords || len(b) >= manyBytes || b.Codec() != record.CodecNone)
	if n, _ := slices.BinarySearch(p.want, b.LastOffset()+1); large && n < int(b.Count()) {
		return p.remember(b, &r)
	}
	for rec := (record.Record{}); p.wants() && p.want[0] <= b.LastOffset(); {
		if !r.Next(&rec) {
			if r.Err() == nil {
				p.skipTo(b.LastOffset() + 1)
			}
			return r.Err()
		}
		p.skipTo(rec.Offset)
		if len(p.want) > 0 && p.want[0] == rec.Offset {
			p.take(&rec)
		}
	}
	return nil
}

// remember decodes a whole batch and caches it for later reads.
func (p *picker) remember(b record.Batch, r *record.Reader) error {
	d := &decoded{last: b.LastOffset(), records: make([]record.Record, 0, b.Count())}
	for rec := (record.Record{}); r.Next(&rec); {
		d.records = append(d.records, rec)
	}
	if err := r.Err(); err != nil {
		return fmt.Errorf("decode its batch: %w", err)
	}
	p.recent.add(p.view.Replica, b.BaseOffset(), d)
	p.pick(d)
	return nil
}

// pick extracts the wanted records from a decoded batch.
func (p *picker) pick(d *decoded) {
	for p.wants() && p.want[0] <= d.last {
		i, ok := slices.BinarySearchFunc(d.records, p.want[0], byOffset)
		if ok {
			p.take(&d.records[i])
		} else {
			p.skipTo(p.want[0] + 1)
		}
	}
}

func byOffset(r record.Record, o record.Offset) int { return cmp.Compare(r.Offset, o) }

func (p *picker) take(r *record.Record) {
	p.records, p.want = append(p.records, *r), p.want[1:]
	p.bytes += record.RecordSize(r)
}

// skipTo notes that the log has none of the wanted records before an offset.
func (p *picker) skipTo(o record.Offset) {
	for len(p.want) > 0 && p.want[0] < o {
		p.gone, p.want = append(p.gone, p.want[0]), p.want[1:]
	}
}

// decoded is the records of one batch. It is immutable.
type decoded struct {
	last    record.Offset
	records []record.Record
}

// recentBatches caches large batches that a read used only in part. Otherwise workers that take one record at a time would read
// and decompress each batch a thousand times. The references are weak, so the memory is freed by the next garbage collection.
type recentBatches struct {
	mu    sync.Mutex
	next  int
	slots [cachedBatches]struct {
		replica     record.ReplicaID
		first, last record.Offset
		batch       weak.Pointer[decoded]
	}
}

func (c *recentBatches) find(replica record.ReplicaID, o record.Offset) *decoded {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.slots {
		if s := &c.slots[i]; s.replica == replica && s.first <= o && o <= s.last {
			if d := s.batch.Value(); d != nil {
				return d
			}
		}
	}
	return nil
}

func (c *recentBatches) add(replica record.ReplicaID, first record.Offset, d *decoded) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := &c.slots[c.next]
	s.replica, s.first, s.last, s.batch = replica, first, d.last, weak.Make(d)
	c.next = (c.next + 1) % len(c.slots)
}
