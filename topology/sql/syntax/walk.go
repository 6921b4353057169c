package syntax

// Walk visits e and its descendants in pre-order, from left to right. If visit returns false, the children of that node are
// skipped. e may be nil.
func Walk(e Expr, visit func(Expr) bool) {
	if e != nil && visit(e) {
		children(e, func(child Expr) { Walk(child, visit) })
	}
}

// depthOf returns the depth of e, or most+1 if it is deeper than most. It descends no further, so it is safe on any tree.
func depthOf(e Expr, most int) (depth int) {
	if most > 0 {
		children(e, func(child Expr) { depth = max(depth, depthOf(child, most-1)) })
	}
	return depth + 1
}

func children(e Expr, each func(Expr)) {
	all := func(list ...Expr) {
		for _, child := range list {
			if child != nil {
				each(child)
			}
		}
	}
	switch e := e.(type) {
	case *Unary:
		all(e.X)
	case *Binary:
		all(e.X, e.Y)
	case *IsNull:
		all(e.X)
	case *In:
		all(e.X)
		all(e.List...)
	case *Between:
		all(e.X, e.Low, e.High)
	case *Like:
		all(e.X, e.Pattern)
	case *Case:
		all(e.Operand)
		for _, w := range e.Whens {
			all(w.If, w.Then)
		}
		all(e.Else)
	case *Cast:
		all(e.X)
	case *Call:
		all(e.Args...)
		all(e.Filter)
		for _, o := range e.OrderBy {
			all(o.Expr)
		}
		if e.Over != nil {
			all(e.Over.PartitionBy...)
			for _, o := range e.Over.OrderBy {
				all(o.Expr)
			}
			all(e.Over.Frame.Start.Offset, e.Over.Frame.End.Offset)
		}
	case *Quantified:
		all(e.X, e.Array)
	case *Lambda:
		all(e.Body)
	case Extension:
		all(e.Operands()...)
	case *Index:
		all(e.X, e.At)
	case *Field:
		all(e.X)
	case *Construct:
		all(e.Parts...)
	}
}
