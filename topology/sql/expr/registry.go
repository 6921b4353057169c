package expr

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// added lists the built-in functions that release 0.2.0 did not have. A program's own function of the same name wins over them.
func added() []*builtin {
	return slices.Concat(slices.Concat(pgGroups...), ksqlFunctions, lambdaFunctions)
}

// addedNamed is filled by init, because functions that bind expressions refer back to it.
var addedNamed = map[string]*builtin{}

func init() { addNames(added()) }

func addNames(all []*builtin) {
	for _, f := range all {
		for name := range strings.FieldsSeq(f.names) {
			addedNamed[name] = f
		}
	}
}

// own returns the index of a user-defined function, or -1.
func (s Scope) own(name syntax.Name) int {
	return slices.IndexFunc(s.Functions, func(f Function) bool { return f.typed == nil && name.Matches(f.name) })
}

// lookUp returns what a name means in the scope's dialect, or nil for a user-defined or unknown function.
func (s Scope) lookUp(name syntax.Name) *builtin {
	upper := strings.ToUpper(name.Text)
	if s.Dialect == "" {
		return builtins[upper]
	}
	if f := s.ksqlWidened(builtins[upper]); f != nil {
		if overloads := pgOverrides[upper]; overloads != nil {
			both := *f
			both.overloads = overloads
			return &both
		}
		return f
	}
	if s.own(name) >= 0 {
		return nil
	}
	return cmp.Or(s.typedNamed(upper), addedNamed[upper])
}

func (s Scope) postgres() bool { return s.Dialect == syntax.Postgres }

func (f *builtin) isAggregate() bool {
	return f != nil && (f.aggregate != nil || f.overloads != nil && f.overloads[0].aggregate != nil)
}

func (f *builtin) isSet() bool {
	return f != nil && (f.set != nil || f.overloads != nil && f.overloads[0].set != nil)
}

// IsAggregate reports whether name, in any case, is an aggregate function.
func (s Scope) IsAggregate(name string) bool { return s.lookUp(syntax.Name{Text: name}).isAggregate() }

// IsSetReturning reports whether a call of name in a select list returns rows rather than a value.
func (s Scope) IsSetReturning(name string) bool {
	f := s.lookUp(syntax.Name{Text: name})
	return f.isSet() && (f.scalar == nil || s.postgres())
}

// TakesWord reports whether a bare word is a text as this argument of a function, counted from 0, like the unit of DATEADD.
func (s Scope) TakesWord(name string, argument int) bool {
	f := s.lookUp(syntax.Name{Text: name})
	return f != nil && argument < len(f.takes) && f.takes[argument].word && (f.overloads == nil || !s.postgres())
}

// Volatile reports whether e may have different values for equal rows: it reads the clock, is random, or calls a user-defined function.
func (s Scope) Volatile(e syntax.Expr) bool {
	return s.ReadsClock(e) || hasCall(e, func(c *syntax.Call) bool {
		f := s.lookUp(c.Name)
		return f == nil && s.own(c.Name) >= 0 || f != nil && f.volatile && (f.names != "UUID" || len(c.Args) == 0)
	})
}

// clockReaders has the number of arguments with which a function reads the clock, or -1 for any.
var clockReaders = map[string]int{
	"NOW": -1, "CLOCK_TIMESTAMP": -1, "CURRENT_DATE": -1, "LOCALTIME": -1, "LOCALTIMESTAMP": -1, "AGE": 1, "UNIX_TIMESTAMP": 0, "UNIX_DATE": 0,
}

// ReadsClock reports whether e depends on the current time.
func (s Scope) ReadsClock(e syntax.Expr) bool {
	return hasCall(e, func(c *syntax.Call) bool {
		f := s.lookUp(c.Name)
		if f == nil {
			return false
		}
		name, _, _ := strings.Cut(f.names, " ")
		n, ok := clockReaders[name]
		return ok && (n < 0 || n == len(c.Args))
	})
}

func hasCall(e syntax.Expr, wanted func(*syntax.Call) bool) (found bool) {
	syntax.Walk(e, func(e syntax.Expr) bool {
		c, ok := e.(*syntax.Call)
		found = found || ok && wanted(c)
		return !found
	})
	return found
}

func (s *Scope) nowMs() int64 {
	if s.Now == nil {
		return time.Now().UnixMilli()
	}
	return s.Now()
}
