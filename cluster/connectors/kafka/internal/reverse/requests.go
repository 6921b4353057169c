package reverse

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// unknownOperations is what a cluster reports that does not tell what a user may do.
const unknownOperations = math.MinInt32

// Permitted checks that the mirror may write topics of the other cluster. The warnings say what would not be kept.
func Permitted(ctx context.Context, env *site.Env, topics []string) (warnings []string, _ error) {
	if len(topics) == 0 {
		return nil, nil
	}
	req := kmsg.NewPtrMetadataRequest()
	req.IncludeTopicAuthorizedOperations = true
	for i := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topics[i]})
	}
	resp, err := req.RequestWith(ctx, env.Source)
	if err != nil {
		return nil, fmt.Errorf("ask the other cluster what the mirror may do: %w", err)
	}
	var denied []string
	for _, t := range resp.Topics {
		known := t.Topic != nil && t.ErrorCode == 0 && t.AuthorizedOperations != unknownOperations && t.AuthorizedOperations != 0
		if known && t.AuthorizedOperations&(1<<kmsg.ACLOperationWrite) == 0 {
			denied = append(denied, *t.Topic)
		}
	}
	if len(denied) > 0 {
		return nil, fmt.Errorf("the mirror's user may not write %s in the other cluster: allow it there", strings.Join(few(denied), ", "))
	}
	if _, err := newProducer(ctx, env.Source); err != nil {
		return nil, fmt.Errorf("%w; allow the mirror's user idempotent writes there", err)
	}
	// Without the settings, the task warns at its first write.
	described, _ := kadm.NewClient(env.Source).DescribeTopicConfigs(ctx, topics...)
	for _, t := range described {
		stamps := func(c kadm.Config) bool {
			return c.Key == "message.timestamp.type" && c.MaybeValue() == "LogAppendTime"
		}
		if slices.ContainsFunc(t.Configs, stamps) {
			warnings = append(warnings, timesReplaced(t.Name))
		}
	}
	return few(warnings), nil
}

// examined returns all partitions of topics, as a task would find them with the stored source offsets.
func examined(ctx context.Context, env *site.Env, topics []mirror.Topic) (parts []*partition) {
	for _, t := range topics {
		for n := range t.Partitions {
			parts = append(parts, newPartition(t, n, env.Stored[ledgerKey(t.Partition(n))], env.Task.Now()))
		}
	}
	examine(ctx, env, parts)
	return parts
}

// Possible returns a line for each reason why the way back cannot begin for topics, which have a Promotion. The old topics must end at
// the cut, or where an earlier way back has ended. With force, records may have been deleted here since.
func Possible(ctx context.Context, env *site.Env, topics []mirror.Topic, force bool) (obstacles []string) {
	for _, p := range examined(ctx, env, topics) {
		if t := p.obstacle(); t.state != "" {
			obstacles = slices.Compact(append(obstacles, p.named(t)))
		} else if p.Missed > 0 && !force {
			obstacles = append(obstacles, fmt.Sprintf("%s of %s/%d after the cut had been deleted here: to copy the rest, add --force",
				site.Count(p.Missed, "offset"), p.Topic, p.Number))
		}
	}
	return obstacles
}

// Finish copies the groups of reversed topics once more. missing has a line for everything that the other cluster still lacks. If it has
// all records, the topics must also stand still here for a time, which may be 0.
func Finish(ctx context.Context, env *site.Env, topics []mirror.Topic, still time.Duration) (missing, warnings []string) {
	found := examined(ctx, env, topics)
	errs, parts := make([]error, len(found)), make([]partition, len(found))
	site.Each(len(found), parallel, func(i int) { errs[i] = found[i].passGaps(ctx, env.Target.Logs, partitionBytes) })
	for i, p := range found {
		if t := p.incompleteness(errs[i]); t.state != "" {
			missing = append(missing, fmt.Sprintf("%s/%d %s", p.Topic, p.Number, t.reason))
		}
		missing, parts[i] = append(missing, p.losses()...), *p
	}
	if len(missing) == 0 && len(parts) > 0 && still > 0 {
		missing = stillWritten(ctx, env.Target.Logs, parts, still)
	}
	round, err := newGroupCopier(env).copy(ctx, parts)
	behind := func(p partition) bool { return round.partitions[p.Partition].behind > 0 }
	switch {
	case err != nil:
		missing = append(missing, err.Error())
	case round.incomplete || slices.ContainsFunc(parts, behind):
		return slices.Concat(missing, round.warnings, []string{"some offsets of groups are not copied back yet"}), nil
	}
	if warnings = few(round.warnings); len(round.active) > 0 {
		warnings = append(warnings, fmt.Sprintf("groups still have members here: %s. What they commit from now on is not copied back, so "+
			"they repeat those records in the other cluster", strings.Join(few(round.active), ", ")))
	}
	return missing, warnings
}

