package debezium

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect/convert"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// event is a record whose headers are "name=value name=value".
type event struct {
	ms             int64
	headers, value string
}

func (e event) version(t *testing.T, partition int32, offset int) source.Version {
	s := source.Source{Table: true, KeyFormat: source.DebeziumFormat, ValueFormat: source.DebeziumFormat}
	s.Columns = []source.Column{{Column: row.Column{Name: "id", Type: row.Of(row.Int)}, Key: true}}
	d, err := source.NewDecoder(s, format.Formats{source.DebeziumFormat: New(convert.Auto(nil))}, s.Slots(nil), 0)
	if err != nil {
		t.Fatal(err)
	}
	r := record.Record{Offset: record.Offset(offset), TimestampMs: e.ms, Value: []byte(e.value)}
	for header := range strings.FieldsSeq(e.headers) {
		name, value, _ := strings.Cut(header, "=")
		r.Headers = append(r.Headers, record.Header{Key: "ms-" + name, Value: []byte(value)})
	}
	v := d.Version(partition, &r)
	if parsed, ok := source.ParseVersion(v.Append(nil)); !ok || parsed != v {
		t.Fatalf("%v is read back as %v", v, parsed)
	}
	return v
}

// Goal: change events in different partitions have the order in which they happened. Method: all pairs of some histories.
func TestOrderOfEvents(t *testing.T) {
	const read, truncation = "origin=db:table/s/t/1@2.3.4 snapshot=", "origin=db snapshot="
	for name, events := range map[string][]event{
		"one transaction":  {{5, "origin=db:log@7.1.1", ""}, {5, "origin=db:log@7.1.2", ""}, {5, "origin=db:log@7.10.1", ""}},
		"two clocks":       {{9, "origin=db:log@6.1.1", ""}, {5, truncation + "7.0", ""}, {5, read + "7.1", ""}, {1, "origin=db:log@7.1.1", ""}},
		"an idle database": {{5, read + "7.2", ""}, {6, truncation + "7.0", ""}, {6, read + "7.1", ""}},
		"starting over":    {{1, "origin=db:log@9.1.1", ""}, {2, "origin=db:log@5.1.1 history=b", ""}, {3, "origin=other:log@1.1.1", ""}},
		"Debezium for PostgreSQL": {
			{5, "", `{"op":"t","source":{"lsn":9}}`}, {5, "", `{"op":"d","source":{"lsn":10}}`},
			{5, "", `{"op":"c","after":{},"source":{"lsn":10}}`}, {6, "", `{"op":"t","source":{"lsn":1}}`},
		},
		"Debezium for MySQL": {
			{5, "", `{"op":"t","source":{"file":"b.0009","pos":8}}`}, {5, "", `{"op":"d","source":{"file":"b.0010","pos":4,"row":0}}`},
			{5, "", `{"op":"d","source":{"file":"b.0010","pos":4,"row":1}}`},
		},
	} {
		for i, a := range events {
			for j, b := range events {
				if got := a.version(t, 0, 0).Before(b.version(t, 1, 0)); got != (i <= j) {
					t.Errorf("%s: event %d is before event %d: %t", name, i, j, got)
				}
			}
		}
	}
}

// Goal: the interleaving of partitions does not decide which record of a key wins. Method: seeded timestamps that also go back.
func TestWinnerOfAnyInterleaving(t *testing.T) {
	for seed := range uint64(200) {
		random, winners := rand.New(rand.NewPCG(seed, 0)), map[source.Version]bool{}
		var all [3][3]source.Version
		for i := range 9 {
			all[i/3][i%3] = event{ms: 1 + random.Int64N(6)}.version(t, int32(i/3), i%3)
		}
		for range 10 {
			var next [3]int
			var stored source.Version
			for _, i := range random.Perm(9) {
				if kept, wins := all[i/3][next[i/3]].Replace(stored); wins {
					stored = kept
				}
				next[i/3]++
			}
			winners[stored] = true
		}
		if len(winners) != 1 {
			t.Fatalf("seed %d: %v", seed, winners)
		}
	}
}

// Goal: any record has a version that can be stored, and no stored bytes cause a panic.
func FuzzVersion(f *testing.F) {
	f.Add(int64(-1), "origin=db snapshot=7.0", `{"op":"t","source":{"lsn":9}}`)
	f.Fuzz(func(t *testing.T, ms int64, headers, value string) {
		event{ms, headers, value}.version(t, 1, 1)
		source.ParseVersion([]byte(value))
	})
}
