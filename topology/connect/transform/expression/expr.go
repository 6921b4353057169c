package expression

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/transform"
)

// maxFields bounds the fields that one transform computes.
const maxFields = 256

// Expr returns the transform, for worker.Config.Transforms.
func Expr() connect.Transform {
	return connect.Transform{
		Name: "Expr", Doc: "Filters records, computes fields and chooses the topic by expressions.", New: newStep,
		Keys: []connect.Key{
			{Name: "filter", Doc: "keep only the records for which this is true"},
			{Name: "set.", Prefix: true, Doc: "set.FIELD: the new value of a field of the record's value"},
			{Name: "cast.", Prefix: true, Doc: "cast.FIELD: the type of the result of set.FIELD, as in Cast"},
			{Name: "topic", Doc: "the name of the topic; nil leaves it unchanged"},
		},
	}
}

type step struct {
	filter, topic *program // may be nil
	fields        []computed
	machine       *machine
}

// computed is a field with its expression.
type computed struct {
	*program
	field  *transform.Field
	cast   data.Type // 0 keeps the type of the result
	from   []string  // the field that it only copies, or nil
	isTime bool      // it ends as in the remedy for a time that is cut, so nil has a type too
}

var truncation = regexp.MustCompile(`\?\.Truncate\(duration\(['"]1ms['"]\)\)\s*$`)

func newStep(c connect.Config) (connect.Step, []connect.Problem) {
	s := &step{machine: &machine{}}
	var problems []connect.Problem
	compile := func(key string) *program {
		p, err := s.machine.compile(key, c[key])
		if err != nil {
			problems = append(problems, connect.Problem{Key: key, Message: err.Error()})
		}
		return p
	}
	if c["filter"] != "" {
		s.filter = compile("filter")
	}
	if c["topic"] != "" {
		s.topic = compile("topic")
	}
	names := slices.Sorted(maps.Keys(c.Below("set.")))
	switch {
	case len(names) > maxFields:
		return nil, connect.Problemf("set."+names[maxFields], "is one of more than %d fields: use a second transform", maxFields)
	case len(names) == 0 && c["filter"] == "" && c["topic"] == "":
		return nil, connect.Problemf("filter", "is needed, or topic, or set.FIELD")
	}
	for _, name := range names {
		to, _ := transform.ScalarType(c["cast."+name])
		source := c["set."+name]
		field := computed{compile("set." + name), transform.NewField(name), to, transform.CopiedField(source), truncation.MatchString(source)}
		s.fields = append(s.fields, field)
	}
	for _, name := range slices.Sorted(maps.Keys(c.Below("cast."))) {
		if _, ok := transform.ScalarType(c["cast."+name]); !ok || !slices.Contains(names, name) {
			problems = append(problems, connect.Problemf("cast."+name, "takes a type of Cast, such as int32 or string, beside set.%s", name)...)
		}
	}
	return s.apply, problems
}

// apply evaluates all expressions on the original record. If the value is null, it skips the expressions that refer to it.
func (s *step) apply(r *connect.Record) (keep bool, err error) {
	s.machine.load(r)
	due := func(p *program) bool { return p != nil && (r.Value.Tree != nil || !p.namesValue) }
	if due(s.filter) {
		result, err := s.machine.run(s.filter)
		keep, isBool := result.(bool)
		if err == nil && !isBool {
			err = errors.New("filter gives neither true nor false: compare, as in value.paid == true")
		}
		if !keep {
			return false, err
		}
	}
	if due(s.topic) {
		if err := s.route(r); err != nil {
			return false, err
		}
	}
	for i, original := 0, r.Value; i < len(s.fields) && r.Value.Tree != nil; i++ {
		if r.Value, err = s.set(r.Value, original, s.fields[i]); err != nil {
			return false, err
		}
	}
	return true, nil
}

func (s *step) route(r *connect.Record) error {
	result, err := s.machine.run(s.topic)
	if result == nil {
		return err
	}
	name, ok := result.(string)
	if !ok {
		return errors.New("topic gives no text: use string(…)")
	}
	return transform.Route(r, name)
}

func (s *step) set(v, original data.Value, c computed) (data.Value, error) {
	result, err := s.machine.run(c.program)
	if err != nil {
		return v, err
	}
	var to data.Value
	var isExact bool
	if c.cast == 0 && v.Schema == nil {
		to.Tree, isExact = c.exactCopy(original)
	}
	if !isExact {
		to, err = c.valueOf(s.narrow(result, c, v.Schema != nil), v)
	}
	if err == nil {
		v, err = c.field.Set(v, to)
	}
	if err != nil {
		return v, fmt.Errorf("%s: %w", c.key, err)
	}
	return v, nil
}

