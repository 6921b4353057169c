//go:build integration && linux

package matrix

import (
	"context"
	"encoding/json"
	"fmt"
)

var _ = addRow(row{
	name: "plain", title: "Topics", group: topics, isStorage: true,
	passesBytes: true,
	new:         func(p *place) feature { return plainTopic{p} },
})

type plainTopic struct{ *place }

// read also checks that each partition has the acknowledged items in the order in which they were sent.
func (p plainTopic) read(ctx context.Context) (tally, error) {
	records, err := p.admin.records(ctx, p.name)
	t, last := tally{}, map[int32]int64{}
	for _, r := range records {
		t.addItem(r.Value)
		if i := (item{}); json.Unmarshal(r.Value, &i) == nil && p.isStored(i.ID) {
			if i.ID < last[r.Partition] {
				return nil, fmt.Errorf("partition %d has item %d after %d", r.Partition, i.ID, last[r.Partition])
			}
			last[r.Partition] = i.ID
		}
	}
	return t, err
}
