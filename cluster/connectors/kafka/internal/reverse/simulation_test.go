package reverse

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology/connect"
)

const simulatedCut = 7

// oldLog is a partition of a broker with one idempotent producer, as KIP-98 describes it.
type oldLog struct {
	batches []record.Batch
	end     record.Offset
	ours    []record.Batch
	lax     bool // it ignores sequences
}

func (o *oldLog) append(b record.Batch) outcome {
	if b.ProducerID() != record.NoProducer && len(o.ours) > 0 && !o.lax {
		for _, known := range o.ours[max(0, len(o.ours)-5):] {
			if known.BaseSequence() == b.BaseSequence() && known.LastSequence() == b.LastSequence() {
				return outcome{base: known.BaseOffset()}
			}
		}
		if b.BaseSequence() != o.ours[len(o.ours)-1].LastSequence().Plus(1) {
			return outcome{err: kerr.OutOfOrderSequenceNumber}
		}
	}
	b = slices.Clone(b)
	b.SetBaseOffset(o.end)
	if o.batches, o.end = append(o.batches, b), b.LastOffset()+1; b.ProducerID() != record.NoProducer {
		o.ours = append(o.ours, b)
	}
	return outcome{base: b.BaseOffset()}
}

// simulation runs the core of one partition. The value of a record is its offset here.
type simulation struct {
	t      *testing.T
	rand   *rand.Rand
	logs   *sitetest.Logs
	topic  mirror.Topic
	old    oldLog
	stored connect.Position
	task   *partition
	late   [][]write // of requests that timed out, and of deposed tasks
	faults bool

	key           []byte // of new records
	forgetsEpochs bool
}

func newSimulation(t *testing.T, seed uint64) *simulation {
	s := &simulation{t: t, rand: rand.New(rand.NewPCG(seed, 0)), logs: sitetest.NewLogs(t), faults: true}
	sitetest.Must(t, s.logs.Create(t.Context(), []mirror.NewTopic{{Name: "t", Partitions: 1}})[0])
	s.logs.Skip("t", 0, simulatedCut)
	s.topic, _ = s.logs.Topic("t")
	s.topic.Promotion, s.old.end = &mirror.Promotion{Cut: []record.Offset{simulatedCut}}, simulatedCut
	s.restart()
	return s
}

func (s *simulation) restart() {
	s.task = newPartition(s.topic, 0, s.stored, time.Time{})
	sitetest.Must(s.t, s.task.damage)
	s.task.limit = 100 + s.rand.IntN(200)
}

func (s *simulation) fault(percent int) bool { return s.faults && s.rand.IntN(100) < percent }

func (s *simulation) produce() {
	_, end := s.logs.Range("t", 0)
	records := make([]record.Record, 1+s.rand.IntN(4))
	for i := range records {
		records[i].Key, records[i].Value = s.key, strconv.AppendInt(nil, int64(end)+int64(i), 10)
	}
	s.logs.Append("t", 0, records...)
}

func (s *simulation) compact() {
	for _, r := range s.logs.Records("t", 0) {
		if s.rand.IntN(2) == 0 {
			s.logs.Remove("t", 0, r.Offset)
		}
	}
	for i := range s.late { // compaction takes longer than planLife
		s.late[i] = s.late[i][:1]
	}
}

func (s *simulation) deliverLate() {
	if len(s.late) == 0 {
		return
	}
	i := s.rand.IntN(len(s.late))
	if w := s.late[i]; s.old.append(w[0].batch) == (outcome{base: w[0].base()}) && len(w) > 1 {
		s.late[i] = w[1:]
	} else {
		s.late = slices.Delete(s.late, i, i+1)
	}
}

// round is part.round, with a crash or a lost message at any step.
func (s *simulation) round() {
	p := s.task
	if !p.attached && p.Stop == "" && s.old.end > p.last().There && !p.resume(s.old.end, s.old.batches[len(s.old.batches)-1]) {
		p.stop(foreignWrite)
	}
	if p.attached = p.Stop == ""; !p.attached {
		return
	}
	if p.Producer == nil {
		p.Producer = &producer{ID: 1, Base: p.last().There}
	}
	if s.forgetsEpochs {
		p.Epoch = 0
	}
	read := s.logs.Read(s.t.Context(), []mirror.Read{p.readNext(s.rand.IntN(600))}, 1<<20, 0)[0]
	writes := p.prepare(read, time.Time{}, time.Time{}, nil)
	if s.fault(5) {
		s.restart()
		return
	}
	p.stored = p.position()
	for s.stored = p.stored; len(writes) > 0; {
		o := outcome{err: errors.New("timeout")}
		switch {
		case s.fault(15):
			s.late = append(s.late, writes)
			s.restart()
			return
		case s.fault(15):
			s.late = append(s.late, writes[:1])
		case s.fault(15):
			s.old.append(writes[0].batch)
		case s.fault(5):
			o.err = kerr.MessageTooLarge
		default:
			o = s.old.append(writes[0].batch)
		}
		if writes = p.take(time.Time{}, writes, o); s.fault(20) {
			s.deliverLate()
		}
	}
}

