package columns

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/cell"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/topology/connect/convert/typed"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// appendPrimitive goes by the column's type. It takes a tree of a schema, and the form that plain JSON has for it.
func (e *Encoder) appendPrimitive(dst []byte, n *node, v data.Value) ([]byte, error) {
	t := &n.field.Type
	var value cell.Value
	switch t.Kind {
	case iceberg.String:
		return e.appendString(dst, n, v)
	case iceberg.Boolean:
		b, ok := v.Tree.(bool)
		if value.Set = ok; b {
			value.Int = 1
		}
	case iceberg.Int, iceberg.Long:
		if whole, ok := wholeOf(v.Tree); ok && (t.Kind == iceberg.Long || whole == int64(int32(whole))) {
			return cell.AppendInt(dst, whole), nil
		}
	case iceberg.Float, iceberg.Double:
		// 0.1 looks the same for both types, so only the schema shows that the column has to be widened.
		if isNarrower := t.Kind == iceberg.Float && v.Schema != nil && v.Schema.Type == data.TypeFloat64; !isNarrower {
			value = floatOf(t.Kind, v.Tree)
		}
		if d, isDecimal := v.Tree.(data.Decimal); isDecimal && value.Set && !survivesDouble(d) {
			e.lose(LostDouble)
		}
	case iceberg.Decimal:
		return e.appendDecimal(dst, n, v)
	case iceberg.Date, iceberg.Timestamp, iceberg.TimestampTZ:
		return e.appendMoment(dst, n, v)
	case iceberg.Time:
		if at, err := time.Parse(time.TimeOnly, string(data.AppendText(nil, v))); err == nil && at.Nanosecond()%1000 == 0 {
			value = cell.FromInt(at.AddDate(1970, 0, 0).UnixMicro())
		}
	case iceberg.UUID:
		text, _ := v.Tree.(string)
		if id, err := uuid.Parse(text); err == nil {
			value = cell.FromBytes(id[:])
		}
	default:
		b, ok := v.Tree.([]byte)
		if text, isText := v.Tree.(string); isText && e.plain {
			b, ok = e.decoded(text, v.Schema)
		}
		value = cell.Value{Set: ok && (t.Kind == iceberg.Binary || len(b) == t.Length), Bytes: b}
	}
	if !value.Set {
		return dst, misfit(n, v)
	}
	return cell.Append(dst, value), nil
}

// decoded returns the bytes of a string in plain JSON, unless that is text. The header may lack empty bytes that were renamed.
func (e *Encoder) decoded(text string, hint *data.Schema) ([]byte, bool) {
	if !e.isBase64 && (e.isText && text != "" || hint != nil && hint.Type != data.TypeBytes) {
		return nil, false
	}
	if e.member != "" && e.types[e.member] != typeBytes && text != "" && !slices.Contains(e.Guessed, e.member) {
		e.Guessed = append(e.Guessed, e.member)
	}
	b, err := base64.StdEncoding.DecodeString(text)
	return b, err == nil
}

func (e *Encoder) appendString(dst []byte, n *node, v data.Value) ([]byte, error) {
	text, isText := v.Tree.(string)
	isMixed := n.field.Doc == docMixed
	switch isJSON := n.isJSON && v.Schema == nil || v.Schema != nil && v.Schema.Name == data.NameJSON; {
	case isText && !isMixed && (e.isBase64 && text != "" || e.hasOtherMomentType(iceberg.String, v)):
		return dst, misfit(n, v)
	case isJSON && e.plain:
		e.text = data.AppendJSON(e.text[:0], data.Value{Tree: v.Tree})
	case isText && !utf8.ValidString(text):
		return dst, errors.New("its text is not UTF-8")
	case isText:
		if e.isBase64 || e.plain && v.Schema != nil && v.Schema.Type == data.TypeBytes && !typed.IsDecimal(v.Schema) {
			// The column is mixed, the record is older than its hint, or a transform has taken the field out of Row.Types.
			if _, err := base64.StdEncoding.DecodeString(text); err == nil && text != "" {
				e.lose(LostBytes)
			}
		}
		return cell.AppendBytes(dst, text), nil
	case v.Schema == nil || e.plain && (&evolution{budget: 1}).declared(v.Schema).Type.Kind != iceberg.String:
		if !isMixed {
			return dst, misfit(n, v)
		}
		e.text = data.AppendText(e.text[:0], data.Value{Tree: v.Tree})
	default: // a time of day, a huge decimal, or a value from before its column became text in the source
		if d, ok := variableDecimal(v); ok {
			v = data.Value{Tree: d}
		} else if d, ok := declaredScale(v); ok && e.plain {
			v = data.Value{Tree: d}
		}
		e.text = data.AppendText(e.text[:0], v)
	}
	return cell.AppendBytes(dst, e.text), nil
}

