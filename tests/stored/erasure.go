package stored

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
)

// Thinned is a topic of one partition from which records were, or are about to be, compacted or erased. It lists the remaining
// values, which include the last record.
type Thinned struct {
	Topic  string
	Values []string
}

// Await waits until the topic has its values and no others.
func (x Thinned) Await(ctx context.Context, c *client.Client) error {
	var last []string // of the last read that has ended
	for {
		values, err := x.read(ctx, c)
		if err != nil {
			return fmt.Errorf("%s had %q and then %q, want %q: %w", x.Topic, last, values, x.Values, err)
		}
		last = values
		if slices.Equal(values, x.Values) {
			return nil
		}
		<-time.After(50 * time.Millisecond)
	}
}

func (x Thinned) read(ctx context.Context, c *client.Client) (values []string, err error) {
	k := c.Consumer()
	defer k.Close()
	err = k.Assign(ctx, x.Topic, client.FromEarliest())
	for err == nil && !slices.Contains(values, x.Values[len(x.Values)-1]) {
		var records []client.Record
		records, err = k.Poll(ctx)
		for _, r := range records {
			values = append(values, string(r.Value))
		}
	}
	return values, err
}
