package bind

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// from is a bound item of FROM, with the names that it provides.
type from struct {
	*table
	record
	relations []*relation
	fields    []field // what unqualified names and * refer to
}

// fromItem binds an item of FROM. lateral is outer with the items before this one.
func (b *binder) fromItem(item syntax.FromItem, outer, lateral *scope) *from {
	if item == nil || !b.enter() {
		return &from{table: b.oneRow(b.start), record: record{changes: true}}
	}
	defer b.leave()
	switch item := item.(type) {
	case *syntax.TableRef:
		if item.AsOf != nil {
			b.refuse(featureNotSupported, item.AsOf.Position(), "FOR SYSTEM_TIME AS OF is for the table on the right side of a join")
		}
		return b.tableRef(item, outer)
	case *syntax.DerivedTable:
		if item.Lateral {
			outer = lateral
		}
		return b.derived(b.typed(b.query(item.Query, outer, nil)), syntax.Name{}, item.Alias)
	case *syntax.TableFunction:
		return b.tableFunction(item, lateral).after(b.oneRow(item.Pos), false)
	case *syntax.WindowTable:
		return b.windowTable(item, outer, lateral)
	}
	return b.join(item.(*syntax.JoinedTable), outer, lateral)
}

func (b *binder) tableRef(ref *syntax.TableRef, s *scope) *from {
	if c := b.commonTableNamed(ref.Name, s); c != nil && ref.Schema.Text == "" {
		return b.derived(b.inline(c, ref.Pos), ref.Name, ref.Alias)
	}
	schema, public := ref.Schema, ref.Schema.Matches("public")
	if public && slices.ContainsFunc(b.public, ref.Name.Matches) {
		schema = syntax.Name{}
	}
	if ref.Schema.Text == "" && b.view == nil && b.env.Search != nil {
		var err error
		if schema, err = b.env.Search(ref.Name); err != nil {
			b.fail(err)
			return b.fromItem(nil, nil, nil)
		}
	}
	found, err := b.env.Relation(schema, ref.Name)
	if public {
		found.Schema = "public"
	}
	if err != nil {
		b.fail(err)
		return b.fromItem(nil, nil, nil)
	}
	f := b.relationRef(found, ref)
	if found.Expanded != nil {
		f.relations[0].expanded = found.Expanded
	}
	if ref.Alias.Name.Text == "" {
		f.relations[0].schema = cmp.Or(found.Schema, b.spelling(ref.Schema))
		f.relations[0].bare = ref.Schema.Text == ""
	}
	return f
}

func (b *binder) relationRef(found Relation, ref *syntax.TableRef) *from {
	switch {
	case found.Source != nil:
		return b.scan(new(source.ReadAs(*b.ruledSource(found.Source), b.env.Scope.Times)), ref)
	case found.View != nil:
		return b.derived(b.inlineView(found.View, ref.Name), ref.Name, ref.Alias)
	}
	t := b.build(ref.Pos).finish(&rel.Values{Rows: found.Rows}, b.newColumns(found.Columns))
	fields := mapped(t.columns, func(c *column) field { return field{name: c.name, column: c, pseudo: c.name == "tableoid"} })
	return b.named(&from{table: t, record: record{changes: true}, fields: fields}, ref.Name, ref.Alias)
}

func fieldOf(c *column) field { return field{name: c.name, column: c} }

func (b *binder) scan(s *source.Source, ref *syntax.TableRef) *from {
	b.topics = append(b.topics, s.Topic)
	columns := b.newColumns(s.Fields())
	f, pseudo := &from{}, map[string]*column{}
	op := &rel.Scan{Source: *s, Fields: make([]int, len(columns))}
	for i, c := range columns {
		if op.Fields[i] = i; i >= len(s.Columns) {
			pseudo[c.name] = c
			f.fields = append(f.fields, field{name: b.spelling(syntax.Name{Text: c.name}), column: c, pseudo: true})
		} else if !s.Columns[i].Hidden {
			f.fields = append(f.fields, fieldOf(c))
		}
	}
	f.table = b.build(ref.Pos).finish(op, columns)
	key := mapped(s.KeyColumns(), func(i int) *column { return columns[i] })
	if len(key) == 1 && !b.postgres() {
		pseudo[source.RowKey].id = key[0].id
	}
	f.record = sourceRecord(s, key, pseudo, f.node.Pos)
	r := b.named(f, ref.Name, ref.Alias).relations[0]
	if r.original = s.Name; s.Table && s.WindowMs == 0 {
		r.key = key
	}
	return f
}

// derived makes the result of a query an item of FROM.
func (b *binder) derived(r *result, name syntax.Name, alias syntax.Alias) *from {
	f := &from{table: r.table, record: r.record}
	for i, name := range r.names {
		f.fields = append(f.fields, field{name: name, column: r.columns[i]})
	}
	return b.named(f, name, alias)
}

// named makes f one relation, which is called by its alias or else by name.
func (b *binder) named(f *from, name syntax.Name, alias syntax.Alias) *from {
	r := &relation{name: cmp.Or(alias.Name, name), original: name.Text, fields: slices.Clone(f.fields)}
	r.name.Text = b.spelling(r.name)
	renamed := 0
	for i := range r.fields {
		if r.fields[i].of = r; renamed < len(alias.Columns) && !r.fields[i].pseudo {
			r.fields[i].name = b.spelling(alias.Columns[renamed])
			renamed++
		}
	}
	b.checkColumnNames(r.name, len(alias.Columns), renamed)
	f.relations, f.fields = []*relation{r}, r.fields
	return f
}
