package stored

import (
	"encoding/json"
	"os"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// noRecords is the source of a queue whose records are all deleted.
type noRecords struct{}

func (noRecords) Next(record.Offset) (queue.Entry, bool) { return queue.Entry{}, false }
func (noRecords) Get(record.Offset) (queue.Entry, bool)  { return queue.Entry{}, false }
func (noRecords) Count(record.Offset) int64              { return 0 }
func (noRecords) End() record.Offset                     { return 7 }

// Goal: a queue keeps the count of its missed records. Method: the stored rows of one that has missed seven.
func TestStoredMissedRecords(t *testing.T) {
	text, err := os.ReadFile("testdata/queue-missed-3.json")
	if err != nil {
		t.Fatal(err)
	}
	var rows []state.StateRow
	if err := json.Unmarshal(text, &rows); err != nil {
		t.Fatal(err)
	}
	q, err := queue.Restore(time.Unix(1e9, 0), rows, func(queue.Config) queue.Source { return noRecords{} })
	if err != nil {
		t.Fatal(err)
	}
	if want := (queue.Missed{Records: 7, AtMs: 1e12, UpperBound: true}); q.Missed() != want || q.Losses().Removed != 7 {
		t.Errorf("the queue has %+v and %+v, want %+v", q.Missed(), q.Losses(), want)
	}
}
