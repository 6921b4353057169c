//go:build integration && linux

package matrix

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

var _ = addRow(row{
	name: "counters", title: "Counters", group: overNATS, isStorage: true, isLater: true,
	new:       func(p *place) feature { return &counters{natsClient{place: p}} },
	reactions: []reaction{onePartition},
})

// counters adds the weight of each item to the counter of its bucket.
type counters struct{ natsClient }

const counterKey = "sum%d"

func (c *counters) createInputs() error {
	return c.createStream(jetstream.StreamConfig{AllowMsgCounter: true})
}

func (c *counters) send(ctx context.Context, i item) error {
	subject := c.name + "." + fmt.Sprintf(counterKey, i.Bucket)
	_, err := c.js.PublishMsg(ctx, &nats.Msg{Subject: subject, Header: nats.Header{"Nats-Incr": {fmt.Sprint(i.Weight)}}})
	return err
}

func (c *counters) read(ctx context.Context) (tally, error) {
	records, err := c.admin.records(ctx, c.name)
	totals, t := map[int64]int64{}, tally{}
	for _, r := range records {
		var bucket int64
		var value struct {
			Total int64 `json:"val,string"`
		}
		if _, err := fmt.Sscanf(string(r.Key), counterKey, &bucket); err == nil && json.Unmarshal(r.Value, &value) == nil {
			totals[bucket] = value.Total
		} else {
			t.addItem(r.Value)
		}
	}
	for bucket, total := range totals {
		t.addSum(bucket, total)
	}
	return t, err
}
