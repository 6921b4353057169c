package venue

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// Offload turns tiered storage on for a topic, and waits until its records are only in the server's object store. It reports false
// if the server has no tiered storage.
func (v *Venue) Offload(ctx context.Context, topic string) (bool, error) {
	admin := kadm.NewClient(v.client)
	responses, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{
		{Name: "remote.storage.enable", Value: new("true")}, {Name: "retention.ms", Value: new("-1")},
		{Name: "local.retention.ms", Value: new("1")}, {Name: "segment.ms", Value: new("100")}, // hours, in production
	}, topic)
	for _, response := range responses {
		err = cmp.Or(err, response.Err)
	}
	if errors.Is(err, kerr.InvalidConfig) {
		return false, nil
	} else if err != nil {
		return false, fmt.Errorf("turn on tiered storage for topic %s: %w", topic, err)
	}
	return true, Until(ctx, "the upload of topic "+topic, func(ctx context.Context) (bool, error) {
		ends, endErr := admin.ListEndOffsets(ctx, topic)
		starts, startErr := admin.ListLocalLogStartOffsets(ctx, topic)
		done := ends.Error() == nil && starts.Error() == nil
		ends.Each(func(end kadm.ListedOffset) { done = done && starts[topic][end.Partition].Offset == end.Offset })
		return done, cmp.Or(endErr, startErr)
	})
}
