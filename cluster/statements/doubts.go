package statements

// A declaration of 0.3.0, or one that lists its columns, may say text where the database has char(3). It keeps that type. To learn whether
// a statement depends on the difference, it is bound a second time, with such columns marked as having an unknown order or equality:
//
//	SELECT code FROM t WHERE id = 1           no warning
//	SELECT id FROM t WHERE lower(code) = 'nl' the equality of column code of table t may differ from the database's …
//
// Binding the SELECT of a materialized view, of CREATE … AS or of INSERT in that way tells which of its columns inherit a mark.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/bind"
	"github.com/millstream-io/millstream/topology/sql/debezium"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// doubts are by column name.
type doubts map[string]debezium.Doubt

// doubtCache has the doubts of a catalog by *source.
type doubtCache struct {
	of       *catalog
	bySource sync.Map
	unwarned sync.Map // see comparesUnwarned
	origins  sync.Map // see databases
	plans    sync.Map // see producers
}

// compareWith records how a declaration that is not in a catalog yet differs from its connector's description.
func (s *source) compareWith(t CapturedTable) {
	s.Doubts, s.SchemaDoubts, s.MySQL = s.doubtsBeside(t.Columns), nil, t.MySQL
}

func (s *source) doubtsBeside(table []sql.Column) doubts {
	all := doubts{}
	for _, c := range s.Columns {
		for _, described := range table {
			if c.Name != described.Name && (!strings.EqualFold(c.Name, described.Name) || hasColumn(s.Source, described.Name)) {
				continue
			}
			if d, ok := debezium.DoubtOf(c.Type, described.Type); ok {
				all[c.Name] = d
			}
		}
	}
	return all
}

// compared is compareWith for a new declaration. A headless file does not wait for databases: followTables makes up for that.
func (b *binder) compared(s *source) *source {
	if isCaptured(s.Source) && b.before == nil {
		all, _ := b.capturedTables(0)
		if i := slices.IndexFunc(all, func(t CapturedTable) bool { return t.Topic == s.Topic }); i >= 0 {
			if absent := s.absentColumns(all[i]); len(absent) > 0 {
				s.Absent = absent
			}
			s.compareWith(all[i])
			s.observe(all[i].Columns, describedType, true)
		} else if s.Statement != "" { // it will be stored
			_ = b.compareWithRecords(s) // compareExternal tries again
			b.noteAssumptions(s)
		}
	} else if b.before != nil {
		if was := b.before.sources[fold(s.Name)]; was != nil && was.Statement == s.Statement && s.listsColumns() {
			s.Seen, s.Doubts, s.SchemaDoubts = was.Seen, was.Doubts, was.SchemaDoubts
		}
	}
	return s
}

// doubter finds the doubts of one statement.
type doubter struct {
	*resolver
	*doubtCache
	readers []*source // those through which the search has come
	assumes bool      // it marks the columns of assumedText instead
}

func (r *resolver) doubter() doubter {
	cache := r.engine.doubts.Load()
	if cache == nil || cache.of != r.draft {
		if cache = (&doubtCache{of: r.draft}); r.draft == r.engine.read.Load() { // any other may still change
			r.engine.doubts.Store(cache)
		}
	}
	return doubter{resolver: r, doubtCache: cache}
}

func (d doubter) about(input sql.Source) doubts {
	s := d.declaration(input)
	if s == nil && !isCaptured(input) {
		return nil
	} else if s == nil {
		return d.find(d.compared(&source{Source: input, Inferred: true}))
	}
	if found, ok := d.bySource.Load(s); ok {
		return found.(doubts)
	}
	if slices.Contains(d.readers, s) { // INSERT can close a cycle
		return nil
	}
	found := d.find(s)
	if d.sampler.ctx.Err() == nil {
		d.bySource.Store(s, found)
	}
	return found
}

