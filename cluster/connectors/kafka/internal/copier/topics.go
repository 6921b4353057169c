package copier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
)

const (
	// missingTime is how long a topic, or some of its partitions, must be missing to count as gone. A broker that has just started may
	// know none.
	missingTime = time.Second
	// surveyTimeout ends the wait for a broker that accepts requests and never responds.
	surveyTimeout = 10 * time.Second
)

// followTopics takes over what has changed in this cluster's metadata.
func (c *copier) followTopics(now time.Time) {
	ordered, total, owned := c.ordered[:0], 0, 0
	for _, local := range c.env.Target.Logs.Topics() {
		t := c.topics[local.Name]
		if t != nil && (t.ID != local.ID || !local.Mirrored()) {
			c.closeTopic(t, t.ID != local.ID)
			t = nil
		}
		if !local.Mirrored() {
			continue
		}
		if t == nil {
			t = &topic{selected: c.env.HasTopic(local.Name), refresh: c.refresh, elsewhere: replacedElsewhere(c.env, c.env.Stored, local)}
			c.topics[local.Name] = t
		}
		known := t.Partitions
		t.Topic, ordered = local, append(ordered, t)
		for _, p := range t.parts {
			p.judgeHoles(now)
		}
		for n := known; n < local.Partitions; n++ {
			if c.env.Owns(local.Name, n) {
				stored, _ := mirror.StoredCheckpoint(c.env.Stored, local.Partition(n))
				if p := newPartition(t, n, stored); !t.selected {
					p.phase = closed
				}
			}
		}
		if t.selected {
			total, owned = total+local.Partitions, owned+len(t.parts)
		}
	}
	if c.ordered, c.total = ordered, total; len(ordered) < len(c.topics) {
		c.closeDeleted()
	}
	// A task with few partitions leaves the rest of the rate to the others.
	c.rate.perSecond = float64(c.env.Task.Config.Int(site.KeyBytesPerSecond)) * float64(max(owned, 1)) / float64(max(total, 1))
}

func (c *copier) closeDeleted() {
	present := make(map[*topic]bool, len(c.ordered))
	for _, t := range c.ordered {
		present[t] = true
	}
	for _, t := range c.topics {
		if !present[t] {
			c.closeTopic(t, true)
		}
	}
}

func (c *copier) closeTopic(t *topic, deleted bool) {
	delete(c.topics, t.Name)
	for _, p := range t.parts {
		p.discard()
		p.phase = closed
		if c.relink(time.Time{}, p); deleted {
			c.checkpoints.gone = append(c.checkpoints.gone, mirror.CheckpointName(p.Partition))
		}
	}
}

// rounds are the requests of one kind that repeat in each refresh interval.
type rounds struct {
	running bool
	last    time.Time
}

// startSurvey asks for the other cluster's metadata.
func (c *copier) startSurvey(ctx context.Context, now time.Time, needed bool) {
	if c.surveys.running || !needed && now.Sub(c.surveys.last) < c.refresh {
		return
	}
	var (
		names []string
		parts [][]*partition // those that exist now: an earlier response would not have a later one
	)
	for _, t := range c.ordered {
		if t.selected && len(t.parts) > 0 {
			names, parts = append(names, t.Name), append(parts, t.parts)
		}
	}
	if names == nil {
		return
	}
	c.surveys.running = true
	c.start(ctx, func() result {
		ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
		defer cancel()
		listing, err := site.ListTopics(ctx, c.source, names)
		return func(now time.Time) {
			c.surveys, c.sweepDue = rounds{last: now}, true
			for _, ofTopic := range parts {
				if ofTopic[0].phase != closed {
					surveyed(now, ofTopic, listing, err)
				}
				for _, p := range ofTopic {
					c.relink(now, p)
				}
			}
		}
	})
}

// surveyed takes the metadata for the partitions of one topic.
func surveyed(now time.Time, parts []*partition, l site.Listing, err error) {
	t := parts[0].topic
	there := l.Topics[t.Name]
	var stop mirror.Stop
	lacking := there.Missing() || hasShrunk(t.Topic, there)
	if err == nil {
		stop, err = listedStop(t.Topic, l), there.Err
		if !lacking {
			t.missingSince = time.Time{}
		} else if t.missingSince.IsZero() {
			t.missingSince = now
		}
	}
	if lacking && Cause(stop.Cause) != OtherCluster && now.Sub(t.missingSince) < missingTime {
		stop = mirror.Stop{}
	}
	otherID := err == nil && there.ID != t.sourceID
	if otherID {
		t.sourceID = there.ID
	}
	for _, p := range parts {
		switch {
		case stop.Cause != "":
			if p.discard(); Cause(p.Stop.Cause) != Diverged { // that stop needs proof to end
				p.setStop(stop)
			}
			p.halt(now)
			p.leader = noLeader
		case err != nil && p.leader.Leader != site.NoLeader: // its own requests tell
		case err != nil:
			p.sourceFailed(now, unwrapListing(err))
		case int(p.Number) >= len(there.Partitions):
			p.sourceFailed(now, kerr.UnknownTopicOrPartition)
		default:
			if otherID {
				p.recheck()
			}
			p.listed(now, there.Partitions[p.Number])
		}
	}
}

// unwrapListing leaves out what the mirror was doing, which does not help with an outage.
func unwrapListing(err error) error {
	if _, isCode := errors.AsType[*kerr.Error](err); isCode || errors.Unwrap(err) == nil {
		return err
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("no response within %v", surveyTimeout)
	}
	return errors.Unwrap(err)
}

// startExamination examines some of a broker's unchecked partitions.
func (c *copier) startExamination(ctx context.Context, now time.Time, b *broker, parts []*partition) {
	if b.examining || !c.rate.allows(now) {
		return
	}
	parts = longestAgo(parts, examinedTogether, func(p *partition) time.Time { return p.retryAt })
	subjects, numbers := make([]*subject, len(parts)), make([]int, len(parts))
	for i, p := range parts {
		p.phase, p.examinations = examining, p.examinations+1
		subjects[i], numbers[i] = p.subject(), p.examinations
	}
	b.examining, b.examiningSince = true, now
	c.start(ctx, func() result {
		e := newExaminer(c.env, b.id)
		e.examine(ctx, subjects)
		readStartNotes(ctx, c.env, subjects)
		return func(now time.Time) {
			b.examining, c.sweepDue = false, true
			c.rate.charge(now, e.fetched)
			var passed []int
			for i, p := range parts {
				if p.phase == examining && p.examinations == numbers[i] && p.examined(now, subjects[i]) {
					passed = append(passed, i)
				}
			}
			for _, i := range passed {
				parts[i].resume(now, subjects[i])
			}
			for _, p := range parts {
				c.relink(now, p)
				if p.topic.diverged == p {
					c.haltTopic(now, p.topic)
				}
			}
		}
	})
}

func (c *copier) haltTopic(now time.Time, t *topic) {
	for _, p := range t.parts {
		if p.discard(); p.phase == fetching {
			p.halt(now)
		}
		c.relink(now, p)
	}
}

// longestAgo returns up to n partitions with the earliest times, in their order. Those that are due often cannot keep the others out.
func longestAgo(parts []*partition, n int, at func(*partition) time.Time) []*partition {
	if len(parts) <= n {
		return parts
	}
	due := slices.SortedStableFunc(slices.Values(parts), func(a, b *partition) int { return at(a).Compare(at(b)) })[:n]
	slices.SortStableFunc(due, func(a, b *partition) int { return cmp.Compare(a.Topic, b.Topic) })
	return due
}
