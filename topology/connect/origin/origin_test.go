package origin_test

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
	"unicode/utf8"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

func at(where string, n uint64) connect.Position {
	return connect.Position{Where: where, At: connect.Mark{n}}
}

func moves(all ...connect.Position) *origin.Moves {
	var m origin.Moves
	for _, p := range all {
		m.Add(p)
	}
	return &m
}

func wantRows(t *testing.T, rows []origin.Row, want ...string) {
	t.Helper()
	var got []string
	for _, r := range rows {
		got = append(got, string(r.Key)+" "+string(r.Value))
	}
	if !slices.Equal(got, want) {
		t.Fatalf("rows are\n%q, not\n%q", got, want)
	}
}

// Goal: a header is one line of text that gives its source offset back, and no bytes make a reader panic. Method: seeded Wheres
// of awkward bytes; each header, and each row, is also read with a byte changed and its end cut.
func TestHeadersAndRowsGiveTheirPositionsBack(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	pieces := []string{"a", "@", "%", "%41", ":", "/", ".", "\n", "\x00", "é", "\xff", " "}
	numbers := []uint64{0, 0, 1, 1<<64 - 1}
	spoil := func(b []byte) []byte {
		b = bytes.Clone(b)
		b[rng.IntN(len(b))] = pieces[rng.IntN(len(pieces))][0]
		return b[:1+rng.IntN(len(b))]
	}
	stamper := origin.Stamper{Connector: "c"}
	for range 5000 {
		p := connect.Position{At: connect.Mark{numbers[rng.IntN(4)], numbers[rng.IntN(4)], numbers[rng.IntN(4)]}}
		for range 1 + rng.IntN(4) {
			p.Where += pieces[rng.IntN(len(pieces))]
		}
		value := stamper.Stamp(&p)
		if got, ok := origin.Parse(value); !ok || got != p || !utf8.Valid(value) || bytes.ContainsAny(value, "\n\x00") {
			t.Fatalf("%q of %v is read as %v, %v", value, p, got, ok)
		}
		origin.Parse(spoil(value))
		p.Note = "\"<é>\n"
		book, row := origin.NewBook(), origin.PositionRow(p)
		if err := book.Apply(row); err != nil || book.Positions[p.Where] != p {
			t.Fatalf("%q of %v is read as %v, %v", row, p, book.Positions, err)
		}
		_ = book.Apply(origin.Row{Key: spoil(row.Key), Value: spoil(row.Value)})
	}
	if value := stamper.Stamp(&connect.Position{}); string(value) != "c" {
		t.Errorf("without a position it is %q", value)
	}
	if value := stamper.Stamp(&connect.Position{Where: "a@b", At: connect.Mark{7, 0, 2}}); string(value) != "c:a%40b@7.0.2" {
		t.Errorf("the stored form is %q", value)
	}
}

// Goal: a row that cannot be is rejected, and one of an unknown kind is not. Method: a table.
func TestBadRowsAreRefused(t *testing.T) {
	for _, row := range [][2]string{
		{"position/a", `{"at":[-1]}`}, {"position/", `{}`}, {"position/a", ``}, {"span/1/t", `{"from":[1]}`}, {"ahead/1/99999/a", `{}`},
		{"span/1/1/t", `{}`}, {"span/1/1/t", `{"from":[-1]}`}, {"span/1/1/t", `{"from":[1],"to":[]}`},
	} {
		if origin.NewBook().Apply(origin.Row{Key: []byte(row[0]), Value: []byte(row[1])}) == nil {
			t.Errorf("%q is taken", row)
		}
	}
	if err := origin.NewBook().Apply(origin.Row{Key: []byte("later/a"), Value: []byte("?")}); err != nil {
		t.Error(err)
	}
}

// Goal: rows have their stored form and a safe order, and there are none when nothing has moved. Method: one ledger from its first topic
// over a Where that goes, to the rest of the topic.
func TestLedgerWritesWhatHasChanged(t *testing.T) {
	_, l, _ := origin.NewBook().Recover(floors{}.over).Finish(origin.Attempt{Producer: 7, Epoch: 2})
	rows := func() []origin.Row {
		rows, _ := l.Rows()
		return rows
	}
	l.Begin("t", origin.Span{ID: "ab", Metadata: 9, From: []record.Offset{0, 4}})
	l.Move(moves(connect.Position{Where: "a", At: connect.Mark{1, 2}, Note: "n"}, at("b", 1)))
	wantRows(t, rows(), `position/a {"at":[1,2,0],"note":"n"}`, `position/b {"at":[1,0,0]}`,
		`span/7/2/t {"id":"ab","metadata":9,"from":[0,4]}`)
	l.Move(moves(at("b", 1)))
	wantRows(t, rows())

	l.Wrote("t", 1, 6)
	l.Move(moves(at("b", 3), connect.Position{Where: "b", Gone: true}))
	if !l.Clashes(moves(at("b", 1))) || l.Clashes(moves(at("a", 2))) {
		t.Error("only a Where that is gone has to wait for a row")
	}
	wantRows(t, rows(), `position/b {"at":[3,0,0]}`, `span/7/2/t {"id":"ab","metadata":9,"from":[0,6]}`, `position/b `)

	if inUse := l.Rest(); len(inUse) != 1 || len(l.Rest()) != 0 || l.Knows("t", "ab", 2) {
		t.Error("a topic is in use until a whole rest has passed without a record")
	}
	wantRows(t, rows(), `span/7/2/t `)
}

// Goal: a source offset from outside wins over what is in the topic, and the other Wheres keep theirs; records that retention has
// taken are not written again. Method: a crashed task attempt's span whose first batch is missing is recovered from outside, and
// then by a task attempt.
func TestOverrideWinsOverTheReadBack(t *testing.T) {
	crashed, book := origin.Attempt{Producer: 7, Epoch: 1}, origin.NewBook()
	apply := func(rows ...origin.Row) {
		for _, row := range rows {
			if err := book.Apply(row); err != nil {
				t.Fatal(err)
			}
		}
	}
	recovery := func() *origin.Recovery {
		r := book.Recover(floors{7: 2}.over)
		r.Trails[0].To = []record.Offset{4}
		if err := r.See(r.Trails[0], 0, batchOf(crashed, 1, at("a", 2), at("b", 1), at("b", 2))); err != nil {
			t.Fatal(err)
		}
		return r
	}
	apply(origin.Row{Key: []byte("span/7/1/t"), Value: []byte(`{"id":"ab","from":[0]}`)})
	rows := recovery().Override([]connect.Position{at("b", 0)})
	wantRows(t, rows, `ahead/7/1/a {}`, `span/7/1/t {"id":"ab","metadata":0,"from":[0],"to":[4]}`, `position/b {"at":[0,0,0]}`)
	apply(rows...)

	written, l, rows := recovery().Finish(origin.Attempt{Producer: 7, Epoch: 2})
	wantRows(t, rows)
	taken, later, first := at("a", 1), at("a", 3), func(int) record.Partition { return 0 }
	if !slices.Equal(written.Positions(), []connect.Position{at("a", 2)}) || !written.Covers(&taken, "t", first) ||
		written.Covers(&later, "t", first) {
		t.Fatalf("written are %v", written.Positions())
	}
	l.Move(moves(at("a", 2)))
	rows, _ = l.Rows()
	wantRows(t, rows, `position/a {"at":[2,0,0]}`, `ahead/7/1/a `, `span/7/1/t `)
}