func (d doubter) find(s *source) doubts {
	if !isCaptured(s.Source) {
		return d.inherited(s)
	}
	if d.assumes {
		return assumedText(s)
	}
	if s.Doubts != nil {
		return s.Doubts
	}
	all := undescribedText(s)
	if listed := s.listsColumns(); listed && !s.MySQL {
		return s.SchemaDoubts
	} else if listed {
		for name := range all {
			all[name] = debezium.Doubt{Lacks: debezium.LacksCollation, Equality: true}
		}
	}
	maps.Copy(all, s.SchemaDoubts)
	return all
}

func undescribedText(s *source) doubts {
	all := doubts{}
	for _, c := range s.Columns {
		if debezium.IsPlainText(c.Type) {
			all[c.Name] = debezium.Doubt{Lacks: debezium.LacksDescription, Equality: true}
		}
	}
	return all
}

// inherited returns the doubts about the results of the queries that write a source, or did so until they were terminated.
func (d doubter) inherited(sink *source) doubts {
	all := doubts{}
	if !d.assumes {
		maps.Copy(all, sink.Terminated.Doubts)
	}
	d.readers = append(d.readers, sink)
	for _, q := range d.writers(sink) {
		var marked []row.Type
		for _, input := range q.Inputs {
			for name, doubt := range d.about(input) {
				c, _ := columnNamed(input, name)
				marked = append(marked, doubt.Mark(c.Type, name))
			}
		}
		if marked == nil {
			continue
		}
		p, _, err := d.bindMarked(sink, q)
		for i, c := range sink.Columns {
			from := marked // if the statement no longer binds, any of them may reach the column
			switch {
			case c.Hidden || err == nil && i >= len(p.Root.Columns):
				continue
			case err == nil && q.makes(sink.Name):
				from = []row.Type{p.Root.Columns[i].Type}
			case err == nil: // INSERT has converted its values
				from = rel.OriginTypes(p.Root, i)
			}
			for _, t := range from {
				if doubt, ok := debezium.InheritedDoubt(t); ok && t.Kind == c.Type.Kind && !all[c.Name].Equality {
					all[c.Name] = doubt
				}
			}
		}
	}
	return all
}

// terminated is what the rows of a source have inherited from queries that no longer write it.
type terminated struct {
	From     rel.Databases `json:"from,omitempty"`
	Doubts   doubts        `json:"doubts,omitempty"`
	Samples  rel.Samples   `json:"samples,omitempty"`
	Unwarned string        `json:"unwarned,omitempty"` // see comparesUnwarned
}

// keepDoubts stores that for the result of a query, before the query is terminated.
func (b *binder) keepDoubts(q *query) error {
	d := (&resolver{binder: b, mode: declareNever, unchecked: true}).doubter()
	s := d.declaration(q.Sink)
	if s == nil || !d.databases(s.Source).Captured() {
		return nil
	}
	samples, err := rel.SamplesOf(s.Source, d.bindEnv().Scope, d.producers)
	if err != nil {
		return err
	}
	kept := *s
	kept.Terminated = terminated{d.databases(s.Source), d.about(s.Source), samples, d.comparesUnwarned(s.Source)}
	b.draft.sources[fold(s.Name)] = &kept
	return nil
}

func (d doubter) bindMarked(view *source, producer *query) (*rel.Plan, expr.Scope, error) {
	quiet := *d.binder
	quiet.dialect, quiet.step, quiet.public = syntax.Postgres, &step{}, d.publicNames(d.draft, producer.inputNames())
	d.resolver = &resolver{binder: &quiet, mode: declareNever, unchecked: true}
	if !view.materialized() {
		quiet.dialect = cmp.Or(producer.Dialect, syntax.KSQL)
		return d.bindMarkedStatement(producer.Statement)
	}
	q, err := view.query()
	if err != nil {
		return nil, expr.Scope{}, err
	}
	env := d.markingEnv(false)
	p, err := bind.Query(q, env)
	return p, env.Scope, err
}

