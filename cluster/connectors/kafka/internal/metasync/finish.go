package metasync

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
)

// ErrBehind is in the chain of an error of Finish if nothing is wrong but that groups are beyond the records that are copied so far.
var ErrBehind = errors.New("the mirror has not caught up")

// finishAttempts cover a coordinator that moves and a transaction that is being committed. Producers stand still meanwhile.
const finishAttempts = 6

var finishBackoff = backoff.Policy{Min: 50 * time.Millisecond, Max: time.Second}

// Finish is the last refresh before a promotion. It creates the topics that are missing, and brings partitions, settings and groups up to
// date. No topics stands for all selected ones. It may run beside the task and be repeated. It fails if a topic, a partition or a
// group's offset that should be here is not.
func Finish(ctx context.Context, env *site.Env, topics []string) (warnings []string, err error) {
	if env.Source == nil {
		return nil, errors.New("topics, settings and groups cannot be copied once more: the other cluster is unreachable")
	}
	var p *pass
	attempts := 0
	err = backoff.Retry(ctx, finishBackoff, func() (retry bool, err error) {
		p = newPass(env, newMemory(env), topics)
		attempts++
		err = p.finish(ctx)
		return attempts < finishAttempts && err == nil && p.issues.any(func(i issue) bool { return i.blocks && i.retriable }), err
	})
	if err = errors.Join(err, ctx.Err()); err != nil {
		return nil, err
	}
	if len(p.followed) > 0 && hidesGroups(ctx, env.Source) {
		p.issues.addGeneral(hiddenGroups)
	}
	warnings = limited(p.lines(func(i issue) bool { return !i.blocks }))
	if failures := p.lines(func(i issue) bool { return i.blocks && !i.behind }); len(failures) > 0 {
		return warnings, errors.New(joinFirst(failures))
	}
	if behind := p.lines(func(i issue) bool { return i.behind }); len(behind) > 0 {
		return warnings, fmt.Errorf("%w: %s", ErrBehind, joinFirst(behind))
	}
	return warnings, nil
}

func (p *pass) finish(ctx context.Context) error {
	if err := p.survey(ctx); err != nil {
		return err
	}
	p.checkUnselectedTopics()
	if err := p.copyTopics(ctx); err != nil || len(p.followed) == 0 {
		return err
	}
	if _, err := (&groupPass{pass: p, final: true}).run(ctx); err != nil { // first, since a forced promotion has little time
		return err
	}
	asked := map[record.TopicID]int{}
	if err := p.rememberGrowths(ctx, asked); err != nil {
		return err
	}
	p.nameUnanswered(ctx, asked)
	p.nameGrowths(ctx, slices.Collect(maps.Values(p.followed)), endGrowthWarning)
	return nil
}

func joinFirst(lines []string) string {
	if more := len(lines) - namesInWarning; more > 0 {
		lines = append(lines[:namesInWarning], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(lines, ". Also, ")
}
