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
		if !p.tok.isName() {
			p.name(what)
		}
		schema, name := Name{}, p.qualifiedName(3)
		if name.Schema != nil {
			schema, name.Schema = name.Schema.In(Name{}), nil
		}
		f.Schemas, f.Names = append(f.Schemas, schema), append(f.Names, name)
	}
	f.Written = p.written(from)
	return f
}
