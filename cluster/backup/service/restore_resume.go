package service

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// The restore of a topic keeps its progress in the metadata, so that any node can resume it. Before the first write it saves a
// TopicState with all that determines the logs. A later restore with the same plan keeps the topic, and each node skips the logs that
// it has finished. Any other restore replaces the topic.

// surveyKind is the kind of the definitions that hold archive.Plan.Checkpoint under the topic's name.
const surveyKind = "restore-survey"

// identity is all that determines the topic's logs, apart from the time.
func (r *topicRestore) identity() string {
	return fmt.Sprintf("%s %s %t %t %d %s",
		r.plan.Manifest.ID, r.original.Name, r.plan.Local, r.plan.NoExpiry, meta.Newest, r.plan.Fingerprint())
}

// checkWithheld keeps a withheld topic from being served by accident with records that do not fit the rest of the cluster.
func (r *topicRestore) checkWithheld(s archive.TopicState) error {
	risk, hint := s.Risk, "--allow-partial serves it regardless"
	if r.original.Name != r.options.As {
		risk = fmt.Sprintf("the offsets and state of its applications do not fit the records of topic %s", r.original.Name)
	} else if s.Backup != r.plan.Manifest.ID {
		risk = fmt.Sprintf("the rest of the cluster is from backup %s, so the offsets and state of applications may not fit: "+
			"they may skip records or count them twice", s.Backup)
		hint = "name that backup with --id; " + hint
	}
	if s.NotInBackup() {
		hint = s.Remedy(r.options.As)
	}
	switch {
	case !s.Withheld || risk == "":
	case !r.options.AllowPartial:
		return fault.New(fault.InvalidRequest, "topic %s is withheld: %s", r.options.As, risk).WithHint("%s", hint)
	default:
		r.plan.Note("topic %s was withheld: %s", r.options.As, risk)
	}
	return nil
}

// applications lists those that have offsets of the topic in the backup.
func (r *topicRestore) applications() []string {
	offsets := r.plan.Offsets[r.original.Name]
	return slices.DeleteFunc(slices.Sorted(maps.Keys(offsets)), func(group string) bool { return !archive.OfTasks(offsets[group]) })
}

// checkReplaceable protects the applications that read a withheld topic. Its deletion drops their offsets, and leaves their state.
func (r *topicRestore) checkReplaceable() error {
	apps := r.applications()
	if len(apps) == 0 {
		return nil
	}
	const remedy = "reset each with millstream app reset, or drop its SQL query"
	risk := fmt.Sprintf("topic %s cannot be filled in place, so these applications lose their offsets, keep their state, "+
		"and may count records twice: %s", r.options.As, strings.Join(apps, ", "))
	if !r.options.AllowPartial {
		return fault.New(fault.InvalidRequest, "%s", risk).
			WithHint("retry without --local and --no-expiry, when all nodes are up and no replica moves; or %s, and add --allow-partial", remedy)
	}
	r.plan.Note("%s; unless you have done so, %s", risk, remedy)
	return nil
}

// canKeep reports whether the restore can go on in a topic that is marked as restoring.
func (r *topicRestore) canKeep(left *placement.Topic, s archive.TopicState) bool {
	absent := func(id record.MemberID) bool { return !slices.Contains(r.nodes, id) }
	moving := func(p placement.Partition) bool { return len(p.Next) > 0 }
	switch {
	case !r.resumable || len(left.Partitions) != len(r.original.Partitions) || slices.ContainsFunc(left.Partitions, moving):
		return false
	case r.checkMajorities(left) != nil || slices.ContainsFunc(s.Writers, absent): // a replica cannot start on a part of a log
		return false
	case s.Plan != "":
		retention := left.Config.RetentionMs // it counts from the first attempt
		return s.Plan == r.identity() && (retention <= 0 || r.Now().UnixMilli()-s.NowMs < retention/2)
	}
	return s.Withheld && s.Backup == r.plan.Manifest.ID && left.ID == r.original.ID && len(r.restarted) == 0 &&
		(!r.plan.Local || left.Config.Tiering == nil) && (!r.plan.NoExpiry || left.Config.RetentionMs <= 0)
}

// save writes a definition under the topic's name, or drops it for a nil body. It also drops the states of topics that are gone.
func (r *topicRestore) save(ctx context.Context, kind string, body []byte) error {
	if !r.resumable || len(body) > definition.MaxBytes { // a survey of thousands of partitions resumes from an earlier checkpoint
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return backoff.Retry(ctx, retryBackoff, func() (bool, error) {
		t := r.Cluster.Table()
		var changes []definition.Change
		if was, ok := t.Definition(kind, r.options.As); ok || body != nil {
			d := definition.Definition{Kind: kind, Name: r.options.As, Body: body}
			changes = append(changes, definition.Change{Definition: d, Drop: body == nil, Expect: was.Version})
		}
		for _, d := range t.Definitions[archive.TopicStateKind] {
			if topic := t.Topics[d.Name]; d.Name != r.options.As && (topic == nil || !topic.Restoring) {
				changes = append(changes, definition.Change{Definition: d, Drop: true, Expect: d.Version})
			}
		}
		err := r.Define(ctx, changes)
		return err != nil && (errors.Is(err, fault.ConditionFailed) || fault.CodeOf(err).Retryable()), err
	})
}

// forget drops a definition that has served its purpose.
func (r *topicRestore) forget(ctx context.Context, kind string) {
	if err := r.save(ctx, kind, nil); err != nil {
		r.Logger.Warn("the progress of a restore was not dropped", "topic", r.options.As, "err", err)
	}
}
