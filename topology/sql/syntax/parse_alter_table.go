package syntax

// ALTER TABLE cannot change columns or constraints, since a topic's records stay as they were written. Each such clause is refused with
// the statements that have its effect.

const (
	declareAgain = "run CREATE OR REPLACE TABLE with the whole declaration"
	copyTable    = "create a new table, fill it with INSERT INTO … SELECT … ON CONFLICT DO NOTHING, DROP the old one, and RENAME the new one"
	notVerified  = declareAgain + "; existing rows are not verified"
)

// refuseAlteration fails at a clause of ALTER TABLE.
func (p *parser) refuseAlteration() {
	clause, advice := p.alteration()
	p.refuse("ALTER TABLE … "+clause, advice)
}

// alteration names the clause at the current token, and consumes nothing.
func (p *parser) alteration() (clause, advice string) {
	switch verb, next := p.tok.key, p.peek(); {
	case verb == "ADD":
		return p.addition()
	case next.key == "CONSTRAINT" && p.tok.is("DROP", "RENAME", "ALTER", "VALIDATE"):
		return verb + " CONSTRAINT", declareAgain + " and the constraints that it is to have; for another primary key, " + copyTable
	case verb == "RENAME":
		return "RENAME COLUMN", "give the column its new name in a view; or, for a column outside the primary key, " + declareAgain +
			" and both columns, UPDATE … SET new = old, and replace the table again without the old column"
	case verb == "DROP":
		return "DROP COLUMN", declareAgain + " but for that column; the records keep its values, so UPDATE … SET it to NULL first if they " +
			"must not come back with its name"
	case verb == "ALTER":
		return p.columnAlteration()
	case verb == "SET" && next.key == "SCHEMA":
		return "SET SCHEMA", "create a view in that schema; or " + copyTable
	}
	return shown(p.tok.text), "only RENAME TO, OWNER TO and ADD PRIMARY KEY are"
}

func (p *parser) addition() (clause, advice string) {
	kind, next := p.peek(), p.ahead(2)
	if kind.key == "CONSTRAINT" {
		kind, next = p.ahead(3), p.ahead(4)
	}
	switch {
	case kind.key == "CHECK":
		return "ADD CHECK", notVerified
	case kind.key == "FOREIGN":
		return "ADD FOREIGN KEY", "leave it out, since no foreign key is enforced; a view with NOT EXISTS finds the rows that violate it"
	case kind.key == "UNIQUE":
		return "ADD UNIQUE", "leave it out, since only the primary key is kept unique; to make these columns the key, " + copyTable
	case kind.key == "EXCLUDE" && next.is("(", "USING"):
		return "ADD EXCLUDE", "leave it out"
	}
	return "ADD COLUMN", declareAgain + " and the new column; it is NULL in existing rows, also with a DEFAULT, until " +
		"UPDATE … SET column = DEFAULT"
}

func (p *parser) columnAlteration() (clause, advice string) {
	at := 2
	if p.peek().key == "COLUMN" {
		at++
	}
	switch verb, what := p.ahead(at), p.ahead(at+1); {
	case verb.key == "TYPE", verb.key == "SET" && what.key == "DATA":
		return "ALTER COLUMN … TYPE", "cast the column in a view; or " + copyTable
	case verb.key == "SET" && what.key == "NOT":
		return "ALTER COLUMN … SET NOT NULL", notVerified
	case verb.key == "DROP" && what.key == "NOT":
		return "ALTER COLUMN … DROP NOT NULL", declareAgain
	case verb.is("SET", "DROP") && what.key == "DEFAULT":
		return "ALTER COLUMN … " + verb.key + " DEFAULT", declareAgain
	case verb.key == "ADD" && what.key == "GENERATED":
		return "ALTER COLUMN … ADD GENERATED", "there are no sequences, so give the column a value in each row"
	}
	return "ALTER COLUMN with this option", "leave it out"
}
