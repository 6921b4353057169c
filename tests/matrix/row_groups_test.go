//go:build integration && linux

package matrix

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/proto/backoff"
)

var groupReactions = []reaction{{
	to: at("trim", "retention"), says: "consumer: .*OFFSET_OUT_OF_RANGE", loses: true,
	effect: "Consumers get `OFFSET_OUT_OF_RANGE`, and follow their `auto.offset.reset`.",
	remedy: "With `none`: `millstream group reset NAME --to-start --execute`", fix: fixOf((*consumerGroup).startOver),
}}

var _ = addRow(row{
	name: "classic", title: "Classic groups", group: groups, atLeastOnce: true, reactions: groupReactions,
	passesBytes: true, isExternal: true, redelivers: true,
	new: func(p *place) feature { return &consumerGroup{place: p} },
})

var _ = addRow(row{
	name: "consumer", title: "Consumer groups of KIP-848", group: groups, atLeastOnce: true, reactions: groupReactions,
	passesBytes: true, isExternal: true, redelivers: true,
	new: func(p *place) feature { return &consumerGroup{place: p, options: []kgo.Opt{kgo.ServerSideBalancer()}} },
})

// consumerGroup has two members, which commit what they have received.
type consumerGroup struct {
	*place
	receipts
	options []kgo.Opt
	members [2]background
}

func (g *consumerGroup) startClients() error { return g.resume() }

func (g *consumerGroup) stopClients() {
	g.closeProducer()
	_ = g.pause() // it has no errors
}

func (g *consumerGroup) pause() error {
	for i := range g.members {
		g.members[i].finish()
		g.tell(memberName(i), nil)
	}
	return nil
}

func memberName(i int) string { return []string{"first", "second"}[i] + " consumer" }

func (g *consumerGroup) resume() error {
	options := append([]kgo.Opt{
		kgo.ConsumerGroup(g.name), kgo.ConsumeTopics(g.name), kgo.DisableAutoCommit(), kgo.ConsumeResetOffset(kgo.NoResetOffset().AtStart()),
		kgo.SessionTimeout(10 * time.Second),
	}, g.options...)
	for i := range g.members {
		g.members[i].begin(g.ctx, func(ctx context.Context) {
			g.consume(ctx, memberName(i), options, func(c *kgo.Client, records []*kgo.Record) error {
				for _, r := range records {
					g.add(r.Value)
				}
				return c.CommitRecords(ctx, records...)
			})
		})
	}
	return nil
}

func (g *consumerGroup) resetOffsets() error {
	return g.admin.do("group", "reset", g.name, "--to-start", "--execute")
}

func (g *consumerGroup) startOver() error {
	return inOrder(g.pause, func() error { return retry(g.ctx, g.resetOffsets) }, g.resume)
}

// consume polls until ctx ends. After an error it begins with a new client, as a program does that its supervisor restarts.
func (p *place) consume(ctx context.Context, member string, options []kgo.Opt, handle func(*kgo.Client, []*kgo.Record) error) {
	// The share consumer of franz-go 1.22 does not refresh its metadata after a time-out, and so would stay with a frozen node.
	options = append([]kgo.Opt{kgo.MetadataMaxAge(5 * time.Second)}, options...)
	for pause := time.Duration(0); backoff.Sleep(ctx, pause) == nil; pause = 2 * time.Second {
		c, err := p.kafka(options...)
		if err != nil {
			p.tell(member, err)
			return
		}
		for err == nil {
			err = poll(ctx, c, handle)
			p.tell(member, err)
		}
		c.Close()
	}
}

func poll(ctx context.Context, c *kgo.Client, handle func(*kgo.Client, []*kgo.Record) error) error {
	const quiet = 5 * time.Second // without an error, which ends the last one's complaint
	waiting, cancel := context.WithTimeout(ctx, quiet)
	defer cancel()
	fetches := c.PollFetches(waiting)
	for _, failed := range fetches.Errors() {
		_, rejoins := errors.AsType[*kgo.ErrGroupSession](failed.Err)
		isDenied := errors.Is(failed.Err, kerr.GroupAuthorizationFailed)
		if !errors.Is(failed.Err, context.DeadlineExceeded) && (!rejoins || isDenied) {
			return failed.Err
		}
	}
	if fetches.NumRecords() == 0 {
		return nil
	}
	err := handle(c, fetches.Records())
	if errors.Is(err, kerr.RebalanceInProgress) || errors.Is(err, kerr.IllegalGeneration) || errors.Is(err, kerr.StaleMemberEpoch) {
		return nil // another member gets the records again
	}
	return err
}
