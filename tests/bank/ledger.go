package bank

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/proto/backoff"
)

// settlementTime is how long credits and timers may take after the last reply.
const settlementTime = 90 * time.Second

func (d *driver) createLedger(brokers string) {
	var err error
	d.kafka, err = kgo.NewClient(kgo.SeedBrokers(strings.Split(brokers, ",")...), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(100*time.Millisecond))
	d.must(err)
	d.t.Cleanup(d.kafka.Close)
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: Ledger, NumPartitions: Partitions, ReplicationFactor: -1}}
	response, err := request.RequestWith(d.t.Context(), d.kafka)
	d.must(err)
	if code := response.Topics[0].ErrorCode; code != kerr.TopicAlreadyExists.Code { // embedded accounts may have created it
		d.must(kerr.ErrorForCode(code))
	}
}

// awaitSettlement reads the ledger until it has the credits and timers of the accepted transfers. The checker names missing ones.
func (d *driver) awaitSettlement() {
	d.kafka.AddConsumeTopics(Ledger)
	accepted := 0
	for _, t := range d.transfers {
		if t.replies[0].Accepted {
			accepted++
		}
	}
	ctx, cancel := context.WithTimeout(d.t.Context(), settlementTime)
	defer cancel()
	_ = backoff.Retry(ctx, backoff.Policy{Min: 200 * time.Millisecond, Max: time.Second}, func() (bool, error) {
		d.readLedger()
		count := map[string]int{}
		for _, entries := range d.ledger {
			for _, e := range entries {
				count[e.Event]++
			}
		}
		return count[debited]+count[rejected] < len(d.transfers) || min(count[credited], count[released]) < accepted, nil
	})
}

// readLedger reads all that has been written so far: up to a record without a key, which it adds to each partition.
func (d *driver) readLedger() {
	ctx, cancel := context.WithTimeout(d.t.Context(), patience)
	defer cancel()
	var ends []*kgo.Record
	for p := range int32(Partitions) {
		ends = append(ends, &kgo.Record{Topic: Ledger, Partition: p})
	}
	d.must(d.kafka.ProduceSync(ctx, ends...).FirstErr())
	for open := Partitions; open > 0; {
		fetches := d.kafka.PollFetches(ctx)
		d.must(fetches.Err())
		for _, r := range fetches.Records() {
			if r.Key == nil {
				open--
				continue
			}
			var e Entry
			d.must(json.Unmarshal(r.Value, &e))
			d.ledger[string(r.Key)] = append(d.ledger[string(r.Key)], e)
		}
	}
}
