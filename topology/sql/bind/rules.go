package bind

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// ruledSource returns a source with the rules that the statement can follow. ksqlDB's continuous statements partition and join by
// the bytes of record keys, so they compare bytes, and are warned where that matters.
func (b *binder) ruledSource(s *source.Source) *source.Source {
	b.ruled = b.ruled || b.env.Databases != nil && b.env.Databases(*s).Captured()
	if !slices.ContainsFunc(s.Columns, func(c source.Column) bool { return expr.HasRules(c.Type) }) {
		return s
	}
	if b.ruled = true; !b.continuous {
		return s
	}
	s = new(*s)
	s.Columns = slices.Clone(s.Columns)
	for i, c := range s.Columns {
		s.Columns[i].Type = expr.MapScalars(c.Type, bytewise)
	}
	return s
}

func bytewise(t row.Type) row.Type {
	switch {
	case !t.Rules.Keyed():
	case strings.HasPrefix(t.Postgres, "bpchar") && t.Rules.Collation.Name == "": // not captured: its comparisons trim it
		t.Rules = nil
	case t.Kind == row.Varchar && t.Postgres != "uuid":
		t.Postgres = ""
	}
	t.Rules = t.Rules.Bytewise()
	return t
}

// withoutIdleCollate drops a COLLATE while all text is compared by its bytes anyway.
func (b *binder) withoutIdleCollate(e syntax.Expr) syntax.Expr {
	if c, ok := e.(*syntax.Cast); ok && c.Type.Rules.Is(dbtype.Collate) && (!b.ruled || b.env.NoRules != nil) {
		return b.withoutIdleCollate(c.X)
	}
	return e
}

// ruledCast returns a cast with the rules that the statement can follow.
func (b *binder) ruledCast(e *syntax.Cast) syntax.Expr {
	if !b.continuous && b.env.NoRules == nil || !expr.HasRules(e.Type) || e.Type.Rules.Is(dbtype.Collate) {
		return e
	}
	t, ok := expr.WithoutRules(e.Type)
	switch {
	case ok:
		return &syntax.Cast{Pos: e.Pos, X: e.X, Type: t}
	case b.continuous:
		return b.refuse(featureNotSupported, e.Pos, "this statement compares bytes, and cannot cast to this type; write CREATE MATERIALIZED VIEW")
	}
	return b.refuse(featureNotSupported, e.Pos, "this cast cannot be stored yet: %v", b.env.NoRules)
}
