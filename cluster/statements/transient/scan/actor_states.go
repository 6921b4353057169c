package scan

// A call of an actor returns when its transaction's marker is in the topic of replies. The marker in the changelog may come a moment later,
// and until then a read_committed reader does not see the state. So a query waits for the transactions that are open when it starts. A task
// writes its changelog only while it commits, so that takes milliseconds.

import (
	"context"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// commitPatience bounds that wait: the transaction of a killed task stays open until the task starts again.
const commitPatience = 2 * time.Second

var commitBackoff = backoff.Policy{Min: 200 * time.Microsecond, Max: 50 * time.Millisecond}

func (s *Scanner) hasActorStates(topic string) bool {
	return slices.ContainsFunc(s.Inputs, func(in source.Source) bool { return in.Topic == topic && source.HasActorStates(in) })
}

// boundsAfterCommits is bounds with ends at or after the present high watermarks. If that takes too long, it warns.
func (s *Scanner) boundsAfterCommits(ctx context.Context, topic string) (bounds, error) {
	n := len(s.Topics[topic].Partitions)
	ask := s.offsetQueries(topic, broker.TimestampLatest, broker.TimestampEarliest, broker.TimestampLatest)
	for p := range n {
		ask[p].ReadCommitted = false
	}
	all, err := s.listOffsets(ctx, ask)
	if err != nil {
		return bounds{}, err
	}
	goals, b := all[:n], bounds{starts: all[n : 2*n], ends: all[2*n:]}
	reached := func(end, goal broker.OffsetAnswer) bool { return end.Offset >= goal.Offset }
	for began, pause := time.Now(), commitBackoff.Min; !slices.EqualFunc(b.ends, goals, reached); pause = commitBackoff.Next(pause) {
		if time.Since(began) > commitPatience {
			s.Owner.Warn("a commit of the actors in topic " + topic + " has not ended, so the result may lack the effects of their last calls; " +
				"try again when their application runs")
			break
		}
		if err := backoff.Sleep(ctx, pause); err != nil {
			return bounds{}, err
		}
		if b, err = s.bounds(ctx, topic); err != nil {
			return bounds{}, err
		}
	}
	return b, nil
}
