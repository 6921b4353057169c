package copier

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	// timePerCheckpoint keeps a mirror's rounds at 100 checkpoints a second, however many partitions it has.
	timePerCheckpoint = 10 * time.Millisecond
	// idleRounds is the number of rounds after which a checkpoint is stored only for its times.
	idleRounds = 12
	// storedTogether keeps the source offsets of one request near a megabyte.
	storedTogether = 2000
)

// checkpoints are stored at once when a stop, a loss or an outage begins, and otherwise in rounds.
type checkpoints struct {
	storing bool
	round   time.Time
	counter uint64   // the Position.At of the last request
	gone    []string // source partitions to delete
}

// roundTime returns the time between two rounds of a mirror with this many partitions.
func roundTime(refresh time.Duration, partitions int) time.Duration {
	return max(refresh, time.Second, time.Duration(partitions)*timePerCheckpoint)
}

// adoptCheckpoints continues the counter, and finds the checkpoints of topics that have been deleted here.
func (c *copier) adoptCheckpoints() {
	for where, stored := range c.env.Stored {
		rest, mine := strings.CutPrefix(where, mirror.CheckpointPrefix)
		if !mine {
			continue
		}
		c.checkpoints.counter = max(c.checkpoints.counter, stored.At[0])
		name, number, _ := strings.Cut(rest, "/")
		n, err := strconv.Atoi(number)
		if _, exists := c.env.Target.Logs.Topic(name); !exists && err == nil && c.env.Owns(name, n) {
			c.checkpoints.gone = append(c.checkpoints.gone, where)
		}
	}
}

// dueInRound reports whether a round stores the partition's checkpoint.
func (p *partition) dueInRound(now time.Time, idle time.Duration) bool {
	c := p.checkpoint()
	if now.Sub(p.savedAt) < idle {
		c.CheckedMs, c.CompleteMs = p.saved.CheckedMs, p.saved.CompleteMs
	}
	return c != p.saved
}

func (c *copier) dueCheckpoints(now time.Time) (due []*partition) {
	every := roundTime(c.refresh, c.total)
	round := now.Sub(c.checkpoints.round) >= every
	for _, t := range c.ordered {
		for _, p := range t.parts {
			if len(due) == storedTogether {
				return due
			}
			urgent := p.durable < p.revision || p.urgent && p.checkpoint() != p.saved
			// In a round that takes several requests, the first partitions must not come again before the last.
			inRound := round && t.selected && now.Sub(p.savedAt) >= every/2 && p.dueInRound(now, idleRounds*every)
			if p.urgent = false; urgent || inRound {
				due = append(due, p)
			}
		}
	}
	if round {
		c.checkpoints.round = now
	}
	return due
}

func (c *copier) startCheckpoints(ctx context.Context, now time.Time) {
	if c.checkpoints.storing {
		return
	}
	parts := c.dueCheckpoints(now)
	if len(parts)+len(c.checkpoints.gone) == 0 {
		return
	}
	c.checkpoints.counter++
	at := connect.Mark{c.checkpoints.counter}
	var positions []connect.Position
	for _, where := range c.checkpoints.gone {
		positions = append(positions, connect.Position{Where: where, At: at, Gone: true})
	}
	revisions := make([]int, len(parts))
	for i, p := range parts {
		p.saved, p.savedAt, revisions[i] = p.checkpoint(), now, p.revision
		positions = append(positions, connect.Position{Where: mirror.CheckpointName(p.Partition), At: at, Note: p.saved.Note()})
	}
	c.checkpoints.storing, c.checkpoints.gone = true, nil
	c.start(ctx, func() result {
		err := c.env.Store(ctx, positions...)
		return func(time.Time) {
			if err != nil {
				if ctx.Err() == nil {
					c.failure = fmt.Errorf("store the checkpoints of the copy: %w", err)
				}
				return
			}
			c.checkpoints.storing, c.sweepDue = false, true
			for i, p := range parts {
				p.durable = revisions[i]
			}
		}
	})
}
