package rel

import "slices"

// KeylessJoins lists the joins of a rewritten plan that compare each row of one input with all rows of the other. It leaves out those
// with an input of one row or of constants, which cost no more than a filter.
func KeylessJoins(root *Node) (joins []*Node) {
	properties, constant := derivation{}, map[*Node]bool{}
	var isConstant func(*Node) bool
	isConstant = func(n *Node) bool {
		if _, known := constant[n]; !known {
			_, scans := n.Op.(*Scan)
			constant[n] = !scans && !slices.ContainsFunc(n.Inputs, func(input *Node) bool { return !isConstant(input) })
		}
		return constant[n]
	}
	small := func(n *Node) bool { return isConstant(n) || properties.of(n).Unique(nil) }
	Walk(root, func(n *Node) bool {
		if j, ok := n.Op.(*Join); ok && len(j.Keys) == 0 && j.Lateral == nil && !slices.ContainsFunc(n.Inputs, small) {
			joins = append(joins, n)
		}
		return true
	})
	return joins
}
