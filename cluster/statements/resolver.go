package statements

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/bind"
	"github.com/millstream-io/millstream/topology/sql/expr"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// A resolver answers the planner's question "what is this name?" for one statement, and remembers the answers, which a
// persistent query stores as its inputs. For each name it takes the first of these that applies:
//
//  1. A table of PostgreSQL's catalog, such as pg_class. Only a statement that is not stored may read one. A
//     declaration hides the bare name.
//  2. The name, with the schema of search_path.go if it has none, becomes a key of the catalog (labels.go, schemas.go).
//  3. A plain view is inlined. The planner then asks for the names of its SELECT.
//  4. A declared stream, table or materialized view is checked against the ACLs, and gets its topic's current partition
//     count.
//  5. Any other name is a first use: its columns are inferred (first_use.go), and the declareMode says whether that is
//     stored.
//
// With the stream orders, the plain view paid over it, and an undeclared topic clicks:
//
//	CREATE STREAM hits AS SELECT … FROM paid JOIN clicks …
//
//	paid     step 3   views = [paid]
//	orders   step 4   inputs = [orders]; the principal needs READ on its topic, whoever has created the view
//	clicks   step 5   inputs = [orders, clicks]; the draft gains a declaration of clicks
//
// Special cases:
//   - A declaration that the principal may not describe counts as absent, so that no error reveals it.
//   - The planners ask for the target of a write by another callback. It needs WRITE instead of READ. If it is a plain
//     view it is not inlined, so that step 4 rejects it.
//   - A statement that is stored must not use a source that is being replaced. It would keep the topic that the name is
//     about to leave.
//   - A SELECT begins with declareNever, which needs no change of the catalog and so no controller. Only after
//     errUndeclared is it bound again, against a draft.
//   - With unchecked, a declared source is taken as it is stored. That is for binding a statement of the catalog again,
//     such as another user's view, to see how a change would affect it.

// declareMode says what a statement does about a name that is not declared.
type declareMode uint8

const (
	declareTemporarily declareMode = iota // the topic is declared for this statement only
	declareAlways                         // the declaration is stored, because the statement is
	declareIfPermitted                    // the declaration is stored if the principal may do more than read the topic
	declareNever                          // the name is errUndeclared, so the draft does not change
)

// resolver finds the sources of one statement, and remembers them.
type resolver struct {
	*binder
	mode   declareMode
	inputs []sql.Source
	views  []*source // the plain ones
	tables []tableUse

	insertInto syntax.Name  // of a persistent INSERT, and otherwise zero
	expanded   []sql.Source // see watchExpansion

	adHoc       bool // the statement is not stored, so it may use the session, parameters and PostgreSQL's catalog
	readsSystem bool
	warned      bool // of something that a kept plan would not warn of again
	asStored    bool // see planAsStored
	inMillis    bool // see bindInMillis
	unchecked   bool // permissions are not checked, because the statement is another user's
}

var errUndeclared = errors.New("the name is not declared")

// maxBindTime bounds the constants that a statement computes. Every node computes those of a stored query again.
const maxBindTime = 10 * time.Second

// bindEnv is the environment of the relational planner. A statement that is stored gets nothing of the session, because
// every node must compute the same from it, at any time.
func (r *resolver) bindEnv() bind.Env {
	env := bind.Env{Scope: expr.Scope{Dialect: r.dialect, Functions: r.config.Functions}}
	if r.adHoc {
		env.Scope = r.sessionScope(true)
		env.Parameters = r.request.ParameterTypes
	} else {
		env.NoRules = r.withoutRules()
		env.Public = r.public
		env.Scope.Workspace = expr.NewWorkspace(planningHold(r.sampler.ctx))
		env.Scope.Times = r.storedPrecision()
	}
	if r.before != nil { // see env
		env.Scope.Memory = &expr.PlanMemory{Stored: true}
	}
	env.Scope.MisreadConstant = r.warnOfMisreading
	env.Databases, env.Search = r.doubter().databases, r.search
	deadline := r.ports.Now().Add(maxBindTime)
	pause := func() (resume func()) { // waiting for a topic or a schema does not count
		left := deadline.Sub(r.ports.Now())
		return func() { deadline = r.ports.Now().Add(left) }
	}
	env.Relation = func(schema, n syntax.Name) (bind.Relation, error) {
		defer pause()()
		return r.watchExpansion(r.relation(schema, n, access.Read))
	}
	env.Target = func(n syntax.Name) (bind.Relation, error) {
		defer pause()()
		schema, err := r.targetSchema(n)
		if err != nil {
			return bind.Relation{}, err
		}
		return r.relation(schema, n, access.Write)
	}
	env.Scope.Interrupted = func() error {
		if r.ports.Now().After(deadline) {
			return withState(tooComplex, fault.New(fault.PolicyViolation, "planning takes more than %v", maxBindTime).
				WithHint("use fewer computed constants and patterns; views and WITH count once for each reference"))
		}
		return r.sampler.ctx.Err()
	}
	return env
}

