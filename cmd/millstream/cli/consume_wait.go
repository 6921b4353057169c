package cli

import (
	"context"
	"errors"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/backoff"
)

// topicLookups paces the lookups of a topic that does not exist yet.
var topicLookups = backoff.Policy{Min: 50 * time.Millisecond, Max: 250 * time.Millisecond}

// topicsToConsume returns the topics that the command's arguments name. It waits up to --timeout for a missing one, since a connector or
// a query that has just started may be about to create it. With --exit-at-end it does not wait.
//
// Its error does not advise creating the topic: that would take the choice of partitions and settings from its writer.
func (s *shell) topicsToConsume(c *urfave.Context, cl *client.Client) ([]client.TopicMetadata, error) {
	const checkName = "check the name with `millstream topic ls`; if a connector, a query or a producer is to create it, "
	limit := c.Duration("timeout")
	deadline := time.Now().Add(limit)
	for attempt := 0; ; attempt++ {
		ctx, cancel := context.WithTimeout(c.Context, limit)
		topics, err := topicsOf(ctx, cl, access.Read, c.Args().Slice())
		cancel()
		missing, ok := errors.AsType[*failure](err)
		switch {
		case !ok || missing.code != exitNotFound:
			return topics, err
		case c.Bool("exit-at-end"):
			return nil, missing.hint(checkName + "repeat this command later")
		case time.Now().After(deadline):
			return nil, missing.because("it was not created within %s", limit).hint(checkName + "wait longer with --timeout")
		case attempt == 0:
			s.notef("%s yet; waiting up to %s for it", printable(missing.what), limit)
		}
		if err := topicLookups.Wait(c.Context, attempt); err != nil {
			return nil, err
		}
	}
}
