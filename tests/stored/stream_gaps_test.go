package stored

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/stream/index"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Goal: a stream's index keeps a gap empty. Method: the stored rows of records at 0 and 2^30, and a log that has one in between.
func TestStoredGap(t *testing.T) {
	rows := []state.StateRow{
		{Key: []byte("r\x00\x00\x00\x00\x00\x00\x00\x00"), Value: []byte("\x01\x00\x01\xff\xff\x01")},
		{Key: []byte("g\x00\x00\x00\x00\x00\x00\x00\x01"), Value: []byte("\x01\x80\x80\x02")},
		{Key: []byte("h"), Value: []byte("\x01\x81\x80\x80\x80\x04\x00\x00\x00\x00\x00\x00\x00\x00")},
	}
	x, err := index.New(index.Options{End: 1<<30 + 1}, rows)
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range []record.Offset{0, 1 << 20, 1 << 30} {
		x.Add(time.Unix(1e9, 0), &record.Record{Offset: o})
	}
	if x.Records() != 2 || x.Has(1<<20) {
		t.Errorf("%d records", x.Records())
	}
}
