package syntax

// Flush is FLUSH. Without Names it waits for all views and captured tables.
//
// Unstable: it is for the engine.
type Flush struct {
	Written
	Names   []Name
	Schemas []Name // one for each of Names; zero if it has none
}

func (p *parser) flush(from Pos) *Flush {
	const what = "the name of a view, a table or a stream"
	f := &Flush{}
	for more := p.tok.kind != endToken && p.tok.key != ";"; more; more = p.accept(",") {
		schema, name := Name{}, p.name(what)
		if p.accept(".") {
			schema, name = name, p.name(what)
		}
		f.Schemas, f.Names = append(f.Schemas, schema), append(f.Names, name)
	}
	f.Written = p.written(from)
	return f
}
