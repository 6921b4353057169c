//go:build integration && linux

package matrix

import (
	"context"
	"errors"
	"slices"

	"github.com/millstream-io/millstream/cluster/client"
)

var _ = addRow(row{
	name: "tiered", title: "Tiered topics", group: topics, isStorage: true,
	passesBytes: true, needsStore: true,
	new: func(p *place) feature { return tieredTopic{plainTopic{p}} },
})

// tieredTopic is a plain one that keeps its records on the nodes for a second.
type tieredTopic struct{ plainTopic }

func (p tieredTopic) createInputs() error {
	return p.createTopic(p.name, "remote.storage.enable=true", "local.retention.ms=1000")
}

// read waits until the nodes have dropped their own records, so that all come from the store.
func (p tieredTopic) read(ctx context.Context) (tally, error) {
	c, err := p.admin.grpc(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { _ = c.Close() }()
	logs, err := c.DescribeLogs(ctx, p.name)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(logs, func(l client.PartitionLog) bool { return l.Tiering == nil || l.Tiering.LocalStart < l.End }) {
		return nil, errors.New("its records do not move to the object store")
	}
	return p.plainTopic.read(ctx)
}
