package statements

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// warnOfKeylessJoins names the first join of a rewritten plan whose cost is the product of its inputs.
func (b *binder) warnOfKeylessJoins(p *rel.Plan) {
	if joins := rel.KeylessJoins(p.Root); len(joins) > 0 {
		sides := joins[len(joins)-1].Inputs
		b.remark("warning: the join of %s with %s has no key, so each row is compared with all rows of the other side; add an equality "+
			"between them, or order the tables so that each has one with an earlier table", scannedBy(sides[0]), scannedBy(sides[1]))
	}
}

// scannedBy names the streams and tables below a node.
func scannedBy(n *rel.Node) string {
	var names []string
	rel.Walk(n, func(n *rel.Node) bool {
		if scan, ok := n.Op.(*rel.Scan); ok {
			names = append(names, syntax.QuoteName(scan.Source.Name))
		}
		return true
	})
	slices.Sort(names)
	return strings.Join(slices.Compact(names), ", ")
}
