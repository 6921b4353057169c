package syntax

// from takes the list after FROM. A comma binds less tightly than JOIN.
func (p *parser) from() FromItem {
	item := p.joins(p.fromOperand())
	for p.accept(",") {
		j := &JoinedTable{Pos: p.last.pos, Kind: CrossJoin, Left: item}
		p.countJoin(j.Pos)
		j.Right = p.joins(p.fromOperand())
		item = j
	}
	return item
}

func (p *parser) countJoin(at Pos) {
	if p.scope.joins++; p.scope.joins > maxJoins {
		p.failCode(tooComplex, at, "this FROM has more than %d joins", maxJoins)
	}
	p.chained(at)
}

// joins takes the joins that follow left.
func (p *parser) joins(left FromItem) FromItem {
	for {
		j := &JoinedTable{Pos: p.tok.pos, Left: left}
		if !p.joinKind(j) {
			return left
		}
		p.countJoin(j.Pos)
		j.Right = p.fromOperand()
		if j.Kind != CrossJoin && !j.Natural {
			j.Right = p.joins(j.Right) // a JOIN b JOIN c ON x ON y
			p.joinWindow(j)
			if p.expect("ON", "USING") == "ON" {
				j.On = p.expression()
			} else {
				p.bracketed(func() { j.Using = append(j.Using, p.anyName("the name of a column")) })
			}
		}
		p.joinWindow(j)
		left = j
	}
}

var outerJoins = map[string]JoinKind{"LEFT": LeftJoin, "RIGHT": RightJoin, "FULL": FullJoin}

// joinKind consumes the words up to JOIN, if a join comes next.
func (p *parser) joinKind(j *JoinedTable) bool {
	j.Natural = p.accept("NATURAL")
	switch {
	case p.tok.key == "OUTER":
		p.fail(p.tok.pos, "OUTER JOIN does not say which rows it keeps; write LEFT JOIN, RIGHT JOIN or FULL JOIN")
	case p.acceptAny("LEFT", "RIGHT", "FULL"):
		j.Kind = outerJoins[p.last.key]
		p.accept("OUTER")
	case !j.Natural && p.accept("CROSS"):
		j.Kind = CrossJoin
	case !p.accept("INNER") && !j.Natural:
		return p.accept("JOIN")
	}
	return p.expect("JOIN") != ""
}

// joinWindow takes WITHIN, which may stand before ON or after it.
func (p *parser) joinWindow(j *JoinedTable) {
	if j.Before != nil || !p.accept("WITHIN") {
		return
	}
	if open := p.tok; p.accept("(") {
		j.Before = new(p.duration())
		p.expect(",")
		j.After = new(p.duration())
		p.close(open)
	} else {
		j.Before = new(p.duration())
		j.After = j.Before
	}
	if p.accept("GRACE") {
		p.expect("PERIOD")
		j.Grace = new(p.duration())
	}
}

// fromOperand takes an item of FROM with its alias, but without joins.
func (p *parser) fromOperand() FromItem {
	lateral := p.tok.key == "LATERAL" && (p.peek().key == "(" || p.peek().isName() && !noAlias[p.peek().key] && p.ahead(2).is("(", "."))
	if lateral || p.postgres() && p.tok.key == "ONLY" && p.peek().isName() {
		p.advance()
	}
	item := p.unaliased()
	alias := p.tableAlias()
	switch item := item.(type) {
	case *TableRef:
		item.Alias = alias
		if item.AsOf == nil {
			item.AsOf = p.asOf()
		}
	case *DerivedTable:
		item.Alias, item.Lateral = alias, lateral
	case *TableFunction:
		item.Alias = alias
	case *WindowTable:
		item.Alias = alias
	case *JoinedTable:
		item.Alias = alias
	}
	p.refuseTableClause()
	return item
}

