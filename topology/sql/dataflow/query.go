package dataflow

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/rewrite"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// Layout is the newest version of the mapping from plans to state stores and repartition topics. In layout 2, a view
// combines the rows of an aggregate before their repartition, and has no store for a result that the aggregate's store can serve.
// In layout 3, it also combines windows and streams with several readers, thins the input of a Top-N, stores a top of one row without
// a tree, and appends to the state of joins.
const Layout = 3

// appendingLayout is the first with what layout 3 has added.
const appendingLayout = 3

// FirstLayout is that of release 0.3.0, and of every query that is not a materialized view.
const FirstLayout = 1

// Query is a continuous query. Its JSON is stored, and nodes run that, so a later binder or rewrite cannot move its state. Stores and
// repartition topics are named for their operator's kind and position in the plan.
type Query struct {
	Layout int            `json:"layout"`
	Plan   *rel.Plan      `json:"plan"`
	Sink   *source.Source `json:"sink,omitempty"` // nil for a push query
	// Statement is nil for a materialized view, and for a push query with its semantics.
	Statement *Statement `json:"statement,omitempty"`

	// Keyed means that the columns in Key identify the rows of Plan. Otherwise rows get a generated id.
	Keyed bool  `json:"keyed,omitempty"`
	Key   []int `json:"key,omitempty"`

	StateTTLMs int64 `json:"state_ttl_ms,omitempty"` // 0: state does not expire

	// OrdersLookups adds a store for each captured table of a lookup join or a temporal join, with which that follows truncations.
	// Release 0.3.0 would ignore it.
	OrdersLookups bool `json:"orders_lookups,omitempty"`
	// OrdersMovedKeys repartitions and orders the tables that the query would otherwise take as they arrive. Release 0.3.0 would ignore it.
	OrdersMovedKeys bool `json:"orders_moved_keys,omitempty"`
}

// NewPush prepares a push query from a bound plan. Errors are *syntax.Error.
func NewPush(bound *rel.Plan, env source.Env) (*Query, error) {
	scope := expr.Scope{Functions: env.Functions, Interrupted: env.Interrupted, Workspace: expr.NewWorkspace(env.Hold)}
	plan, err := rewrite.ForDataflow(bound, scope)
	if err != nil {
		return nil, err
	}
	q := &Query{Layout: FirstLayout, Plan: plan}
	for _, key := range rel.PropertiesOf(plan.Root).Keys {
		if !q.Keyed || len(key) < len(q.Key) {
			q.Keyed, q.Key = true, slices.Compact(slices.Sorted(slices.Values(key)))
		}
	}
	return q, nil
}
