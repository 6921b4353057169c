package memory

import "github.com/millstream-io/millstream/cluster/gateway/budget"

// Budget is a node's memory: its plan, and a pool for each share that clients compete for. The other shares are sizes of caches and
// buffers, which their owners keep to.
type Budget struct {
	Plan Plan

	Requests, Responses, Queries, Tasks, Connectors, Workers *budget.Pool

	Backups *budget.Bytes // its jobs are the node's own, and wait in order
}

// New makes the pools of a plan.
func New(p Plan) *Budget {
	return &Budget{
		Plan: p, Requests: budget.NewPool(p.Requests), Responses: budget.NewPool(p.Responses), Queries: budget.NewPool(p.Queries),
		Tasks: budget.NewPool(p.Tasks), Connectors: budget.NewPool(p.Connectors), Workers: budget.NewPool(p.Workers),
		Backups: budget.New(p.Backups),
	}
}
