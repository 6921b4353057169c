package mutation

import (
	"encoding/json"
	"os"
	"reflect"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Goal: stored constraints keep their meaning. Method: those of a sample equal what its statement declares today.
func TestStoredConstraints(t *testing.T) {
	sample, err := os.ReadFile("../../../../tests/stored/testdata/sql-constraints-1.json")
	if err != nil {
		t.Fatal(err)
	}
	var stored struct {
		Source struct {
			Statement   string
			Constraints *Constraints
		}
	}
	if err := json.Unmarshal(sample, &stored); err != nil {
		t.Fatal(err)
	}
	parsed, err := syntax.ParseDialect(stored.Source.Statement, syntax.Postgres)
	if err != nil {
		t.Fatal(err)
	}
	if declared, _ := Declared(parsed[0].(*syntax.Create), syntax.Postgres); !reflect.DeepEqual(declared, stored.Source.Constraints) {
		t.Errorf("declared %+v, stored %+v", declared, stored.Source.Constraints)
	}
}