func (p *parser) unaliased() FromItem {
	p.enter()
	defer p.leave()
	t := p.tok
	switch {
	case t.key == "(":
		return p.enclosedItem()
	case t.key == "ROWS" && p.peek().key == "FROM":
		p.refuse("ROWS FROM", "call the functions in the select list")
	case p.acceptBoth("TABLE", "("): // Flink writes this around a function
		defer p.close(p.last)
		return p.unaliased()
	case t.is("TUMBLE", "HOP", "SESSION", "CUMULATE") && p.peek().key == "(":
		return p.windowTable()
	}
	table := p.tableName()
	if p.tok.key != "(" {
		table.AsOf = p.asOf()
		return table
	}
	p.checkSchema(table.Schema)
	f := &TableFunction{Pos: t.pos, Call: p.relationalCall(table.Name)}
	if p.err == nil {
		p.size.depth += depthOf(f.Call, MaxDepth)
		p.chained(t.pos)
	}
	f.Ordinality = p.acceptBoth("WITH", "ORDINALITY")
	return f
}

// enclosedItem takes a subquery or a join in parentheses. After two parentheses, only what follows tells which it is.
func (p *parser) enclosedItem() FromItem {
	open := p.advance()
	defer p.close(open)
	from := p.tok.pos
	if p.startsQuery(0) {
		return &DerivedTable{Pos: open.pos, Query: p.fullQuery(nil, from)}
	}
	item := p.joins(p.fromOperand())
	if d, ok := item.(*DerivedTable); ok && d.Alias.Name.Text == "" {
		d.Query = p.fullQuery(d.Query, from)
	} else if j, ok := item.(*JoinedTable); !ok || j.Alias.Name.Text != "" {
		p.unexpected("JOIN")
	}
	return item
}

// tableName takes [[database.]schema.]name.
func (p *parser) tableName() *TableRef {
	t := &TableRef{Pos: p.tok.pos}
	if p.startsQualified() && isSchema(p.tok.name()) {
		t.Name = p.qualifiedName(3)
	} else {
		t.Name = p.sourceName()
	}
	if schema := t.Name.Schema; schema != nil {
		t.Schema, t.Name.Schema = schema.In(Name{}), nil
	}
	return t
}

func isSchema(n Name) bool {
	return n.Matches("public") || n.Matches("pg_catalog") || n.Matches("information_schema")
}

// checkSchema fails unless the schema of a function exists. Functions are the same in all schemas.
func (p *parser) checkSchema(n Name) {
	if n.Text != "" && !isSchema(n) {
		p.failCode(undefinedSchema, n.Pos, "there is no schema %s; write the name without it", shown(n.Text))
	}
}

func (p *parser) asOf() Expr {
	if !p.acceptBoth("FOR", "SYSTEM_TIME") {
		return nil
	}
	p.expectAll("AS", "OF")
	return p.expression()
}

func (p *parser) tableAlias() (a Alias) {
	p.refuseTableClause()
	if p.tok.is("FETCH", "FOR", "WITH") && p.peek().is("FIRST", "NEXT", "UPDATE", "SHARE", "NO", "KEY", "READ", "DATA", "SYSTEM_TIME") {
		return a
	}
	if p.postgres() && p.tok.is("ORDER", "FETCH", "FOR", "WITH") && p.peek().ends() { // a truncated clause
		return a
	}
	if a.Name = p.relationAlias(); a.Name.Text != "" {
		a.Columns = p.columnNames()
	}
	return a
}

// refuseTableClause fails at the clauses of other dialects that would be taken for an alias.
func (p *parser) refuseTableClause() {
	switch t := p.tok; {
	case t.is("MATCH_RECOGNIZE", "PIVOT", "UNPIVOT") && p.peek().key == "(":
		p.refuse(t.key, "")
	case t.is("TABLESAMPLE", "QUALIFY") && p.peek().isName() && !noAlias[p.peek().key] && p.ahead(2).key == "(":
		p.refuse(t.key, "")
	case t.is("ASOF", "SEMI", "ANTI") && p.postgres() && p.peek().key == "JOIN":
		p.refuse(t.key+" JOIN", "write FOR SYSTEM_TIME AS OF, EXISTS or NOT EXISTS")
	}
}
