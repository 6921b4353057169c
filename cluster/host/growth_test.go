//go:build node || integration

package host

import (
	"fmt"
	"hash/crc32"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Goal: a job says that added partitions have split its state, and the remedy works. Method: librdkafka's partitioner before and after
// a growth. For a growth that no broker knows of, the producer at first leaves partitions out.
func TestSplitByGrowth(t *testing.T) {
	among := func(count uint32) kgo.Opt {
		return kgo.RecordPartitioner(kgo.StickyKeyPartitioner(func(key []byte, _ int) int { return int(crc32.ChecksumIEEE(key) % count) }))
	}
	for _, before := range []uint32{partitions - 1, partitions} {
		t.Run(fmt.Sprint("from ", before), func(t *testing.T) {
			s := newScene(t)
			s.sendKeys(among(before))
			if before == partitions {
				admin := kadm.NewClient(s.client)
				_, err := admin.CreatePartitions(s.ctx, 1, s.lines.Name)
				s.must(err)
				s.await(func() error {
					if ends, err := admin.ListEndOffsets(s.ctx, s.lines.Name); len(ends[s.lines.Name]) <= partitions {
						return fmt.Errorf("the topic has not grown: %v", err)
					}
					return nil
				})
			}
			if isRecorded := before == partitions && s.member != nil; !isRecorded {
				s.sendKeys(among(before + 1))
			}
			h := s.open(Config{})
			s.warns(h, s.keyCount(false), "key moved by added partitions")
			_, err := h.Reset(s.ctx, s.app, true)
			s.must(err)
			s.countsRight(h, s.keyCount(true))
		})
	}
}