// narrow opens a result for valueOf, and warns of what the field's type will lose.
func (s *step) narrow(result any, c computed, hasSchema bool) any {
	var lost losses
	name, fits := strings.TrimPrefix(c.key, "set."), fits(result, c.cast)
	if s.machine.hasInexact {
		u := prints
		if hasSchema && c.cast == 0 {
			u = computes
		} else if !fits || c.cast == data.TypeBoolean { // of a decimal, these casts would see only the lower bits
			u = accepts
		}
		result = lost.open(result, u)
	}
	const keep = "To keep a field exact, move it with ReplaceField instead"
	switch t, _ := result.(time.Time); {
	case lost.infinity:
		s.machine.warn(c.key + " has written an infinite date or timestamp as an ordinary one: " + infinityRemedy + ". " + keep)
	case !fits:
		s.machine.warn(fmt.Sprintf("%s has written a wrong number, since its result does not fit %s: set cast.%s to a wider type, or to "+
			"string", c.key, c.cast, name))
	case c.cast >= data.TypeInt8 && c.cast <= data.TypeInt64 && isNearlyWhole(result, math.Trunc):
		s.machine.warnOfRounding(c.key)
	case lost.digits:
		s.machine.warn(fmt.Sprintf("%s has written a decimal as a float, which has fewer digits: set cast.%s to string or int64, or to "+
			"float64 to accept that. %s", c.key, name, keep))
	case t.Nanosecond()%1e6 != 0 && (hasSchema || c.cast != 0):
		s.machine.warn(fmt.Sprintf("%s has cut a time to milliseconds: accept that with (…)?.Truncate(duration('1ms')), or write "+
			"(…)?.Format('2006-01-02T15:04:05.999999999Z07:00') and set cast.%s to string. %s", c.key, name, keep))
	}
	return result
}

// fits reports whether a result is in the range of the type that it is cast to, if any.
func fits(result any, to data.Type) bool {
	isInteger, bits := to >= data.TypeInt8 && to <= data.TypeInt64, 8<<(to-data.TypeInt8)
	if t, isTime := result.(time.Time); isTime {
		result = t.UnixMilli()
	}
	if n, ok := integerOf(result); ok {
		return !isInteger || n>>(bits-1) == 0 || n>>(bits-1) == -1
	}
	if x, ok := result.(inexact); ok && isInteger && x.digits != "" {
		whole, _, _ := strings.Cut(x.digits, ".")
		_, err := strconv.ParseInt(whole, 10, bits)
		return err == nil
	}
	f, isNumber := nearest(result)
	switch {
	case !isNumber:
		return true
	case isInteger:
		limit := math.Ldexp(1, bits-1)
		return math.Trunc(f) >= -limit && f < limit
	}
	return to != data.TypeFloat32 || math.IsInf(f, 0) || !math.IsInf(float64(float32(f)), 0)
}

// exactCopy returns a copied field of a value without a schema, with the order of its members and the form of its numbers.
func (c computed) exactCopy(v data.Value) (tree any, ok bool) {
	if c.from == nil {
		return nil, false
	}
	for _, name := range c.from {
		v, _ = v.Field(name)
	}
	switch v.Tree.(type) {
	case data.Decimal, []any, data.Object:
		return v.Tree, true
	}
	return nil, false
}

// Computed fields are optional. These schemas are shared, so that schemas derived from them are built once.
var (
	timestampSchema = &data.Schema{Type: data.TypeInt64, Optional: true, Name: data.NameTimestamp, Version: 1}
	scalarSchemas   = func() (all [data.TypeString + 1]*data.Schema) {
		for t := range all {
			all[t] = &data.Schema{Type: data.Type(t), Optional: true}
		}
		return all
	}()
)

// valueOf converts the result of the expression to a field of the value in.
func (c computed) valueOf(result any, in data.Value) (v data.Value, err error) {
	if v.Tree, err = data.FromGo(result); err != nil {
		return v, err
	}
	if hasInvalidText(v.Tree) { // JSON would replace those bytes
		return v, errors.New("the result is not UTF-8, as after a cut inside a character. If the field has bytes, rename it with " +
			"ReplaceField, or write value.FIELD == nil ? nil : toBase64(value.FIELD), and cast that to string")
	}
	if c.cast != 0 {
		v.Tree, err = transform.CastTo(v, c.cast)
		v.Schema = scalarSchemas[c.cast]
		return v, err
	}
	switch tree := v.Tree.(type) {
	case time.Time:
		if in.Schema != nil {
			v = data.Value{Schema: timestampSchema, Tree: time.UnixMilli(tree.UnixMilli()).UTC()}
		}
	case bool:
		v.Schema = scalarSchemas[data.TypeBoolean]
	case int64:
		v.Schema = scalarSchemas[data.TypeInt64]
	case float64:
		v.Schema = scalarSchemas[data.TypeFloat64]
	case string:
		v.Schema = scalarSchemas[data.TypeString]
	case nil:
		if old, ok := c.field.Get(in); ok && old.Schema != nil && old.Schema.Optional {
			v.Schema = old.Schema
		} else if c.isTime && in.Schema != nil {
			v.Schema = timestampSchema
		}
	}
	if v.Schema == nil && in.Schema != nil {
		return v, fmt.Errorf("a schema has no type for nil, a list or an object: set cast.%s, or use toJSON(…)",
			strings.TrimPrefix(c.key, "set."))
	}
	return v, nil
}

func hasInvalidText(tree any) bool {
	switch tree := tree.(type) {
	case string:
		return !utf8.ValidString(tree)
	case []any:
		return slices.ContainsFunc(tree, hasInvalidText)
	case data.Object:
		return slices.ContainsFunc(tree, func(m data.Member) bool { return hasInvalidText(m.Value) })
	}
	return false
}
