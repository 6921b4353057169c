package reverse

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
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
			obstacles = append(obstacles, fmt.Sprintf("%s/%d %s", p.Topic, p.Number, t.reason))
		} else if p.Missed > 0 && !force {
			obstacles = append(obstacles, fmt.Sprintf("%d offsets of %s/%d after the cut have been deleted here: to copy the rest, add --force",
				p.Missed, p.Topic, p.Number))
		}
	}
	return obstacles
}

// Finish copies the groups of reversed topics once more. missing has a line for everything that the other cluster still lacks.
func Finish(ctx context.Context, env *site.Env, topics []mirror.Topic) (missing, warnings []string) {
	var parts []partition
	for _, p := range examined(ctx, env, topics) {
		if t := p.obstacle(); t.state != "" {
			missing = append(missing, fmt.Sprintf("%s/%d %s", p.Topic, p.Number, t.reason))
		} else if err := p.passGaps(ctx, env.Target.Logs); err != nil {
			missing = append(missing, fmt.Sprintf("%s/%d cannot be read in this cluster: %v", p.Topic, p.Number, err))
		} else if p.lag() > 0 {
			missing = append(missing, fmt.Sprintf("%s/%d has %d offsets that are not copied back yet", p.Topic, p.Number, p.lag()))
		}
		missing, parts = append(missing, p.losses()...), append(parts, *p)
	}
	round, err := newGroupCopier(env).copy(ctx, parts)
	behind := func(p partition) bool { return round.partitions[p.Partition].behind > 0 }
	switch {
	case err != nil:
		missing = append(missing, err.Error())
	case round.incomplete || slices.ContainsFunc(parts, behind):
		return slices.Concat(missing, round.warnings, []string{"some offsets of groups are not copied back yet"}), nil
	}
	return missing, few(round.warnings)
}

// passGaps moves Next over markers and aborted records, which a task stores only now and then.
func (p *partition) passGaps(ctx context.Context, logs mirror.Logs) error {
	for p.Next < p.end {
		read := logs.Read(ctx, []mirror.Read{{Partition: p.Partition, From: p.Next, MaxBytes: partitionBytes}}, partitionBytes, 0)[0]
		for _, err := range recordsFrom(read.Batches, p.Next) {
			return errors.Join(read.Err, err)
		}
		if read.Err != nil || read.Next <= p.Next {
			return read.Err
		}
		p.Next = read.Next
	}
	return nil
}

// HasBegun reports whether records of a topic had been copied back, or were about to be, when env was made.
func HasBegun(env *site.Env, t mirror.Topic) bool {
	for n := range t.Partitions {
		if l, found, _ := parseLedger(env.Stored[ledgerKey(t.Partition(n))].Note, t.Partition(n)); found && l.Producer != nil {
			return true
		}
	}
	return false
}
