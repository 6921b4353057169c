package scan

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// lendingPort lends three batches at a time, and overwrites them when they are released. As the Owner it logs what is unreadable.
type lendingPort struct {
	Port
	noOwner
	batches [][]byte
	loans   int
	log     []string
}

const lentRecords = 900 // of each batch

func (p *lendingPort) Fetch(f broker.Fetch, done func(broker.Fetched)) func() {
	rest := p.batches[f.Partitions[0].From/lentRecords:]
	lent := slices.Concat(rest[:min(3, len(rest))]...)
	p.loans++
	done(broker.Fetched{Partitions: []broker.FetchedPartition{{Batches: [][]byte{lent}}}, Release: func() { p.loans--; clear(lent) }})
	return func() {}
}

func (p *lendingPort) Unreadable(_ string, number record.Partition, at record.Offset, _ int64, err error) {
	p.log = append(p.log, fmt.Sprint(number, at, err))
}

// jsonBatch has a few tombstones, unreadable records and long texts.
func jsonBatch(t *testing.T, random *rand.Rand, base int) []byte {
	var b record.Builder
	for i := range lentRecords {
		r := record.Record{TimestampMs: 1, Value: fmt.Appendf(nil, `{"a":"%d"}`, base+i)}
		switch random.IntN(300) {
		case 0:
			r.Value = nil
		case 1:
			r.Value = r.Value[1:]
		case 2:
			r.Value = fmt.Appendf(nil, `{"a":%q}`, strings.Repeat("x", random.IntN(60_000)))
		}
		if err := b.Append(&r); err != nil {
			t.Fatal(err)
		}
	}
	built, err := b.Build(0, []record.Codec{record.CodecNone, record.CodecSnappy}[random.IntN(4)/3])
	if err != nil {
		t.Fatal(err)
	}
	record.Batch(built).SetBaseOffset(record.Offset(base))
	return built
}

// Goal: helpers change no row, report or error, nor their order; no loan lasts while a row is emitted, and nothing after the scan.
// Method: scans that finish, are stopped, and meet a damaged batch, with helpers, without them, and without the memory for them.
func TestScanWithHelpers(t *testing.T) {
	const batches = 11
	random, port := rand.New(rand.NewPCG(1, 2)), &lendingPort{}
	for i := range batches {
		port.batches = append(port.batches, jsonBatch(t, random, i*lentRecords))
	}
	port.batches[batches-1] = port.batches[batches-1][:100]
	request := batch.Request{Fields: []int{0, 2, 3}, Source: source.Source{
		Name: "t", Topic: "t", KeyFormat: source.KafkaFormat, ValueFormat: source.JSONFormat,
		Columns: []source.Column{{Column: row.Column{Name: "a", Type: row.Of(row.Varchar)}}},
	}}
	read := func(end, limit, helpers int, pool *budget.Pool) (log []string, helped bool) {
		s := &Scanner{Port: port, Owner: port, Formats: format.BuiltIn(), Helpers: make(Helpers, helpers)}
		s.Memory, s.reported, port.log = querymemory.Open(pool, caller.Who{}), map[partition]record.Offset{}, nil
		s.extents = map[string][]extent{"t": {{5, 4000}, {0, record.Offset(end)}}}
		err := s.Scan(t.Context(), request, func(r row.Row) error {
			if port.log, helped = append(port.log, row.Pack(r...).Text), helped || len(s.Helpers) > 0; port.loans > 0 {
				t.Fatal("a row is emitted during a loan")
			} else if len(port.log) > limit {
				return errors.New("enough")
			}
			return nil
		})
		if s.Memory.Held() != 0 || len(s.Helpers) != 0 || port.loans != 0 || len(port.log) < 3000 {
			t.Fatalf("%d bytes, %d helpers, %d loans after %d rows: %v", s.Memory.Held(), len(s.Helpers), port.loans, len(port.log), err)
		}
		return append(port.log, fmt.Sprint(err)), helped
	}
	for _, c := range []struct{ end, limit int }{{8500, 1e6}, {8500, 3000}, {batches * lentRecords, 1e6}} {
		want, _ := read(c.end, c.limit, 0, nil)
		for pool, fits := range map[*budget.Pool]bool{budget.NewPool(1 << 30): true, budget.NewPool(8 << 20): false} {
			if got, helped := read(c.end, c.limit, 5, pool); !slices.Equal(got, want) || helped != fits {
				t.Errorf("%+v: %d entries, want %d; helped %t, want %t", c, len(got), len(want), helped, fits)
			}
		}
	}
}
