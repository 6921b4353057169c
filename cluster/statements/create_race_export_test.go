//go:build node || integration

package statements

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
)

// overtakenPort lets another client act just before topics are created or configured.
type overtakenPort struct {
	broker.Port
	overtake func(planned broker.NewTopic)
}

func (p overtakenPort) CreateTopics(who broker.Who, t []broker.NewTopic, validateOnly bool, by time.Time,
	done func([]broker.CreatedTopic),
) {
	p.overtake(t[0])
	p.Port.CreateTopics(who, t, validateOnly, by, done)
}

// ExecuteOvertaken executes one statement, and calls overtake after it is bound and before its topic is created or configured.
func ExecuteOvertaken(ctx context.Context, e *Engine, r Request, overtake func(planned broker.NewTopic)) (Result, error) {
	all, err := r.Parse()
	if err != nil {
		return Result{}, err
	}
	a := e.requester(r.Who)
	a.port = overtakenPort{a.port, overtake}
	return e.executeOne(ctx, a, e.sampler(ctx), all[0], r)
}

func (p overtakenPort) AlterConfigs(who broker.Who, all []broker.AlterConfig, validateOnly bool, by time.Time,
	done func([]broker.AlteredConfig),
) {
	p.overtake(broker.NewTopic{Name: all[0].Name})
	p.Port.AlterConfigs(who, all, validateOnly, by, done)
}

// ExecuteWithoutLeader executes one statement whose own requests for the newest metadata time out.
func ExecuteWithoutLeader(ctx context.Context, e *Engine, r Request) (Result, error) {
	all, err := r.Parse()
	if err != nil {
		return Result{}, err
	}
	a, ports := e.requester(r.Who), e.ports
	ports.CatchUp = func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}
	a.ports = &ports
	return e.executeOne(ctx, a, e.sampler(ctx), all[0], r)
}
