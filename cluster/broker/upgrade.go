package broker

import (
	"cmp"
	"math/rand/v2"
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
)

// UpgradeStep is what an operator asks of an upgrade.
type UpgradeStep string

// The steps; see meta.BeginHold and meta.FinishUpgrade.
const (
	HoldUpgrade   UpgradeStep = "hold"
	FinishUpgrade UpgradeStep = "finish"
)

// Upgrade is how far the upgrade of a cluster is; see package meta.
type Upgrade = meta.Upgrade

// FormatOf names the newest format that a node's build knows, such as "0.3.0".
func FormatOf(m *Member) string { return meta.FormatOf(m) }

// AlterUpgrade implements Port. The change is planned here, because the controller may run a release that knows no holds.
func (b *Broker) AlterUpgrade(who Who, step UpgradeStep, deadline time.Time, done func(error)) {
	// A plan from an outdated table could pin a build that no node has any more.
	askAndCatchUp(b, deadline, controller.ListMembers{}, func(_ controller.MembersListed, err error) {
		if err != nil {
			done(err)
			return
		}
		changes, err := planUpgrade(b.Table(), step)
		if err != nil {
			done(err)
			return
		}
		end := func(err error) {
			if fault.CodeOf(err) == fault.ConditionFailed {
				b.AlterUpgrade(who, step, deadline, done) // another request came first: plan from its result
				return
			}
			done(err)
		}
		b.changeDefinitions(changes, deadline, func(err error) {
			if confirmation := meta.ConfirmHold(b.Table()); err == nil && confirmation != nil {
				b.changeDefinitions(confirmation, deadline, end)
				return
			}
			end(err)
		})
	})
}

func (b *Broker) changeDefinitions(changes []definition.Change, deadline time.Time, done func(error)) {
	request := controller.ChangeDefinitions{Request: rand.Uint64() | 1, Changes: changes, Deadline: deadline}
	ask(b, deadline, request, func(a controller.DefinitionsChanged, err error) {
		if err == nil && b.Table().Version < a.Version {
			err = outdatedTable()
		}
		done(cmp.Or(err, a.Err))
	})
}

// askAndCatchUp is ask, but fails unless the local table has caught up with the controller's.
func askAndCatchUp[A any](b *Broker, deadline time.Time, m any, done func(A, error)) {
	AskController(b.c.Directory, deadline, m, func(a A, err error) {
		if err != nil || b.c.Settle == nil {
			done(a, err)
			return
		}
		b.c.Settle(deadline, func(caughtUp bool) {
			if !caughtUp {
				err = outdatedTable()
			}
			done(a, err)
		})
	})
}

func outdatedTable() error {
	return fault.New(fault.RequestTimedOut, "this node has not received the controller's latest metadata").
		WithHint("the request may be incomplete: repeat it before you restart another node")
}

func planUpgrade(t *placement.Table, step UpgradeStep) ([]definition.Change, error) {
	switch step {
	case HoldUpgrade:
		return meta.BeginHold(t), meta.KnowDefinitions(t)
	case FinishUpgrade:
		return meta.FinishUpgrade(t), meta.KnowDefinitions(t)
	}
	return nil, fault.New(fault.InvalidRequest, "%q is no step of an upgrade", step)
}
