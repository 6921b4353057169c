package syntax

// Modify is UPDATE, DELETE or TRUNCATE. Verb holds that keyword.
//
// Unstable: it is for the engine.
type Modify struct {
	Written
	Verb         string
	With         []CommonTable
	Table, Alias Name
	Set          []Assignment
	From         FromItem // FROM or USING; may be nil
	Where        Expr     // may be nil
	Returning    []Item
}

// Assignment is one entry of SET.
//
// Unstable: it is for the engine.
type Assignment struct {
	Column Name
	Value  Expr
}

// Default is the keyword DEFAULT in place of a value of VALUES or SET.
//
// Unstable: it is for the engine.
type Default struct{ Pos }

// OnConflict is that clause of an INSERT.
//
// Unstable: it is for the engine.
type OnConflict struct {
	Pos        Pos
	Columns    []Name
	Constraint Name
	Set        []Assignment // nil: DO NOTHING
	Where      Expr         // may be nil
}

// Constraint is a clause of a declaration that concerns what may be written.
//
// Unstable: it is for the engine.
type Constraint struct {
	Pos Pos
	// Kind is NOT NULL, DEFAULT, CHECK or PRIMARY KEY, or else a clause that has no effect, such as UNIQUE.
	Kind   string
	Name   Name   // zero if it has none
	Column Name   // zero for a constraint of the table
	Text   string // the expression of DEFAULT or CHECK
}

// Persistent reports whether an INSERT starts a query that keeps running.
//
// Unstable: it is for the engine.
func (i *Insert) Persistent() bool { return (i.Query != nil || i.Select != nil) && i.OnConflict == nil }

// WritesRows returns the verb of a statement that writes rows once, or else "", and whether it has RETURNING.
//
// Unstable: it is for the engine and its gateways.
func WritesRows(s Statement) (verb string, returns bool) {
	switch s := s.(type) {
	case *Modify:
		return s.Verb, s.Returning != nil
	case *Insert:
		if !s.Persistent() {
			return "INSERT", s.Returning != nil
		}
	}
	return "", false
}
