package statements

import (
	"encoding/json"
	"os"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/row"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
)

// Goal: the stored fields of rebuilds keep their meaning. Method: read a sample that has all, and compare its types with a table.
func TestStoredRebuild(t *testing.T) {
	text, err := os.ReadFile("../../tests/stored/testdata/sql-rebuild-1.json")
	if err != nil {
		t.Fatal(err)
	}
	var got body
	want := body{
		Source: &source{Origin: tableName{"shop", "sales"}, Shape: "5f", Differs: "is older than the table's key", MySQL: true, Sparse: true,
			Seen: seenTypes{keyEntry: "rowkey", "code": describedType(citextType(t))}, View: &view{Broken: true},
			Absent: map[string]bool{"old": true}, SchemaDoubts: doubts{"code": {Lacks: "the type citext", Equality: true}}},
		Query: &query{recipe: recipe{SinkPartitions: 2}, Superseded: true, Cleaned: map[string][]uint64{"t": {4, 0}},
			TableIDs: map[string]record.TopicID{"t": {0: 3}},
			Trails:   true, Rebuilt: true, Stuck: "it uses column n", Caveat: "a join has no key", Replayed: true, TruncatedMs: 7,
			Misfits: map[string]sqlsource.Misfits{"t": 6}, Trimmed: []string{"t"}, Starts: map[string][]record.Offset{"t": {8}},
			Takeover: &takeover{[]string{"sql-big-1"}, []record.Offset{3, 0}, true, true, 2, 5, "the disk is full"}},
		Left: []leftTopic{{"big-2", record.TopicID{0: 1, 15: 2}, "big", true, false}}, LeftKnown: true,
		Vacated: []string{record.TopicID{0: 4, 15: 5}.String()},
	}
	if err := json.Unmarshal(text, &got); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %s, %v, want %s", encode(&got), err, encode(&want))
	}
}

func citextType(t *testing.T) row.Type {
	citext := row.Of(row.Varchar)
	if err := json.Unmarshal([]byte(`{"class":"citext","collation":{"name":"C"}}`), &citext.Rules); err != nil {
		t.Fatal(err)
	}
	return citext
}

// Goal: only a type that is new, and does not fit the declared one, is a change. Method: a table of types.
func TestObserveTypes(t *testing.T) {
	text, integer, big, citext := row.Of(row.Varchar), row.Of(row.Int), row.Of(row.BigInt), citextType(t)
	columns := func(of row.Type) []sql.Column { return []sql.Column{{Column: row.Column{Name: "c", Type: of}}} }
	for _, c := range []struct {
		declared, first, now row.Type
		changes              int
	}{
		{text, integer, integer, 0}, {big, integer, big, 0}, {big, big, integer, 0}, {text, citext, citext, 0},
		{text, text, integer, 1}, {integer, integer, big, 1}, {text, text, citext, 1},
	} {
		s := source{Source: sql.Source{Columns: columns(c.declared)}}
		s.observe(columns(c.first), describedType, true)
		for range 2 {
			if got := s.observe(columns(c.now), describedType, false); len(got) != c.changes {
				t.Errorf("%v: %q", c, got)
			}
		}
	}
}

// Goal: a change that cannot be followed does not query the databases each second, nor delay the next change. Method: fake time.
func TestDescribePace(t *testing.T) {
	var pace describePace
	var got []int64
	for second := range int64(21) {
		if pace.due(map[string]string{"t": []string{"a", "b"}[second/20]}, time.Unix(second, 0)) {
			got = append(got, second)
		}
	}
	if !slices.Equal(got, []int64{0, 1, 3, 7, 15, 20}) {
		t.Error(got)
	}
}
