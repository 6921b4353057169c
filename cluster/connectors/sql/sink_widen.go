package sql

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/topology/connect/data"
)

// declared is a column of a table that exists.
type declared struct {
	Column
	typeName string // as the database writes it
	length   int    // of text, in characters; 0: any
	digits   int    // of a second's fraction; -1: not known

	isElement bool // its type has an array type, with commas between the elements
}

// narrow is the error for a value that only a wider column holds exactly.
type narrow struct {
	column declared
	wider  Column
	why    error
}

func (n narrow) Error() string {
	return fmt.Sprintf("the value for the column %q %v", n.column.Name, n.why)
}

// cell returns the argument for a column. A change event must be stored exactly; the database may round other records.
func (s *sink) cell(e *edit, f field, c declared, t *table) (any, error) {
	cell, err := s.db.noted(f, c.Column)
	if f.value.Tree == nil || !e.isChange && !t.own {
		return cell, err
	}
	var own Column
	if err != nil {
		own, _ = columnFor(f)
	}
	if _, isFloat := f.value.Tree.(float64); err != nil && isFloat && t.own && s.db.Widen == "" {
		return f.value.Tree, nil // SQLite keeps it in any column
	}
	switch {
	case err != nil && c.Kind.number() && (own.Kind.number() || own.Kind == Any):
		return nil, narrow{c, anyNumber(c, own), err}
	case err != nil && e.isChange && !c.Array && own.Kind == Text:
		return nil, narrow{c, Column{Name: c.Name, Kind: Text}, err}
	case err != nil || c.Array:
		return cell, err
	}
	wider, why, rounds := s.db.loss(cell, f.value, c)
	if why != nil && rounds && !t.own { // users choose such columns in order to round
		e.differs("rounded "+c.Name, "table %q: a value for the column %q %v, and was rounded: run %s, and write the rows again",
			e.target.name, c.Name, why, s.widening(e.target.name, wider))
	} else if why != nil {
		return nil, narrow{c, wider, why}
	}
	return cell, nil
}

func anyNumber(c declared, value Column) Column {
	if value.Kind == Decimal && value.Precision > 0 && c.Kind == Decimal && c.Precision > 0 {
		scale := max(c.Scale, value.Scale)
		return Column{Name: c.Name, Kind: Decimal, Precision: max(c.Precision-c.Scale, value.Precision-value.Scale) + scale, Scale: scale}
	}
	return Column{Name: c.Name, Kind: Decimal}
}

// loss returns why a column cannot hold a cell exactly, and a column that could. rounds means that only the last digits would
// change.
func (d *Dialect) loss(cell any, v data.Value, c declared) (wider Column, why error, rounds bool) {
	wider = Column{Name: c.Name, Kind: c.Kind}
	n, _ := cell.(int64)
	text, _ := cell.(string)
	switch c.Kind {
	case Int16, Int32:
		wider.Kind = Int64
		if c.Kind == Int16 && int64(int16(n)) != n || int64(int32(n)) != n {
			why = errors.New("is out of range")
		}
	case Decimal:
		if !c.holdsDecimal(text) {
			own, _ := columnFor(field{value: v})
			wider, why = anyNumber(c, own), errors.New("has more digits than it")
		}
	case Float32, Float64:
		if !floatHolds(v, c.Kind) {
			why, rounds, wider.Kind = errors.New("has more digits than it"), true, Decimal
			if floatHolds(v, Float64) {
				wider.Kind = Float64
			}
		}
	case Text:
		if c.length > 0 && len(text) > c.length && utf8.RuneCountInString(text) > c.length {
			why = errors.New("is too long")
		}
	case Date:
		if t, ok := timeOf(v, Timestamp); ok && t.UnixMicro()%(secondsPerDay*1e6) != 0 && infinities[t.Unix()] == "" {
			wider.Kind, why, rounds = Timestamp, errors.New("has a time of day"), true
		}
	case Time, Timestamp, Zoned:
		if !c.holdsSeconds(text) {
			why, rounds = errors.New("has more digits of a second than it"), true
		}
	}
	return wider, why, rounds
}

func (c declared) holdsDecimal(text string) bool {
	whole, fraction, _ := strings.Cut(strings.TrimLeft(text, "-0"), ".")
	return c.Precision <= 0 || len(whole) <= c.Precision-c.Scale && len(strings.TrimRight(fraction, "0")) <= c.Scale
}

func (c declared) holdsSeconds(text string) bool {
	_, fraction, _ := strings.Cut(strings.TrimSuffix(text, " BC"), ".")
	return c.digits < 0 || len(strings.TrimRight(fraction, "0")) <= c.digits
}

// floatHolds reports whether a number keeps its digits in a round trip through a float.
func floatHolds(v data.Value, kind Kind) bool {
	bits := 64
	if kind == Float32 {
		bits = 32
	}
	switch tree := v.Tree.(type) {
	case float32:
		return true
	case float64:
		if bits == 64 || float64(float32(tree)) == tree || math.IsNaN(tree) {
			return true
		}
	}
	text := textOf(v)
	f, _ := strconv.ParseFloat(text, bits) // out of range, it is infinite
	was, isNumber := data.ParseDecimal(text)
	is, ok := data.ParseDecimal(strconv.FormatFloat(f, 'f', -1, bits))
	if ok {
		is, ok = is.Rescaled(was.Scale)
	}
	return !isNumber || ok && is.Unscaled.Cmp(was.Unscaled) == 0
}

// widening is the statement that gives a column another type.
func (s *sink) widening(n tableName, c Column) string {
	if s.db.Widen == "" {
		return "what makes the column " + s.db.conn.Type(c, 0)
	}
	return "ALTER TABLE " + s.db.table(n) + " " + fill(s.db.Widen, s.db.quote(c.Name)) + " " + s.db.conn.Type(c, 0)
}

// widen alters a table that the sink has created. For other tables it returns an error with the statement to run.
func (s *sink) widen(n tableName, t *table, why narrow) (*table, error) {
	statement := s.widening(n, why.wider)
	if !t.own || s.db.Widen == "" || !s.task.Config.Bool("auto.evolve") {
		return nil, unfit("%w: run %s, or change the value with a transform", why, statement)
	}
	// Another task may have made it wider than this would.
	name := s.db.folded(why.column.Name)
	if now, err := s.look(n); err != nil || now == nil || now.columns[name] != why.column {
		return now, err
	}
	_, failed := s.db.exec(s.db.statement(statement))
	now, err := s.look(n)
	if err == nil && now != nil && now.columns[name] == why.column {
		return nil, unfit("%w, and %s has not helped (%v): change the column, or the value with a transform", why, statement, failed)
	}
	s.task.Logger.Info("column widened", "identity", n.String()+"."+why.column.Name)
	return now, err
}