// relation finds a name of FROM, or the target of a write. The sources of a view are read with the principal's own permissions.
func (r *resolver) relation(schema, n syntax.Name, op access.Operation) (bind.Relation, error) {
	declared := r.draft.withName(syntax.Name{}, n)
	if declared != nil && !r.unchecked && !r.seesSource(declared) {
		declared = nil
	}
	qualified := schema.Text != ""
	inOtherSchema := qualified && !schema.Matches(publicSchema)
	bareInPostgres := !qualified && declared == nil && r.dialect == syntax.Postgres // PostgreSQL searches pg_catalog without being told
	if r.adHoc && (inOtherSchema || bareInPostgres) {
		if columns, rows, ok := r.systemCatalog().Table(schema, n); ok {
			r.readsSystem = true
			return bind.Relation{Columns: columns, Rows: rows()}, nil
		}
	}
	key, err := r.keyOf(schema, n)
	if err != nil {
		return bind.Relation{}, r.refuse(cmp.Or(schema.Pos, n.Pos), err)
	}
	return r.relationWithKey(key, op, tableUse{schema: schema, name: n})
}

// targetSchema returns the schema of the name that is written to. It is zero for public, which then chooses no captured table.
func (r *resolver) targetSchema(n syntax.Name) (syntax.Name, error) {
	schema, err := r.schemaOf(n)
	if isPublic(schema) {
		return syntax.Name{}, err
	}
	return schema, err
}

// relationWithKey does steps 3 to 5.
func (r *resolver) relationWithKey(n syntax.Name, op access.Operation, use tableUse) (bind.Relation, error) {
	declared := r.declared(n)
	readsPlainView := declared != nil && declared.plainView() && op == access.Read
	switch {
	case readsPlainView:
		if !slices.Contains(r.views, declared) {
			r.views = append(r.views, declared)
			r.warnOfShadows(declared)
		}
		v, err := declared.inlined(r.publicNames(r.draft, declared.View.Reads))
		return bind.Relation{View: v}, r.refuse(n.Pos, err)
	case declared != nil && r.unchecked:
		r.inputs = append(r.inputs, declared.Source)
		return bind.Relation{Source: &declared.Source}, nil
	}
	s, err := r.resolveKey(n, op)
	if err == nil && hasOrigin(s) { // a captured table or an actor type, which may have namesakes in other schemas
		use.source = cmp.Or(r.declared(n), &source{Source: s, Inferred: true})
		r.tables = append(r.tables, use)
		r.warnOfNamesakes(use)
		return bind.Relation{Source: &s, Schema: r.qualifiedName(use.source).Schema}, nil
	}
	return bind.Relation{Source: &s, Schema: cmp.Or(declared, &source{}).givenName().Schema}, err
}

// declared returns the source with a key, or nil.
func (r *resolver) declared(n syntax.Name) *source {
	if r.unchecked {
		return r.draft.source(n)
	}
	return r.visible(n)
}

