package statements

import (
	"encoding/json"
	"testing"

	"github.com/millstream-io/millstream/topology/sql"
)

// Goal: only an entry of 0.3.0 is judged by its statement, and a file that runs again keeps what its last run has known.
func TestStoredOwnTopic(t *testing.T) {
	for stored, want := range map[string]bool{`{}`: true, `{"made_topic":true}`: true, `{"made_topic":false}`: false} {
		s := &source{Source: sql.Source{Name: "p", Topic: "p"}, Statement: "CREATE STREAM p (id INT) WITH (PARTITIONS = 1)"}
		if err := json.Unmarshal([]byte(stored), s); err != nil {
			t.Fatal(err)
		}
		b := &binder{before: &catalog{sources: map[string]*source{fold("p"): s}}}
		if s.hasOwnTopic() != want || b.keepsOwnTopic(s.Source, nil) != want {
			t.Errorf("%s: want %t", stored, want)
		}
	}
}
