//go:build node || integration

package host

import (
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Goal: also without ExactlyOnce, a task attempt whose task another has taken over writes nothing more to its changelog. Method:
// the test takes the transactional id over as a new owner would, and the copy, which knows nothing of that, gets more input.
// Uncommitted records are read too.
func TestChangelogIsFencedByDefault(t *testing.T) {
	s := newScene(t)
	topo := s.wordCount()
	p := s.start(Config{}, topo)
	s.send(50)
	s.counted(p)

	taken := map[int32]*kmsg.InitProducerIDResponse{}
	for n := range int32(partitions) {
		q := kmsg.NewPtrInitProducerIDRequest()
		q.TransactionalID, q.TransactionTimeoutMillis = new(fmt.Sprint(s.app, "/1_", n)), 10_000
		s.await(func() (err error) {
			if taken[n], err = q.RequestWith(s.ctx, s.client); err != nil {
				return err
			}
			return kerr.ErrorForCode(taken[n].ErrorCode)
		})
	}
	reader, err := kgo.NewClient(kgo.SeedBrokers(s.address), kgo.ConsumeTopics(topo.Graph().Stores[0].Changelog))
	s.must(err)
	defer reader.Close()
	ends := s.ends(topo.Graph().Stores[0].Changelog)
	s.send(50)
	s.counted(p)

	for later := map[int32]bool{}; len(later) < partitions; {
		fetches := reader.PollFetches(s.ctx)
		s.must(fetches.Err())
		for _, r := range fetches.Records() {
			by, behind := taken[r.Partition], r.Offset >= ends[r.Partition]
			if !r.Attrs.IsTransactional() || r.ProducerID != by.ProducerID || behind != (r.ProducerEpoch > by.ProducerEpoch) {
				t.Fatalf("%+v is in the changelog, which ended at %d when %+v took over", r, ends[r.Partition], by)
			}
			if behind {
				later[r.Partition] = true
			}
		}
	}
}

func (s *scene) ends(topic string) map[int32]int64 {
	listed, err := kadm.NewClient(s.client).ListEndOffsets(s.ctx, topic)
	s.must(errors.Join(err, listed.Error()))
	ends := map[int32]int64{}
	listed.Each(func(l kadm.ListedOffset) { ends[l.Partition] = l.Offset })
	return ends
}