func (s *simulation) run(compacts bool) {
	for range 150 {
		switch n := s.rand.IntN(20); {
		case n < 5:
			s.produce()
		case n < 8:
			s.logs.Skip("t", 0, 1+s.rand.IntN(3))
		case n < 10 && compacts:
			s.compact()
		case n < 12:
			s.deliverLate()
		case n < 13: // an election that loses nothing
			s.logs.LoseEnd("t", 0, math.MaxInt32)
		default:
			s.round()
		}
	}
	s.drain()
}

func (s *simulation) drain() {
	s.faults = false
	s.round()
	for _, end := s.logs.Range("t", 0); s.task.Stop == "" && (s.task.Next < end || len(s.late) > 0 || !s.task.attached); {
		s.deliverLate()
		s.task.attached = false
		s.round()
	}
}

// copied returns the offsets here of the records that the old log has after the cut.
func (s *simulation) copied() (offsets []record.Offset) {
	records, err := sitetest.Decode(s.old.batches)
	sitetest.Must(s.t, err)
	for _, r := range records {
		offset, _ := strconv.ParseInt(string(r.Value), 10, 64)
		offsets = append(offsets, record.Offset(offset))
	}
	return offsets
}

func (s *simulation) check() error {
	copied := s.copied()
	for i := 1; i < len(copied); i++ {
		if copied[i] <= copied[i-1] {
			return fmt.Errorf("offset %d follows %d in the old log", copied[i], copied[i-1])
		}
	}
	for _, r := range s.logs.Records("t", 0) {
		if !slices.Contains(copied, r.Offset) {
			return fmt.Errorf("offset %d is not in the old log; stopped: %q", r.Offset, s.task.Stop)
		}
	}
	if s.task.Stop != "" {
		return fmt.Errorf("stopped: %s", s.task.Stop)
	}
	return nil
}

func (s *simulation) checkTranslations() error {
	copied, t := s.copied(), translator{s.logs, map[mirror.Partition][]mark{}}
	for _, i := range s.rand.Perm(int(s.task.Next) + 1) {
		offset := record.Offset(i)
		before, _ := slices.BinarySearch(copied, offset)
		want := min(offset, simulatedCut) + record.Offset(before)
		got, err := t.translate(s.t.Context(), s.task, offset)
		if err != nil || got.low > want || got.high < want || !s.topic.Compacted && got != (bounds{want, want}) {
			return fmt.Errorf("offset %d is translated to %v (%v), want %d", offset, got, err, want)
		}
	}
	return nil
}

// Goal: every record reaches the old log once and in order, and offsets are translated exactly, or too low after compaction.
// Method: seeded runs with crashes before and after the store, lost requests and responses, and deposed tasks whose batches come late.
func TestExactlyOnceWithCrashes(t *testing.T) { simulate(t, 0, 100) }

// Goal and method: those of the test above, with more seeds.
func TestExactlyOnceWithMoreCrashes(t *testing.T) {
	integration.Slow(t)
	simulate(t, 100, 1000)
}

func simulate(t *testing.T, from, to uint64) {
	for seed := from; seed < to; seed++ {
		s := newSimulation(t, seed)
		s.topic.Compacted = seed%2 == 1
		s.run(s.topic.Compacted)
		s.task.topic = s.topic
		if err := errors.Join(s.check(), s.checkTranslations()); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

// Goal: the simulation finds repeats. Method: a broker that ignores sequences.
func TestSimulationFindsRepeats(t *testing.T) {
	for seed := range uint64(20) {
		s := newSimulation(t, seed)
		s.old.lax = true
		if s.run(false); !slices.IsSorted(s.copied()) && s.check() != nil {
			return
		}
	}
	t.Fatal("no run has failed")
}

// Goal: a foreign write is never taken for one of ours, whatever its size and whenever it comes.
// Method: seeded runs that end with a foreign batch while intents may be open.
func TestForeignWriteStops(t *testing.T) {
	for seed := range uint64(300) {
		s := newSimulation(t, seed)
		for range 1 + s.rand.IntN(6) {
			s.produce()
			s.round()
		}
		s.old.append(sitetest.NewBatch(t, record.CodecNone, 0, make([]record.Record, 1+s.rand.IntN(4))...))
		if s.rand.IntN(2) == 0 {
			s.round()
		}
		s.restart()
		if s.drain(); s.task.Stop != foreignWrite {
			t.Fatalf("seed %d: the foreign write is not noticed", seed)
		}
	}
}

// Goal: what is stored stays small with a million transactions, and equal offsets need two marks.
// Method: a million confirmed batches, first without gaps and then each after a marker.
func TestStoredStateIsBounded(t *testing.T) {
	integration.Slow(t)
	p := newPartition(mirror.Topic{Promotion: &mirror.Promotion{}}, 0, connect.Position{}, time.Time{})
	for range 1000 {
		p.confirm(intent{mark: mark{p.Next + 3, p.last().There + 3}})
	}
	if len(p.Marks) != 2 || p.shifted() {
		t.Fatalf("equal offsets have the marks %v", p.Marks)
	}
	for range 1_000_000 {
		p.confirm(intent{mark: mark{p.Next + 2, p.last().There + 1}})
	}
	if note := p.position().Note; len(note) > 1200 || p.check() != nil || p.Marks[1] != (mark{3000, 3000}) {
		t.Fatalf("the note is %s", note)
	}
	if before, after := enclosing(p.Marks, nil, p.Next-1000); after.Here-before.Here > 5000 {
		t.Errorf("a group 1,000 offsets behind is translated between %v and %v", before, after)
	}
}
