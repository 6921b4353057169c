package broker

import (
	"math/rand/v2"
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/fault"
)

// UpgradeStep is what an operator asks of an upgrade.
type UpgradeStep string

// The steps; see meta.HoldUpgrade and meta.FinishUpgrade.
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
	// After the controller's response, ask waits for its table. A plan from an outdated one could pin a build that no node has any more.
	ask(b, deadline, controller.ListMembers{}, func(_ controller.MembersListed, err error) {
		t := b.Table()
		if err == nil {
			err = meta.KnowDefinitions(t)
		}
		changes := meta.FinishUpgrade(t)
		if step == HoldUpgrade {
			changes = meta.HoldUpgrade(t, meta.Newest)
		}
		if err != nil {
			done(err)
			return
		}
		request := controller.ChangeDefinitions{Request: rand.Uint64() | 1, Changes: changes, Deadline: deadline}
		ask(b, deadline, request, func(a controller.DefinitionsChanged, err error) {
			switch {
			case err != nil:
				done(err)
			case fault.CodeOf(a.Err) == fault.ConditionFailed && b.Table().Version >= a.Version:
				b.AlterUpgrade(who, step, deadline, done) // another request came first: plan from its result
			default:
				done(a.Err)
			}
		})
	})
}
