package stored

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

// Goal: segments of format 1 stay readable. Method: a sample with two chunks, an offset gap and an aborted transaction.
func TestSegmentFormat1(t *testing.T) {
	store, err := objectstore.Opener{}.Open("testdata")
	if err != nil {
		t.Fatal(err)
	}
	want := segmentfile.Description{
		ID: segmentfile.ID{1, 2, 3}, Partition: record.TopicPartition{Topic: record.TopicID{4, 5}, Partition: 6}, From: 100, To: 120,
		Aborted: []record.Aborted{{Producer: 7, First: 110, Last: 111}}, Epochs: []segmentfile.EpochStart{{Epoch: 2, Start: 90}},
	}
	r, err := segmentfile.Open(t.Context(), store, segmentfile.Ref{Key: "segment-1.bin", ID: want.ID, Size: 405})
	if err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(r.Description, want) || r.ChunkAt(111) != 1 || r.ChunkAtTime(0, 2001) != 1 || r.MaxTimestampMs() != 3000 {
		t.Fatalf("the footer is %+v", r.Footer)
	}
	var got []string
	rest, err := r.ReadChunks(t.Context(), 0, 2, nil)
	for err == nil && len(rest) > 0 {
		var b record.Batch
		if b, rest, err = record.Next(rest); err == nil {
			got, err = append(got, fmt.Sprint(b.BaseOffset(), b.ProducerID(), b.Control())), b.Check()
		}
	}
	if err != nil || !slices.Equal(got, []string{"100 -1 false", "110 7 false", "111 7 true"}) {
		t.Fatalf("the batches are %q: %v", got, err)
	}
}