// names lists the sources and views that the statement reads, also through views.
func (r *resolver) names() (all []string) {
	for _, s := range r.inputs {
		all = append(all, s.Name)
	}
	for _, v := range r.views {
		all = append(all, v.Name)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// env is the environment of the planner of 0.2.0.
func (r *resolver) env() sql.Env {
	return sql.Env{
		Source: r.resolve, Target: r.resolveTarget, Formats: r.formats, Functions: r.config.Functions, Failed: func(syntax.Pos, string) {},
		Interrupted: r.sampler.ctx.Err,
		Hold:        planningHold(r.sampler.ctx),
		Infinite:    r.ports.KnowDatabaseTypes,
		Stored:      r.before != nil, // a headless file is planned again at each start
	}
}

// resolve finds a name that is read, and must have a topic. The planner of 0.2.0 knows no others.
func (r *resolver) resolve(n syntax.Name) (sql.Source, error) {
	return r.resolveIn(r.schemaOf, n, access.Read)
}

// resolveTarget finds a name that is written to.
func (r *resolver) resolveTarget(n syntax.Name) (sql.Source, error) {
	return r.resolveIn(r.targetSchema, n, access.Write)
}

func (r *resolver) resolveIn(schemaOf func(syntax.Name) (syntax.Name, error), n syntax.Name, op access.Operation) (sql.Source, error) {
	schema, err := schemaOf(n)
	if err == nil {
		n, err = r.keyOf(schema, n)
	}
	if err != nil {
		return sql.Source{}, r.refuse(n.Pos, err)
	}
	return r.resolveKey(n, op)
}

// resolveKey does steps 4 and 5, and adds the source to the inputs.
func (r *resolver) resolveKey(n syntax.Name, op access.Operation) (sql.Source, error) {
	s, err := r.find(n, op)
	if err == nil && op == access.Write {
		err = r.writable(s.Topic, "")
	}
	if err != nil {
		return sql.Source{}, r.refuse(n.Pos, err)
	}
	return r.addInput(r.asPlanned(s)), nil
}

func named(all []sql.Source, n syntax.Name) (sql.Source, bool) {
	for _, s := range all {
		if n.Matches(s.Name) {
			return s, true
		}
	}
	return sql.Source{}, false
}

// find returns the source with a name as its topic is now, if the principal may do op on that topic.
func (r *resolver) find(n syntax.Name, op access.Operation) (sql.Source, error) {
	declared := r.visible(n)
	if declared == nil {
		return r.findUndeclared(n, op)
	}
	if declared.plainView() {
		return sql.Source{}, withState(wrongKind, fmt.Errorf("%s is the result of its SELECT, and has no topic", declared.called()))
	}
	s := declared.Source
	if err := r.need(op, topicNamed(s.Topic)); err != nil {
		return s, err
	}
	r.warnOfShadows(declared)
	s.Partitions = r.partitions(s.Topic)
	if s.Partitions == 0 {
		hint := "make the topic again, or DROP the " + kindOf(s.Table)
		if isCaptured(s) {
			hint += "; postgres-cdc and mysql-cdc make it within a minute"
		} else if sqlsource.HasActorStates(s) {
			hint = "start its application again, or DROP the table"
		}
		return s, fault.New(fault.UnknownTopicOrPartition, "the topic %s of %s was deleted", s.Topic, called(s)).WithHint("%s", hint)
	}
	if op == access.Read && sqlsource.HasActorStates(s) {
		return r.currentActors(declared)
	}
	keysMayHaveMoved := s.Table && s.Partitions > 1
	if op == access.Read && keysMayHaveMoved {
		r.warnOfMovedKeys(s, declared.Partitions)
	}
	for _, q := range r.draft.producersOf(s.Name) {
		hashesKeys := q.Revision > 0 && q.Sink.Topic == s.Topic // a replacement that still catches up writes another topic
		s.Hashed = s.Hashed || hashesKeys
		r.placeKeys(&s, q)
		if q.Beside && r.mode == declareAlways {
			return s, fault.New(fault.PolicyViolation, "%s is being replaced, and gets another topic then", called(s)).
				WithHint("try again when SHOW QUERIES has no query of it that is CATCHING_UP")
		}
	}
	return s, nil
}

// findUndeclared does step 5.
func (r *resolver) findUndeclared(n syntax.Name, op access.Operation) (sql.Source, error) {
	if s, ok := named(r.inputs, n); ok { // the statement has used the name before, and the declaration was not stored
		return s, r.need(op, topicNamed(s.Topic))
	}
	if r.mode == declareNever {
		return sql.Source{}, errUndeclared
	}
	s, err := r.firstUse(n, op)
	if err == nil {
		r.warnOfInputs(&source{Source: s}, r.draft.feeds[s.Topic])
	}
	return s, err
}
