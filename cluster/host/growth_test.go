//go:build node || integration

package host

import (
	"fmt"
	"hash/crc32"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
)

func among(count uint32) kgo.Opt {
	return kgo.RecordPartitioner(kgo.StickyKeyPartitioner(func(key []byte, _ int) int { return int(crc32.ChecksumIEEE(key) % count) }))
}

// Goal: actors say that their backlog may be out of order. Method: a producer that changes its count where no growth is recorded.
func TestUnrecordedGrowthBeforeActors(t *testing.T) {
	s := newScene(t)
	s.sendKeys(among(partitions - 1))
	s.sendKeys(among(partitions))
	b, latest := topology.NewBuilder(s.app), actor.NewType[string, string, actor.None]("latest")
	actor.Define(b, latest, func(*actor.Context[string, string, actor.None], string) error { return nil }).Feed(topology.From(b, s.lines))
	topo, err := b.Build()
	s.must(err)
	s.warns(s.open(Config{}), topo, "out of order")
}

// Goal: so does any job, if a producer has kept the former count. Method: such records, which are a minute old.
func TestProducerWithFormerCount(t *testing.T) {
	s := newScene(t)
	if s.member == nil {
		t.Skip("Apache Kafka does not record where partitions ended")
	}
	_, err := kadm.NewClient(s.client).CreatePartitions(s.ctx, 1, s.lines.Name)
	s.must(err)
	s.sendKeys(among(partitions), kgo.WithHooks(backdating{}))
	s.warns(s.open(Config{}), s.keyCount(true), "out of order")
}

type backdating struct{}

func (backdating) OnProduceRecordBuffered(r *kgo.Record) { r.Timestamp = time.Now().Add(-time.Minute) }

// Goal: a job says that added partitions have split its state, and the remedy works. Method: librdkafka's partitioner before and after
// a growth. For a growth that no broker knows of, the producer at first leaves partitions out.
func TestSplitByGrowth(t *testing.T) {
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

// Goal: a key's records stay in order across added partitions. Method: a backlog with two growths, whose values a job joins for each key.
func TestKeyOrderAcrossGrowths(t *testing.T) {
	const keys, perTurn = 100, 20
	s := newScene(t)
	if s.member == nil {
		t.Skip("Apache Kafka does not record where partitions ended")
	}
	var want string
	for turn, letter := range []string{"a", "b", "c"} {
		if turn > 0 {
			_, err := kadm.NewClient(s.client).CreatePartitions(s.ctx, 1, s.lines.Name)
			s.must(err)
		}
		producer, err := kgo.NewClient(kgo.SeedBrokers(s.address))
		s.must(err)
		var records []*kgo.Record
		for i := range keys * perTurn {
			records = append(records, &kgo.Record{Topic: s.lines.Name, Key: fmt.Append(nil, i%keys), Value: []byte(letter)})
		}
		s.must(producer.ProduceSync(s.ctx, records...).FirstErr())
		producer.Close()
		want += strings.Repeat(letter, perTurn)
	}
	b, joined := topology.NewBuilder(s.app), topology.KV("joined", serde.String, serde.String)
	topology.From(b, s.lines).Repartition("keys").GroupByKey().Reduce(func(all, next string) string { return all + next }, joined)
	topo, err := b.Build()
	s.must(err)
	h := s.open(Config{})
	stop := s.run(h.Run, topo)
	s.await(func() error {
		complete := 0
		for row, err := range topology.Scan(s.ctx, h, s.app, joined) {
			switch {
			case err != nil:
				return err
			case row.Value == want:
				complete++
			case !strings.HasPrefix(want, row.Value):
				t.Fatalf("key %s has got %s", row.Key, row.Value)
			}
		}
		if complete < keys {
			return fmt.Errorf("%d keys have all their records", complete)
		}
		return nil
	})
	s.must(stop())
}
