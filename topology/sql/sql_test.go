package sql_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Goal: a program of release 0.3.0 takes no newer statement for one that it knows. Method: a schema, and a list of names. The map
// compiles only while its keys are comparable.
func TestNewerNamesAreNotOverlooked(t *testing.T) {
	all, err := syntax.ParseDialect("CREATE TABLE eu.t (k int PRIMARY KEY); INSERT INTO eu.t VALUES (1); DROP TABLE a, b", syntax.Postgres)
	if err != nil {
		t.Fatal(err)
	}
	_, declared := sql.Declare(all[0].(*syntax.Create), sql.Env{})
	_, _, inserted := sql.Values(all[1].(*syntax.Insert), sql.Env{})
	if strings.Count(fmt.Sprint(declared, inserted), "leave eu out") != 2 {
		t.Errorf("Declare: %v; Values: %v", declared, inserted)
	}
	if _, single := all[2].(*syntax.Drop); single {
		t.Error("a list is a Drop of its first name")
	}
	_ = map[syntax.Drop]map[syntax.DropView]bool{}
}