func wholeOf(tree any) (int64, bool) {
	switch n := tree.(type) {
	case int64:
		return n, true
	case int32:
		return int64(n), true
	case int16:
		return int64(n), true
	case int8:
		return int64(n), true
	}
	return 0, false
}

var notFinite = map[string]float64{"NaN": math.NaN(), "Infinity": math.Inf(1), "-Infinity": math.Inf(-1)}

// floatOf returns null for a tree that the kind does not hold.
func floatOf(k iceberg.Kind, tree any) cell.Value {
	var f float64
	ok := true
	switch tree := tree.(type) {
	case float64:
		f = tree
	case float32:
		return cell.FromFloat(float64(tree))
	case string:
		f, ok = notFinite[tree]
	case data.Decimal:
		var err error
		f, err = strconv.ParseFloat(tree.String(), 64)
		ok = err == nil && tree.Unscaled.CmpAbs(floatDigits) < 0
	default:
		var n int64
		n, ok = wholeOf(tree)
		f, ok = float64(n), ok && isExactFloat(n)
	}
	if ok && k == iceberg.Float && float64(float32(f)) != f && !math.IsNaN(f) {
		// JSON has the shortest digits of a float. Other digits are those of a double.
		narrow, err := strconv.ParseFloat(strconv.FormatFloat(f, 'g', -1, 64), 32)
		again, _ := strconv.ParseFloat(strconv.FormatFloat(narrow, 'g', -1, 32), 64)
		f, ok = narrow, err == nil && again == f
	}
	if !ok {
		return cell.Value{}
	}
	return cell.FromFloat(f)
}

// survivesDouble reports whether the nearest double, printed with as many digits, gives a number back. That is so if a program has
// printed a double with more digits than it needs, and not for an amount such as 99999999999999.99.
func survivesDouble(d data.Decimal) bool {
	digits := strings.TrimPrefix(d.Unscaled.String(), "-")
	f, _ := strconv.ParseFloat(d.String(), 64) // floatOf has taken it
	mantissa, _, _ := strings.Cut(strconv.FormatFloat(math.Abs(f), 'e', len(digits)-1, 64), "e")
	return strings.Replace(mantissa, ".", "", 1) == digits
}

// variableDecimal reads the struct of a NUMERIC.
func variableDecimal(v data.Value) (data.Decimal, bool) {
	o, ok := v.Tree.(data.Object)
	if !ok || v.Schema == nil || v.Schema.Name != nameVariableDecimal {
		return data.Decimal{}, false
	}
	d, err := typed.Scaled(typed.Get[[]byte](o, "value"), int(typed.Get[int32](o, "scale")))
	return d, err == nil
}

// declaredScale gives a number of plain JSON the trailing zeros of its declared type, which parsing has dropped.
func declaredScale(v data.Value) (data.Decimal, bool) {
	if !typed.IsDecimal(v.Schema) {
		return data.Decimal{}, false
	}
	scale, _ := typed.Scale(v.Schema) // the source has declared it
	if d, ok := decimalOf(v); ok {
		return d.Rescaled(max(scale, 0))
	}
	return data.Decimal{}, false
}

func decimalOf(v data.Value) (d data.Decimal, ok bool) {
	switch tree := v.Tree.(type) {
	case data.Decimal:
		return tree, true
	case string:
		return data.ParseDecimal(tree)
	case float64:
		return data.ParseDecimal(strconv.FormatFloat(tree, 'f', -1, 64))
	case data.Object:
		return variableDecimal(v)
	}
	n, ok := wholeOf(v.Tree)
	return data.Decimal{Unscaled: big.NewInt(n)}, ok
}

var powersOfTen = func() (all [iceberg.MaxPrecision + 1]*big.Int) {
	for i := range all {
		all[i] = powerOfTen(i)
	}
	return all
}()

func powerOfTen(n int) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil) }

func (e *Encoder) appendDecimal(dst []byte, n *node, v data.Value) ([]byte, error) {
	if text, _ := v.Tree.(string); text != "" && notFinite[text] != 0 {
		e.lose(lostSpecial)
		return appendNull(dst, n)
	}
	d, ok := decimalOf(v)
	if !ok {
		return dst, misfit(n, v)
	}
	t := &n.field.Type
	isUnbounded := t.Precision == unbounded.Precision && t.Scale == unbounded.Scale
	scaled, exact := d.Rescaled(t.Scale)
	if !exact && isUnbounded && d.Scale > t.Scale { // half away from zero, as PostgreSQL rounds
		unit := powerOfTen(d.Scale - t.Scale)
		half := new(big.Int).Mul(new(big.Int).Rsh(unit, 1), big.NewInt(int64(d.Unscaled.Sign())))
		scaled.Unscaled, exact = half.Quo(half.Add(half, d.Unscaled), unit), true
		e.lose(lostDigits)
	}
	switch {
	case exact && scaled.Unscaled.CmpAbs(powersOfTen[t.Precision]) < 0:
		return cell.Append(dst, cell.FromBig(scaled.Unscaled)), nil
	case isUnbounded:
		return dst, fmt.Errorf("a number has more than the %d digits before its point that %s holds: set numeric.unbounded=string and "+
			"type.change=rename", t.Precision-t.Scale, t)
	}
	return dst, fmt.Errorf("a number has more digits than %s holds", t)
}