func (d doubter) bindMarkedStatement(text string) (*rel.Plan, expr.Scope, error) {
	env := d.markingEnv(false)
	all, err := syntax.ParseDialect(text, d.dialect)
	if err != nil || len(all) != 1 {
		return nil, env.Scope, fmt.Errorf("the stored statement cannot be read: %v", err)
	}
	out, err := bind.Continuous(all[0], env)
	if err != nil {
		return nil, env.Scope, err
	}
	return out.Plan, env.Scope, nil
}

// comparesUnwarned tells whether an input depends on a comparison or a guess of which the creator of its query may not have been warned.
// It returns the end of the warning, or "".
func (d doubter) comparesUnwarned(input sql.Source) (why string) {
	sink := d.declaration(input)
	if sink == nil || slices.Contains(d.readers, sink) {
		return ""
	}
	if cached, ok := d.unwarned.Load(sink); ok {
		return cached.(string)
	}
	d.readers, why = append(d.readers, sink), sink.Terminated.Unwarned
	for _, q := range d.writers(sink) {
		why = cmp.Or(why, d.unwarnedDoubt(sink, q), d.unwarnedOrder(q), d.unwarnedUnit(q))
		for _, s := range q.Inputs {
			why = cmp.Or(why, d.comparesUnwarned(s))
		}
	}
	if d.sampler.ctx.Err() == nil {
		d.unwarned.Store(sink, why)
	}
	return why
}

func (d doubter) unwarnedDoubt(sink *source, q *query) (why string) {
	switch {
	case !slices.ContainsFunc(q.Inputs, func(s sql.Source) bool { return len(d.about(s)) > 0 }):
		return ""
	case d.config.Headless != "":
		why = "a comparison of a column that the node's file declares without its type; declare the captured table there under a new " +
			"name, and list its columns with their types only if no connector describes it"
	case q.Times == expr.RoundedMillis:
		why = "a comparison that release 0.3.0 planned without the column's type; DROP the captured table and its views, and create them again"
	case slices.ContainsFunc(d.roots(sink), func(s *source) bool { return s.SchemaDoubts != nil && s.listsColumns() }): // perhaps only since
		why = "a comparison of a column that is listed without the type of its records; list it with that type, such as char(n), " +
			`write COLLATE "C", or write a year with four digits`
	default:
		return ""
	}
	if p, scope, err := d.bindMarked(sink, q); err == nil {
		warnings, err := rel.Inexact(p, scope, false)
		if err == nil && !slices.ContainsFunc(warnings, func(w string) bool { return strings.Contains(w, doubtReason) }) {
			return ""
		}
	}
	return why
}

// warnOfEarlierViews notes such inputs, and returns those warnings. They name nothing upstream, which may be hidden from the reader.
func (r *resolver) warnOfEarlierViews() (warnings []string) {
	if r.rebuilds != nil || r.before != nil {
		return nil
	}
	d := r.doubter()
	for _, s := range r.inputs {
		if why := d.comparesUnwarned(s); why != "" {
			warnings = append(warnings, "the result of "+d.declaration(s).called()+doubtReason+"it depends on "+why)
		}
	}
	r.warnOfTypes(warnings)
	return warnings
}

const doubtReason = " may differ from the database's, since "

// markingEnv is bindEnv with marks on the doubted columns. byKeys is for ksqlDB's continuous statements.
func (d doubter) markingEnv(byKeys bool) bind.Env {
	env := new(*d.resolver).bindEnv()
	mark := func(found bind.Relation, err error) (bind.Relation, error) {
		if err == nil && found.Source != nil {
			found.Source = new(d.marked(*found.Source, byKeys))
		}
		return found, err
	}
	relation, target := env.Relation, env.Target
	env.NoRules, env.Relation = nil, func(schema, n syntax.Name) (bind.Relation, error) { return mark(relation(schema, n)) }
	env.Target = func(n syntax.Name) (bind.Relation, error) { return mark(target(n)) }
	return env
}

