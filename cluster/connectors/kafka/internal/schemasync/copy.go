package schemasync

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/state/schema"
)

// copyAttempts covers a race with another writer: the running task during a promotion, or another mirror.
const copyAttempts = 8

var copyBackoff = backoff.Policy{Min: 5 * time.Millisecond, Max: 200 * time.Millisecond, Jitter: 0.5}

// settingsTurn says how many subjects' settings one copy may read, and for how long.
type settingsTurn struct {
	subjects int
	time     time.Duration
}

// copied is the result of one copy.
type copied struct {
	*content
	here mirror.SchemaState // before the copy
}

// copyOnce copies the other registry, if there is one. A conflict is an error.
func copyOnce(ctx context.Context, env *site.Env, from source, turn settingsTurn) (result copied, err error) {
	attempts := 0
	err = backoff.Retry(ctx, copyBackoff, func() (retry bool, err error) {
		attempts++
		result, err = tryCopy(ctx, env, from, turn)
		return errors.Is(err, mirror.ErrSchemasChanged) && attempts < copyAttempts, err
	})
	return result, err
}

func tryCopy(ctx context.Context, env *site.Env, from source, turn settingsTurn) (copied, error) {
	target := env.Target.Schemas
	here, c, err := readBoth(ctx, target, from, turn)
	if err != nil || c.Origin == "" {
		return copied{c, here}, err
	}
	if err := addContextConflict(ctx, env, c); err != nil {
		return copied{c, here}, err
	}
	found, err := target.Copy(ctx, here.Revision, c.Snapshot)
	if err == nil && found.Conflicts == nil && found.Absent != nil {
		found, err = removeAbsent(ctx, target, from, c, found)
	}
	if err == nil && found.Conflicts != nil {
		err = conflictError(env.Task.Connector, found.Conflicts[0], here)
	}
	c.omitted.addDifferences(found, c.Snapshot)
	return copied{c, here}, err
}

// readBoth reads this registry first, as mirror.Schemas.Copy demands. Its error counts only if the other cluster has a registry.
func readBoth(ctx context.Context, target mirror.Schemas, from source, turn settingsTurn) (mirror.SchemaState, *content, error) {
	here, errHere := target.State(ctx)
	c, err := from.read(ctx, here)
	switch {
	case err != nil || c.Origin == "":
		return here, c, err
	case errHere != nil:
		return here, c, errHere
	}
	limited, cancel := context.WithTimeout(ctx, turn.time)
	defer cancel()
	from.readSettings(limited, c, turn.subjects)
	return here, c, nil
}

// removeAbsent copies the same content again, with the deletions that the other registry confirms.
func removeAbsent(ctx context.Context, target mirror.Schemas, from source, c *content, found schema.Comparison) (schema.Comparison, error) {
	if c.Removed = from.removed(ctx, c, found.Absent); len(c.Removed) == 0 {
		return found, nil
	}
	here, err := target.State(ctx)
	if err != nil {
		return found, err
	}
	if here.Origin != c.Origin || here.Position != c.Position { // a later snapshot has been copied
		return found, mirror.ErrSchemasChanged
	}
	return target.Copy(ctx, here.Revision, c.Snapshot)
}

// conflictRemedy is conditional, since another mirror or the size of the registry can be the conflict too.
func conflictRemedy(name, conflict string, here mirror.SchemaState) string {
	const (
		condition  = "if a version here is in the way and no record needs it"
		deleteHere = "delete it with `millstream schema delete`, and again with --permanent"
	)
	if strings.HasPrefix(conflict, contextConflict) {
		return fmt.Sprintf("leave them out with `millstream mirror alter %s --exclude RE`; if they use the default context, or all readers "+
			"keep the other registry, %s", name, uncheck)
	}
	if here.Origin == "" || here.Released {
		return condition + ", " + deleteHere
	}
	return fmt.Sprintf("%s, run `millstream mirror pause %s` and `millstream schema adopt`, %s, and resume", condition, name, deleteHere)
}

func conflictError(name, conflict string, here mirror.SchemaState) error {
	return fmt.Errorf("the two schema registries conflict: %s; %s", conflict, conflictRemedy(name, conflict, here))
}

// holdsRecords reports whether records wait after an error. Most clusters with ACLs have no registry, and cannot say so.
func holdsRecords(err error, here mirror.SchemaState) bool {
	return err != nil && (!errors.Is(err, errUndisclosed) || here.Origin != "")
}

// reviewRecords names the topics that need schemas that a copy lacks. The samples must have been taken before the copy.
func (c copied) reviewRecords(ctx context.Context, here mirror.Schemas, s *samples, topics []mirror.Topic) {
	if c.Origin == "" && c.here.Origin != "" { // the other registry is gone, and its schemas have stayed
		return
	}
	if s.review(ctx, here, c.content); c.Origin == "" {
		c.omitted.addValidating(topics)
	}
}

// allPromoted reports whether the mirror has no use for new schemas. A mirror without topics has just begun.
func allPromoted(topics []mirror.Topic) bool {
	return len(topics) > 0 && !slices.ContainsFunc(topics, mirror.Topic.Mirrored)
}
