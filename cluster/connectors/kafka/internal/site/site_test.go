package site_test

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/mirror"
)

// Goal: topics, offsets and records are those that a consumer with read_committed would see. Method: a trimmed partition with an aborted
// and an open transaction, whose leader moves between two reads.
func TestReadsTheOtherCluster(t *testing.T) {
	s := sitetest.New(t, kfake.NumBrokers(2), kfake.AllowAutoTopicCreation())
	topic := s.Mirror("t", 2, nil)
	s.Produce("t", 0, "deleted")
	s.Produce("t", 0, "a")
	sitetest.Must(t, s.Source.DeleteRecords("t", 0, 1))
	writer := s.NewClient(kgo.TransactionalID("writer"))
	sitetest.Must(t, writer.BeginTransaction())
	s.ProduceWith(writer, "t", 0, "aborted")
	sitetest.Must(t, writer.EndTransaction(t.Context(), kgo.TryAbort))
	sitetest.Must(t, writer.BeginTransaction())
	s.ProduceWith(writer, "t", 0, "open")

	listing, err := site.ListTopics(t.Context(), s.Client, []string{"t", "none"})
	sitetest.Must(t, err)
	if there := listing.Topics["t"]; listing.ClusterID != sitetest.SourceID || there.ID.IsZero() || len(there.Partitions) != 2 ||
		!listing.Topics["none"].Missing() || s.Source.TopicInfo("none") != nil {
		t.Errorf("the listing is %+v", listing)
	}
	offsets := site.ListOffsets(t.Context(), s.Client, []mirror.Partition{topic.Partition(1), topic.Partition(0), topic.Partition(0)})
	if want := (site.Offsets{Start: 1, Stable: 4, End: 5}); offsets[0] != (site.Offsets{}) || offsets[1] != want || offsets[2] != want {
		t.Errorf("the offsets are %+v", offsets)
	}

	reader := site.NewReader(s.Client, "t")
	if r := reader.Read(t.Context(), 0, 0, 1<<20); !errors.Is(r.Err, kerr.OffsetOutOfRange) || r.Start != 1 || r.End != 4 {
		t.Errorf("a read before the start returns %+v", r)
	}
	sitetest.Must(t, s.Source.MoveTopicPartition("t", 0, 1-s.Source.LeaderFor("t", 0)))
	if r := reader.Read(t.Context(), 0, 1, 1<<20); r.Err != nil || len(r.Batches) != 1 || r.Batches[0].BaseOffset() != 1 || r.Next != 4 {
		t.Errorf("a read from the start returns %+v", r)
	}
}
