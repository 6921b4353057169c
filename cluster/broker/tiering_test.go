package broker

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/access"
)

// topicOnlyPort serves a user who may describe a topic whose uploads fail, but not the cluster.
type topicOnlyPort struct{ Port }

func (topicOnlyPort) Operations(Who, access.Resource) (none access.Operations) { return none }

func (topicOnlyPort) ListOffsets(_ Who, q []OffsetQuery, _ time.Time, done func([]OffsetAnswer)) {
	out := make([]OffsetAnswer, len(q))
	for i := range q {
		if q[i].WithTiering {
			out[i].Tiering = &Tiering{RemoteBytes: 7, UploadError: "put s3://internal-bucket/key"}
		}
	}
	done(out)
}

// Goal: a topic's user learns that uploads wait, but not where the store is. Method: describe without an ACL on the cluster.
func TestUploadErrorNeedsClusterACL(t *testing.T) {
	var got *Tiering
	DescribeLogs(topicOnlyPort{}, Who{}, []PartitionName{{Topic: "t"}}, time.Time{}, func(logs []PartitionLog) { got = logs[0].Tiering })
	if got == nil || *got != (Tiering{RemoteBytes: 7, UploadError: hiddenUploadError}) {
		t.Fatalf("got %+v", got)
	}
}
