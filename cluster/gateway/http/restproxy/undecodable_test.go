package restproxy

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: the error for an undecodable batch says where it is and which offset skips it. Method: a batch of three is cut short.
func TestUndecodableBatchNamesTheRemedy(t *testing.T) {
	var b record.Builder
	for range 3 {
		if err := b.Append(&record.Record{Value: []byte("v")}); err != nil {
			t.Fatal(err)
		}
	}
	batch, err := b.Build(0, record.CodecNone)
	if err != nil {
		t.Fatal(err)
	}
	record.Batch(batch).SetBaseOffset(10)
	k := consumer{port: &chargedPort{}, batches: []client.Record{{Topic: "t", Partition: 2, Offset: 10, Value: batch[:record.HeaderSize+1]}}}
	if _, err = k.decode(t.Context()); err == nil {
		t.Fatal("the batch was decoded")
	}
	got := apiErrorOf(err, unknownTopic)
	if got.Code != refusedByCluster || !strings.Contains(got.Message, "t/2 at 10") || !strings.Contains(got.Message, "with the offset 13") {
		t.Errorf("%d: %s", got.Code, got.Message)
	}
}
