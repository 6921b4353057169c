package worker

import (
	"context"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/internal/mirrorstatus"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/topology/connect"
)

// promoteWithoutPlugin is the forced promotion of a mirror that is removed, or whose settings or owner are no longer usable. It acts
// with the caller's permissions, and contacts no source. unusable says why.
func (a requester) promoteWithoutPlugin(ctx context.Context, m knownMirror, p mirror.Promote, unusable error) (
	done mirror.Promoted, _ error) {
	stored, warnings, err := a.w.storedForPromotion(ctx, m, p)
	if err != nil {
		return done, err
	}
	attempt := a.w.bare(m.defined)
	attempt.Schemas = a.w.schemaAccess(a.owner, m.ID)
	attempt.Allow = func(_ runner.Use, topic string) error { return a.need(permission{access.Alter, topicNamed(topic)}) }
	target := runner.MirrorCluster(attempt).(mirror.Provider).MirrorTarget()
	all := target.Logs.Topics()
	chosen := func(t mirror.Topic) bool { return len(p.Topics) == 0 || slices.Contains(p.Topics, t.Name) }
	done.Warnings = warnings
	staysMirrored := func(t mirror.Topic) bool { return t.Mirrored() && !chosen(t) }
	// The schemas come first, so that producers find a writable registry once the last topic is writable.
	if !p.EndReverse && !slices.ContainsFunc(all, staysMirrored) {
		warnings, err := target.Schemas.Adopt(ctx)
		if err != nil {
			warnings = append(warnings, fmt.Sprintf("the schema registry may stay read-only: %v; repeat the command", err))
		}
		done.Warnings = append(done.Warnings, warnings...)
	}
	if !m.removed {
		done.Warnings = append(done.Warnings, "the mirror cannot run on this node: "+unusable.Error())
	}
	// The warnings come before the first change, because a repeated request says nothing of topics that an earlier one has promoted.
	all = slices.DeleteFunc(all, func(t mirror.Topic) bool { return !chosen(t) || p.EndReverse && t.Mirrored() })
	done.Warnings = append(done.Warnings, uncheckedWarnings(stored, all, p.EndReverse)...)
	for _, text := range a.unwatchedWarnings(ctx, m) {
		if !slices.Contains(done.Warnings, text) { // both name what a stream may lack
			done.Warnings = append(done.Warnings, text)
		}
	}
	for _, t := range all {
		promoted, err := a.forceTopic(ctx, target.Logs, t, stored, p.EndReverse)
		if err != nil {
			return done, fmt.Errorf("promote topic %s: %w", t.Name, err)
		}
		done.Topics = append(done.Topics, promoted)
	}
	return done, nil
}

// uncheckedWarnings says what topics may lack on either side when they are promoted, or their way back ends, without the source.
func uncheckedWarnings(stored connect.Resume, topics []mirror.Topic, endReverse bool) []string {
	switch readOnly, reversed := unfinished(topics); {
	case endReverse && reversed > 0:
		return []string{"the source was not contacted: it may lack records and group offsets that were written here"}
	case readOnly > 0:
		mirrored := slices.DeleteFunc(slices.Clone(topics), func(t mirror.Topic) bool { return !t.Mirrored() })
		return append(mirrorstatus.LossWarnings(stored.Positions, mirrored),
			"the source was not contacted: it may have later records and group offsets")
	}
	return nil
}

func (a requester) forceTopic(ctx context.Context, logs mirror.Logs, t mirror.Topic, stored connect.Resume, endReverse bool) (
	mirror.PromotedTopic, error) {
	now := a.w.ports.Now()
	promoted := mirror.PromotedTopic{Name: t.Name, Already: !t.Mirrored(), LagRecords: -1}
	var last mirror.TopicProgress
	for i, row := range mirror.LastKnown(stored.Positions, []mirror.Topic{t}, now) {
		if i == 0 {
			last = row
		} else {
			last.Include(row)
		}
	}
	if last.Partitions == t.Partitions && !last.Checked.IsZero() {
		promoted.LagRecords, promoted.LagKnownMs = last.LagRecords, last.Checked.UnixMilli()
	}
	if t.Mirrored() || endReverse {
		if err := logs.Promote(ctx, t, mirror.Promotion{Time: now, Forced: true}); err != nil {
			return promoted, err
		}
	}
	is, _ := logs.Topic(t.Name)
	if is.ID != t.ID || is.Promotion == nil {
		return promoted, mirror.ErrNotMirrored
	}
	promoted.Forced, promoted.Reverse = is.Promotion.Forced, is.Promotion.Reverse
	for _, end := range is.Promotion.Cut {
		promoted.Cut = append(promoted.Cut, int64(end))
	}
	return promoted, nil
}
