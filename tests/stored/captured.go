package stored

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster"
)

// Captured is a PostgreSQL database that a connector has captured, and the materialized views over its tables.
type Captured struct {
	Connector string
	History   []string // the statements that give an empty database the same rows
	Views     []View
}

// View is a materialized view, and what PostgreSQL has returned for its query.
type View struct {
	Name, Query string
	Rows        [][]string // as text; none has a NULL
}

// Compare returns an error unless the view has v.Rows, in any order.
func (v View) Compare(ctx context.Context, m *cluster.Member) error {
	var want []string
	for _, values := range v.Rows {
		want = append(want, strings.Join(values, ";")+";")
	}
	slices.Sort(want)
	return compareQuery(ctx, m, "SELECT * FROM "+v.Name, fmt.Sprint(want))
}
