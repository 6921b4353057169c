package memory

import "github.com/millstream-io/millstream/cluster/gateway/budget"

// Budget is a node's memory: its plan, and a pool for each share that clients compete for. The other shares are sizes of caches and
// buffers, which their owners keep to.
type Budget struct {
	Plan Plan

	Requests, Responses, Queries, Connectors, Workers *budget.Pool
}

// New makes the pools of a plan.
func New(p Plan) *Budget {
	return &Budget{
		Plan: p, Requests: budget.NewPool(p.Requests), Responses: budget.NewPool(p.Responses), Queries: budget.NewPool(p.Queries),
		Connectors: budget.NewPool(p.Connectors), Workers: budget.NewPool(p.Workers),
	}
}
