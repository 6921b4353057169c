package statements

// A declaration of 0.3.0, or one that lists its columns, may say text where the database has char(3). It keeps that type. To learn whether
// a statement depends on the difference, it is bound a second time, with such columns marked as having an unknown order or equality:
//
//	SELECT code FROM t WHERE id = 1           no warning
//	SELECT id FROM t WHERE lower(code) = 'nl' the equality of column code of table t may differ from the database's …
//
// Binding the SELECT of a materialized view or of CREATE … AS in that way tells which of its columns inherit a mark.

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
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// doubts are by column name.
type doubts map[string]debezium.Doubt

// doubtCache has the doubts of a catalog by *source.
type doubtCache struct {
	of       *catalog
	bySource sync.Map
	unwarned sync.Map // see comparesUnwarned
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
			s.compareWith(all[i])
			s.observe(all[i].Columns, describedType, true)
		} else if s.Statement != "" { // it will be stored
			_ = b.compareWithRecords(s) // compareExternal tries again
			if s.Seen != nil && s.listsColumns() && len(undescribedText(s)) > 0 {
				b.remark("no connector describes %s, so the columns that it lists as text are compared by their bytes; "+
					"list them as char(n), citext or uuid if the database has that type", s.called())
			}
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
	s := d.draft.sources[fold(input.Name)]
	if s == nil || s.Topic != input.Topic {
		return d.find(d.compared(&source{Source: input, Inferred: true}))
	}
	if found, ok := d.bySource.Load(s); ok {
		return found.(doubts)
	}
	found := d.find(s)
	if d.sampler.ctx.Err() == nil {
		d.bySource.Store(s, found)
	}
	return found
}

func (d doubter) find(s *source) doubts {
	if s.Derived && !s.plainView() {
		return d.inherited(s)
	}
	if !isCaptured(s.Source) || s.Doubts != nil {
		return s.Doubts
	}
	if s.listsColumns() {
		return s.SchemaDoubts
	}
	all := undescribedText(s)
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

// inherited returns the doubts about the result of a query. A view that no longer binds is outdated, of which its readers are warned.
func (d doubter) inherited(view *source) doubts {
	producer := d.draft.producerOf(view.Name)
	if producer == nil || slices.Contains(d.readers, view) {
		return nil
	}
	d.readers = append(d.readers, view)
	if !slices.ContainsFunc(producer.Inputs, func(s sql.Source) bool { return len(d.about(s)) > 0 }) {
		return nil
	}
	p, _, err := d.bindMarked(view, producer)
	if err != nil {
		return nil
	}
	all := doubts{}
	for i, c := range p.Root.Columns[:min(len(p.Root.Columns), len(view.Columns))] {
		if doubt, ok := debezium.InheritedDoubt(c.Type); ok && (i < p.Visible || !view.materialized()) {
			all[view.Columns[i].Name] = doubt
		}
	}
	return all
}

func (d doubter) bindMarked(view *source, producer *query) (*rel.Plan, expr.Scope, error) {
	quiet := *d.binder
	quiet.dialect, quiet.step, quiet.public = syntax.Postgres, &step{}, d.publicNames(d.draft, producer.inputNames())
	d.resolver = &resolver{binder: &quiet, use: known, unchecked: true}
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

// comparesUnwarned reports whether an input depends on a query that compares a doubted column, and whose creator was not warned: it is
// from 0.3.0, or from a headless file.
func (d doubter) comparesUnwarned(input sql.Source) (found bool) {
	view := d.draft.sources[fold(input.Name)]
	if view == nil || view.Topic != input.Topic || !view.Derived || slices.Contains(d.readers, view) {
		return false
	}
	if cached, ok := d.unwarned.Load(view); ok {
		return cached.(bool)
	}
	q := d.draft.producerOf(view.Name)
	if q == nil {
		return false
	}
	d.readers = append(d.readers, view)
	unseen := q.Times == expr.RoundedMillis || d.config.Headless != ""
	if unseen && slices.ContainsFunc(q.Inputs, func(s sql.Source) bool { return len(d.about(s)) > 0 }) {
		if p, scope, err := d.bindMarked(view, q); err == nil { // see inherited
			warnings, _ := rel.Inexact(p, scope, false)
			found = slices.ContainsFunc(warnings, func(w string) bool { return strings.Contains(w, doubtReason) })
		}
	}
	if found = found || slices.ContainsFunc(q.Inputs, d.comparesUnwarned); d.sampler.ctx.Err() == nil {
		d.unwarned.Store(view, found)
	}
	return found
}

// warnOfEarlierViews notes such inputs, and returns those warnings. They name nothing upstream, which may be hidden from the reader.
func (r *resolver) warnOfEarlierViews() (warnings []string) {
	if r.rebuilds != nil || r.before != nil {
		return nil
	}
	d := r.doubter()
	why := "that release 0.3.0 planned without the column's type; DROP the captured table and its views, and create them again"
	if r.config.Headless != "" {
		why = "of a column that the node's file declares without its type; declare the captured table there under a new name, " +
			"and list its columns with their types only if no connector describes it"
	}
	for _, s := range r.inputs {
		if d.comparesUnwarned(s) {
			warnings = append(warnings, "the result of "+r.draft.sources[fold(s.Name)].called()+doubtReason+"it depends on a comparison "+why)
		}
	}
	r.warnOfTypes(warnings)
	return warnings
}

const doubtReason = " may differ from the database's, since "

// markingEnv is bindEnv with marks on the doubted columns. byKeys is for ksqlDB's continuous statements.
func (d doubter) markingEnv(byKeys bool) bind.Env {
	env := new(*d.resolver).bindEnv()
	relation := env.Relation
	env.NoRules, env.Relation = nil, func(schema, n syntax.Name) (bind.Relation, error) {
		found, err := relation(schema, n)
		if err == nil && found.Source != nil {
			found.Source = new(d.marked(*found.Source, byKeys))
		}
		return found, err
	}
	return env
}

func (d doubter) marked(s sql.Source, byKeys bool) sql.Source {
	all := d.about(s)
	s.Columns = slices.Clone(s.Columns)
	for i, c := range s.Columns {
		doubt, doubted := all[c.Name]
		var why string
		switch {
		case byKeys && c.Type.Rules.IsReal():
			why = "this statement reads a real as a DOUBLE; write CREATE MATERIALIZED VIEW"
		case !doubted, doubt.Lacks == debezium.LacksMicros && d.dialect != syntax.Postgres:
			continue
		case doubt.Lacks == debezium.LacksDescription:
			why = `no connector has described it; list the table's columns with their types in CREATE TABLE, or write COLLATE "C"`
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
	if v, ok := st.(*syntax.CreateView); ok {
		st = v.Query
	}
	env, out := d.markingEnv(byKeys), &bind.Output{}
	var err error
	if byKeys {
		out, err = bind.Continuous(st, env)
	} else {
		out.Plan, err = bind.Query(st.(*syntax.Query), env)
	}
	var warnings []string
	if err == nil {
		warnings, err = rel.Inexact(out.Plan, env.Scope, false)
	}
	if err != nil {
		warnings = []string{"the result" + doubtReason + "a column is declared without its type there, and its uses could not be checked"}
	}
	warnings = slices.DeleteFunc(warnings, func(w string) bool { return !strings.Contains(w, doubtReason) })
	r.warnOfTypes(warnings)
	return warnings
}
