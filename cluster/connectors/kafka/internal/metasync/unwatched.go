package metasync

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/topology/connect"
)

// Stage says why no task watches a mirror.
type Stage int

// A mirror that is Idle is paused, or cannot start. The settings of the others cannot be altered any more.
const (
	Idle Stage = iota
	Removing
	Removed
)

// Unwatched returns what the stored marks warn of, for a mirror that does not run or is about to be removed: late groups, also those that
// have yet to commit, and grown topics. It stores nothing, and env.Source may be nil. With an error, some may be missing.
func Unwatched(ctx context.Context, env *site.Env, stage Stage) ([]string, error) {
	w, err := lookOnce(ctx, env, env.Target.Logs.Topics(), stage)
	ending := ""
	if stage == Idle {
		ending = endGrowthWarning
	}
	grown, _ := growthWarnings(ctx, env, w.memory, ending) // only storing can fail
	return slices.Concat(limited(w.issues.allLines()), limited(w.undecided.allLines()), grown), err
}

// ReturningGroups warns of the groups that may have skipped records in topics whose way back ends.
func ReturningGroups(ctx context.Context, env *site.Env, reversed []mirror.Topic) (warnings []string) {
	w, err := lookOnce(ctx, env, reversed, Idle)
	for _, line := range limited(w.issues.allLines()) {
		warnings = append(warnings, line+". If it moves back instead, check that it has those offsets in the other cluster")
	}
	if err != nil {
		warnings = append(warnings, err.Error())
	}
	return warnings
}

func lookOnce(ctx context.Context, env *site.Env, topics []mirror.Topic, stage Stage) (*lateWatch, error) {
	current := *env
	stored, storedErr := env.Target.Offsets.Stored(ctx) // a task may have marked a group since the request began
	if storedErr == nil {
		current.Stored = stored
	}
	m := newMemory(&current)
	m.store = nil
	w, _ := promotedWatch(ctx, env, m) // only storing can fail
	w.topics, w.removed = topics, stage == Removed
	if unread, _ := w.run(ctx); unread != nil || storedErr != nil {
		return w, uncheckedCommits(cmp.Or(unread, storedErr))
	}
	return w, nil
}

func uncheckedCommits(err error) error {
	return fmt.Errorf("whether consumers have skipped records is unknown, because the groups here cannot be read: %w", err)
}

// NeverCopied reports whether a mirror's source offsets lack a record that a group has had a copied offset in a partition's topic. A mirror
// that was added after the topic's promotion gets false until it has recorded the groups here.
func NeverCopied(stored map[string]connect.Position, group string, p mirror.Partition) bool {
	mark := topicMark(p.ID)
	isKnown := stored[prefixTopic+p.Topic].Note == noteSelected || stored[reviewKey(mark)].Note != ""
	return isKnown && !slices.Contains(strings.Fields(stored[groupKey(group)].Note), mark)
}

// MayHaveSkipped reports whether a mirror's source offsets mark a group as a suspect in a partition's topic. Members are about to end the
// mark of a late copy.
func MayHaveSkipped(stored map[string]connect.Position, g mirror.Group, p mirror.Partition) bool {
	marks, mark := strings.Fields(stored[groupKey(g.Name)].Note), topicMark(p.ID)
	if !slices.Contains(marks, latePrefix+mark) {
		return slices.Contains(marks, earlyPrefix+mark)
	}
	membersContinue := g.OnlyMembersCommit && !strings.Contains(stored[copiesKey(mark, g.Name)].Note, noteSimple)
	return !membersContinue || slices.Contains(marks, earlyPrefix+mark)
}
