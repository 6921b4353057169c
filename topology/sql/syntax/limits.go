package syntax

const (
	// maxLevels bounds queries, parenthesized joins and array literals inside each other.
	maxLevels = 200
	// maxJoins bounds the joins of one FROM. Each has the columns of all before it, so their cost is quadratic.
	maxJoins = 200
	// maxCopied bounds the nodes that desugaring repeats in one text. Repetitions inside each other multiply.
	maxCopied = 200_000
	// maxVariables bounds the parameters of the lambdas around an expression.
	maxVariables = 100
	// maxParameter is the highest $n, as in PostgreSQL's protocol.
	maxParameter = 65535
)

// treeSize is what the parser counts to enforce its limits.
type treeSize struct {
	depth  int // of the deepest finished part of the current subtree, through subqueries
	levels int
	copied int

	subqueries map[*Query]int // the size of each: the length of its text, and what it repeats
}

// beginSubtree starts to measure the depth of a subtree. Its result is for endSubtree.
func (p *parser) beginSubtree() (siblings int) {
	siblings, p.size.depth = p.size.depth, 0
	return siblings
}

func (p *parser) endSubtree(siblings int) { p.size.depth = max(p.size.depth, siblings) }

// chained counts a join or a set operation, which is a level above what was parsed before it.
func (p *parser) chained(at Pos) {
	if p.size.depth++; p.size.depth > MaxDepth {
		p.failCode(tooComplex, at, "this query has more than %d operations in a row or inside each other; for many rows write VALUES", MaxDepth)
	}
}

// enter counts a level of recursion until leave.
func (p *parser) enter() {
	if p.size.levels++; p.size.levels > maxLevels {
		p.failCode(tooComplex, p.tok.pos, "this statement has more than %d queries, joins or arrays inside each other", maxLevels)
	}
}

func (p *parser) leave() { p.size.levels-- }

// again returns e for another use in the tree, and counts its size.
func (p *parser) again(e Expr) Expr {
	if p.err == nil && depthOf(e, MaxDepth) > MaxDepth {
		p.tooDeep(e.Position())
	}
	Walk(e, func(part Expr) bool {
		p.size.copied++
		if s, ok := part.(*Subquery); ok {
			p.size.copied += p.size.subqueries[s.Query]
		}
		if p.size.copied > maxCopied {
			p.failCode(tooComplex, e.Position(), "row comparisons and named windows repeat more than %d operands; join with VALUES", maxCopied)
		}
		return p.err == nil
	})
	return e
}
