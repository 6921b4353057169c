package statements

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql"
)

// Goal: a catalog is read as it was written, every change sets the head, no change writes nothing, and a later version is not guessed
// at. Method: the changes of a draft are the definitions of the next catalog.
func TestCatalogIsStored(t *testing.T) {
	empty := readCatalog(nil)
	draft := empty.draft()
	draft.given, draft.sources[fold("Ab")] = 7, &source{Source: sql.Source{Name: "Ab"}, owner: definition.Owner{Name: "ann"}}
	draft.end(&query{ID: "Q", recipe: recipe{App: "sql-ab-7"}})
	changes, err := draft.changes(empty)
	if err != nil || len(changes) != 3 || changes[2].Name != headName {
		t.Fatalf("%+v: %v", changes, err)
	}
	var stored []definition.Definition
	for i, c := range changes {
		c.Version = uint64(i + 1)
		stored = append(stored, c.Definition)
	}
	read := readCatalog(stored)
	if !read.gave("sql-ab-7") || read.gave("sql-ab-8") || read.sources[fold("aB")].owner.Name != "ann" || !read.queries["sql-ab-7"].Ended {
		t.Errorf("read %+v", read)
	}
	if again, err := draft.changes(read); len(again) > 0 || err != nil {
		t.Errorf("the same catalog is written again: %+v, %v", again, err)
	}

	stored[0].Body = []byte(strings.Replace(string(stored[0].Body), `"version":1`, `"version":4`, 1))
	read = readCatalog(stored)
	draft = read.draft()
	delete(draft.queries, "sql-ab-7")
	if changes, err := draft.changes(read); len(read.sources) > 0 || !errors.Is(err, fault.UnsupportedVersion) || changes[1].Expect != 3 {
		t.Errorf("beside a later version: %+v, %v", changes, err)
	}
}

// Goal: names are folded as they are matched. Method: letters with more than two cases, against strings.EqualFold.
func TestFold(t *testing.T) {
	names := []string{"k", "K", "\u212a", "s", "ſ", "ß", "ẞ", "σ", "ς", "Σ", "i", "İ", "ı", "I"}
	for _, a := range names {
		for _, b := range names {
			if (fold(a) == fold(b)) != strings.EqualFold(a, b) {
				t.Errorf("%s and %s", a, b)
			}
		}
	}
}

// Goal: a query has caught up under a load that never lets its lag be 0, and not while it is behind. Method: looks at two sub-topologies.
func TestChase(t *testing.T) {
	var c catchUpTracker
	var got []bool
	for _, look := range []struct{ at, end int64 }{{0, 100}, {90, 110}, {105, 120}, {119, 130}, {125, 140}} {
		in := app.Input{Topic: "t", End: record.Offset(look.end), LagRecords: look.end - look.at}
		got = append(got, c.caughtUp(app.Description{Subs: make([]app.Sub, 2), Tasks: []app.TaskDetail{{Inputs: []app.Input{in}}}}))
	}
	if fmt.Sprint(got) != "[false false false false true]" {
		t.Error(got)
	}
}
