//go:build integration && linux

package matrix

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var _ = addRow(row{
	name: "share", title: "Share groups", group: groups, atLeastOnce: true,
	passesBytes: true, isExternal: true, redelivers: true,
	new:       func(p *place) feature { return &shareGroup{place: p} },
	reactions: []reaction{missedByQueue},
})

type shareGroup struct {
	*place
	receipts
	member background
}

func (g *shareGroup) create() error {
	return g.admin.insist("group", "config", g.name, "--set", "share.auto.offset.reset=earliest")
}

func (g *shareGroup) startClients() error { return g.resume() }

func (g *shareGroup) stopClients() {
	g.closeProducer()
	_ = g.pause() // it has no errors
}

func (g *shareGroup) pause() error {
	g.member.finish()
	g.tell("consumer", nil)
	return nil
}

func (g *shareGroup) resume() error {
	g.member.begin(g.ctx, func(ctx context.Context) {
		g.consume(ctx, "consumer", []kgo.Opt{kgo.ShareGroup(g.name), kgo.ConsumeTopics(g.name)}, func(c *kgo.Client, rs []*kgo.Record) error {
			for _, r := range rs {
				g.add(r.Value)
				r.Ack(kgo.AckAccept)
			}
			// After a retriable error, franz-go 1.22 may send an acknowledgement again only with its next poll.
			ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
			defer cancel()
			_ = c.FlushAcks(ctx) // its only error is that of ctx
			return nil
		})
	})
	return nil
}

func (g *shareGroup) resetOffsets() error {
	return g.admin.do("group", "reset", g.name, "--to-start", "--execute")
}
