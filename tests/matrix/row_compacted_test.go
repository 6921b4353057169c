//go:build integration && linux

package matrix

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
)

var _ = addRow(row{
	name: "compacted", title: "Compacted topics", group: topics, isStorage: true,
	passesBytes: true, isKeyed: true,
	new: func(p *place) feature { return compactedTopic{p} },
	reactions: []reaction{{
		to: at("trim"), says: "refused: POLICY_VIOLATION", lasts: true, effect: "A trim is rejected.",
	}, {
		to: at("retention"), says: "refused: .*only compacted", lasts: true, effect: "Retention does not apply.",
	}},
})

// compactedTopic has each item under its own key. Every item also writes a key that it deletes again.
type compactedTopic struct{ *place }

const scratchKey = "scratch"

func (p compactedTopic) createInputs() error {
	return p.createTopic(p.name, "cleanup.policy=compact", "max.compaction.lag.ms=5000")
}

func (p compactedTopic) send(ctx context.Context, i item) error {
	return p.produce(ctx,
		&kgo.Record{Topic: p.name, Key: []byte(scratchKey), Value: []byte("deleted")},
		&kgo.Record{Topic: p.name, Key: []byte(scratchKey)},
		&kgo.Record{Topic: p.name, Key: []byte(i.ownKey()), Value: []byte(draft)},
		&kgo.Record{Topic: p.name, Key: []byte(i.ownKey()), Value: i.text()})
}

func (p compactedTopic) read(ctx context.Context) (tally, error) {
	records, err := p.admin.records(ctx, p.name)
	t := tally{}
	for _, value := range lastValues(records) {
		t.addItem(value)
	}
	return t, err
}