// incompleteness returns why the other cluster may lack records of an examined partition. readErr is that of passGaps.
func (p *partition) incompleteness(readErr error) trouble {
	// The source offsets of a request are older than its look at the old log. So what a task has sent since looks like a foreign write.
	mayBeOvertaken := p.Stop == foreignWrite && p.dirty && p.lag() > 0
	switch t := p.obstacle(); {
	case mayBeOvertaken:
		return waiting("is still being copied back, or has been written by others in the other cluster")
	case t.state != "":
		return t
	case readErr != nil:
		return unreadableHere(readErr)
	case p.lag() > 0:
		return waiting("has %s not copied back yet", site.Count(p.lag(), "offset"))
	}
	return trouble{}
}

// stillWritten waits for a time, and returns a line for each partition that has grown meanwhile. The way back of a slow producer has
// no lag at most moments.
func stillWritten(ctx context.Context, logs mirror.Logs, parts []partition, still time.Duration) (lines []string) {
	if err := backoff.Sleep(ctx, still); err != nil {
		return []string{err.Error()}
	}
	names := make([]mirror.Partition, len(parts))
	for i := range parts {
		names[i] = parts[i].Partition
	}
	for i, r := range logs.Ranges(ctx, names) {
		if p := &parts[i]; r.Err != nil {
			lines = append(lines, fmt.Sprintf("%s/%d %s", p.Topic, p.Number, unreadableHere(r.Err).reason))
		} else if r.End != p.end {
			lines = append(lines, fmt.Sprintf("producers still write to %s/%d here", p.Topic, p.Number))
		}
	}
	return lines
}

// passGaps moves Next over markers and aborted records, which a task stores only now and then.
func (p *partition) passGaps(ctx context.Context, logs mirror.Logs, readBytes int) error {
	for p.mappable && p.Next < p.end {
		read := logs.Read(ctx, []mirror.Read{p.readNext(readBytes)}, readBytes, 0)[0]
		for _, err := range recordsFrom(read.Batches, p.Next) {
			return errors.Join(read.Err, err)
		}
		if read.Err != nil || read.Next <= p.Next {
			return read.Err
		}
		p.Next, p.Epoch = read.Next, read.Epoch
	}
	return nil
}

// HasBegun reports whether a task had worked on the way back of a topic when env was made.
func HasBegun(env *site.Env, t mirror.Topic) bool {
	for n := range t.Partitions {
		if _, found, _ := parseLedger(env.Stored[ledgerKey(t.Partition(n))].Note, t.Partition(n)); found {
			return true
		}
	}
	return false
}

// WrittenByOthers returns a text for each partition of a reversed topic whose old log has records that are not those of the way back. ends
// has their ends, and stored must have been read later: a task stores where a batch will end before it sends it.
func WrittenByOthers(stored map[string]connect.Position, t mirror.Topic, ends []record.Offset) (places []string) {
	for n, end := range ends[:min(len(ends), t.Partitions)] {
		p := newPartition(t, n, stored[ledgerKey(t.Partition(n))], time.Time{})
		explained := end <= p.last().There || slices.ContainsFunc(p.Intents, func(in intent) bool { return end <= in.There })
		if p.Stop == foreignWrite || !explained {
			places = append(places, fmt.Sprintf("partition %d from offset %d", n, p.last().There))
		}
	}
	return places
}

// Losses returns what the other cluster may lack although the way back of promoted topics had gone past it when env was made.
func Losses(env *site.Env, topics []mirror.Topic) (all []string) {
	for _, t := range topics {
		for n := range t.Partitions {
			all = append(all, newPartition(t, n, env.Stored[ledgerKey(t.Partition(n))], time.Time{}).losses()...)
		}
	}
	return few(all)
}
