package statements

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/format"
)

// leaderless has one topic, which has no leader and on which nobody has a right.
type leaderless struct{ broker.Port }

func (leaderless) Topics(broker.Who) []broker.Topic {
	return []broker.Topic{{Name: "hidden.public.orders"}}
}

func (p leaderless) Topic(who broker.Who, _ broker.TopicRef) (broker.Topic, error) {
	return p.Topics(who)[0], nil
}

func (leaderless) Operations(broker.Who, access.Resource) (none access.Operations) { return none }

func (leaderless) ListOffsets(_ broker.Who, _ []broker.OffsetQuery, _ time.Time, done func([]broker.OffsetAnswer)) {
	done([]broker.OffsetAnswer{{Err: fault.New(fault.NotLeader, "hidden.public.orders has no leader")}})
}

// Goal: a name that an unavailable topic may have is refused for now, and other names are not. Method: a port without a leader.
func TestShadowCheckFailsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := &Engine{formats: format.BuiltIn(), ports: Ports{
			Port: leaderless{}, Logger: slog.New(slog.DiscardHandler),
			Definitions: func(string) ([]definition.Definition, <-chan struct{}) { return nil, nil },
			Captured:    func(context.Context, time.Duration) ([]CapturedTable, bool) { return nil, true },
		}}
		addDebezium(e.formats)
		a := requester{ports: &e.ports, port: leaderless{}, who: caller.Who{Principal: &caller.Principal{Name: "ann"}}}
		check := func(name string) error {
			_, err := e.binder(a, e.sampler(t.Context()), nil, Request{}).forbiddenShadow(&source{Source: sql.Source{Name: name, Topic: "own"}})
			return err
		}
		if err := check("orders"); err == nil || !fault.CodeOf(err).Retryable() || strings.Contains(err.Error(), "hidden") {
			t.Errorf("the topic's name: %v", err)
		}
		if err := check("other"); err != nil {
			t.Errorf("another name: %v", err)
		}
	})
}