const (
	daySeconds = 24 * 60 * 60
	// maxYear keeps microseconds within an int64.
	maxYear = 290_000
	// infiniteMicros is below Debezium's numbers for infinite timestamps, and above all others.
	infiniteMicros = 9_223_372_036_000_000_000
)

func isRepresentable(t time.Time) bool {
	const limit = maxYear * 365 * daySeconds
	return -limit < t.Unix() && t.Unix() < limit
}

func isInfinite(tree any) bool {
	switch tree := tree.(type) {
	case string:
		return tree == "infinity" || tree == "-infinity"
	case int32:
		return tree == math.MaxInt32 || tree == math.MinInt32
	case int64:
		return tree > infiniteMicros || tree < -infiniteMicros
	}
	return false
}

func (e *Encoder) appendMoment(dst []byte, n *node, v data.Value) ([]byte, error) {
	if isInfinite(v.Tree) {
		e.lose(lostSpecial)
		return appendNull(dst, n)
	}
	if e.hasOtherMomentType(n.field.Type.Kind, v) {
		return dst, misfit(n, v)
	}
	isDate := n.field.Type.Kind == iceberg.Date
	var at time.Time
	var ok bool
	if text, isText := v.Tree.(string); isText {
		at, ok = parseMoment(text, isDate)
	} else if _, isTime := v.Tree.(time.Time); isTime || !e.plain { // a number in plain JSON has no unit
		at, ok = v.Time()
	}
	switch days := at.Unix() / daySeconds; {
	case ok && isDate && at.Unix()%daySeconds == 0 && days == int64(int32(days)):
		return cell.AppendInt(dst, days), nil
	case ok && !isDate && !isRepresentable(at) && at.Unix() > 0: // PostgreSQL's go on to the year 294276
		e.lose(lostRange)
		return appendNull(dst, n)
	case !ok || isDate || !isRepresentable(at):
		return dst, misfit(n, v)
	case at.Nanosecond()%1000 != 0:
		e.lose(lostNanos)
	}
	return cell.AppendInt(dst, at.UnixMicro()), nil
}

// hasOtherMomentType reports whether a column of plain JSON has become a date or another kind of timestamp in its database. The hint
// alone does not show that, since the record may be older than it.
func (e *Encoder) hasOtherMomentType(column iceberg.Kind, v data.Value) bool {
	text, isText := v.Tree.(string)
	if !e.plain || !isText || v.Schema == nil {
		return false
	}
	hinted := logicalKinds[v.Schema.Name]
	if hinted == 0 || hinted == iceberg.String || hinted == column {
		return false
	}
	if _, ok := parseMoment(text, hinted == iceberg.Date); !ok {
		return false
	}
	switch _, clock, hasClock := strings.Cut(strings.Replace(text, " ", "T", 1), "T"); {
	case !hasClock:
		return hinted == iceberg.Date
	case strings.ContainsAny(clock, "Z+-"):
		return hinted == iceberg.TimestampTZ
	}
	return hinted == iceberg.Timestamp
}

// parseMoment reads ISO 8601 with any year. A timestamp without a zone is in UTC.
func parseMoment(text string, isDate bool) (time.Time, bool) {
	end := strings.IndexByte(text[min(1, len(text)):], '-') + 1
	year, err := strconv.ParseInt(text[:end], 10, 32)
	if err != nil || end < 4 {
		return time.Time{}, false
	}
	// The calendar repeats every 400 years, so Go can parse the same day in a year of four digits.
	cycle := int((year%400+400)%400 + 2000)
	text = strconv.Itoa(cycle) + strings.Replace(text[end:], " ", "T", 1)
	layouts := []string{time.RFC3339Nano, "2006-01-02T15:04:05.999999999", time.DateOnly}
	if isDate {
		layouts = layouts[2:]
	}
	for _, layout := range layouts {
		if at, err := time.Parse(layout, text); err == nil {
			return at.UTC().AddDate(int(year)-cycle, 0, 0), true
		}
	}
	return time.Time{}, false
}
