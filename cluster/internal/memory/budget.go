package memory

import (
	"cmp"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
)

// Budget is a node's memory: its plan, and a pool for each share that clients compete for. The other shares are sizes of caches and
// buffers, which their owners keep to.
type Budget struct {
	Plan Plan

	Requests, Responses, Queries, Tasks, Connectors, Workers *budget.Pool

	Backups *budget.Bytes // its jobs are the node's own, and wait in order

	gauge gauge

	Connections *listener.Room
}

// New makes the pools of a plan.
func New(p Plan) *Budget {
	return &Budget{
		Plan: p, Requests: budget.NewPool(p.Requests), Responses: budget.NewPool(p.Responses), Queries: budget.NewPool(p.Queries),
		Tasks: budget.NewPool(p.Tasks), Connectors: budget.NewPool(p.Connectors), Workers: budget.NewPool(p.Workers),
		Backups: budget.New(p.Backups), Connections: &listener.Room{Bytes: p.Limit / 4, Least: 32},
	}
}

// ChargeCall takes memory for the message of a call of an actor, and reports whether there was any. It does not wait.
func (b *Budget) ChargeCall(who caller.Who, bytes int64) (release func(), ok bool) {
	user := ""
	if who.Principal != nil {
		user = who.Principal.Name
	}
	account := b.Workers.Account(budget.ClientName(user, cmp.Or(listener.Origin{Remote: who.Remote}.Network(), who.Remote)))
	return account.Release, account.TryTake(bytes)
}