func (d doubter) marked(s sql.Source, byKeys bool) sql.Source {
	all := d.about(s)
	s.Columns = slices.Clone(s.Columns)
	for i, c := range s.Columns {
		doubt, doubted := all[c.Name]
		if d.assumes && doubted {
			s.Columns[i].Type = doubt.Mark(c.Type, fmt.Sprintf("column %s of %s%s", syntax.QuoteName(c.Name), called(s), assumedBytes))
			continue
		}
		var why string
		switch {
		case byKeys && c.Type.Rules.IsReal():
			why = "this statement reads a real as a DOUBLE; write CREATE MATERIALIZED VIEW"
		case !doubted, doubt.Lacks == debezium.LacksMicros && d.dialect != syntax.Postgres:
			continue
		case doubt.Lacks == debezium.LacksDescription:
			why = `no connector has described it; list the table's columns with their types in CREATE TABLE, or write COLLATE "C"`
		case doubt.Lacks == debezium.LacksPadding:
			why = `its values are padded with spaces; list it as char(n) in CREATE TABLE, or write COLLATE "C"`
		case doubt.Lacks == debezium.LacksYear:
			why = "it may be a YEAR, for which MySQL often reads 20 as 2020; write four digits, or cast the column to int"
		case doubt.Lacks == debezium.LacksCollation:
			why = `MySQL usually ignores case; list it as citext in CREATE TABLE, or write COLLATE "C"`
		default:
			why = "it is declared without " + doubt.Lacks + "; DROP the captured table and its views, and declare it without a list of columns"
		}
		s.Columns[i].Type = doubt.Mark(c.Type, fmt.Sprintf("column %s of %s%s%s", syntax.QuoteName(c.Name), called(s), doubtReason, why))
	}
	return s
}

// scansDoubted saves most statements the second binding.
func (d doubter) scansDoubted(p *rel.Plan, byKeys bool) (found bool) {
	if !slices.ContainsFunc(d.inputs, func(s sql.Source) bool { return len(d.about(s)) > 0 }) && !byKeys {
		return false
	}
	rel.Walk(p.Root, func(n *rel.Node) bool {
		if scan, ok := n.Op.(*rel.Scan); ok {
			all := d.about(scan.Source)
			for _, field := range scan.Fields {
				if field < len(scan.Source.Columns) {
					c := scan.Source.Columns[field]
					found = found || all[c.Name] != debezium.Doubt{} || byKeys && c.Type.Postgres == "float4"
				}
			}
		}
		return !found
	})
	return found
}

// warnOfDoubts notes where a statement with the plan p compares a doubted column, and returns those warnings.
func (r *resolver) warnOfDoubts(st syntax.Statement, p *rel.Plan, byKeys bool) []string {
	d := r.doubter()
	if r.rebuilds != nil || r.before != nil || !d.scansDoubted(p, byKeys) {
		return nil
	}
	warnings, err := d.markedUses(st, byKeys, doubtReason)
	if err != nil {
		warnings = []string{"the result" + doubtReason + "a column is declared without its type there, and its uses could not be checked"}
	}
	r.warnOfTypes(warnings)
	return warnings
}

// markedUses binds a statement with marks, and returns the warnings about them, which contain reason.
func (d doubter) markedUses(st syntax.Statement, byKeys bool, reason string) (warnings []string, err error) {
	if v, ok := st.(*syntax.CreateView); ok {
		st = v.Query
	}
	env, out := d.markingEnv(byKeys), &bind.Output{}
	if byKeys {
		out, err = bind.Continuous(st, env)
	} else {
		out.Plan, err = bind.Query(st.(*syntax.Query), env)
	}
	if err == nil {
		warnings, err = rel.Inexact(out.Plan, env.Scope, false)
	}
	return slices.DeleteFunc(warnings, func(w string) bool { return !strings.Contains(w, reason) }), err
}
