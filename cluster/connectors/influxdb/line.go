package influxdb

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/millstream-io/millstream/cluster/connectors/series"
	"github.com/millstream-io/millstream/topology/connect/data"
)

var (
	errNoFields = errors.New("it has no field beside its tags and its time, and a point needs one")
	errTime     = errors.New("its time is not between the years 1678 and 2262, which InfluxDB holds")

	firstTime, lastTime = time.Unix(0, math.MinInt64+2), time.Unix(0, math.MaxInt64-1)
)

func unfit(what string) error {
	return fmt.Errorf("%s is empty, has a control character, or a backslash at its end or before a sign; line protocol cannot hold that", what)
}

// appendLine may leave part of the line in dst after an error. numbers is the setting whole.numbers.
func appendLine(dst []byte, p series.Point, numbers string) ([]byte, error) {
	if p.Time.Before(firstTime) || p.Time.After(lastTime) {
		return dst, errTime
	}
	if strings.HasPrefix(p.Name, "#") {
		return dst, errors.New("its measurement begins with #, which makes the line a comment")
	}
	dst, ok := appendName(dst, p.Name, ", ")
	if !ok {
		return dst, unfit("its measurement")
	}
	for _, tag := range p.Tags {
		if dst, ok = appendKey(append(dst, ','), tag.Name); ok {
			dst, ok = appendName(dst, tag.Value, ",= ")
		}
		if !ok {
			return dst, unfit(fmt.Sprintf("the tag %.100q or its value", tag.Name))
		}
	}
	before := byte(' ')
	for _, f := range p.Fields {
		if !isFinite(f.Tree) {
			continue
		}
		if dst, ok = appendKey(append(dst, before), f.Name); !ok {
			return dst, unfit(fmt.Sprintf("the name of the field %.100q", f.Name))
		}
		dst, before = appendValue(dst, f.Value, numbers), ','
	}
	if before == ' ' {
		return dst, errNoFields
	}
	return append(strconv.AppendInt(append(dst, ' '), p.Time.UnixNano(), 10), '\n'), nil
}

func appendKey(dst []byte, name string) ([]byte, bool) {
	if name == "time" { // InfluxDB silently drops a field of that name
		name = "time_"
	}
	dst, ok := appendName(dst, name, ",= ")
	return append(dst, '='), ok
}

// appendName escapes the given characters. The protocol has no escape for a backslash in a name: it is literal, except before
// those characters.
func appendName(dst []byte, name, signs string) ([]byte, bool) {
	for i := range len(name) {
		c := name[i]
		if c < ' ' || c == '\\' && (i+1 == len(name) || strings.IndexByte(`,= "`, name[i+1]) >= 0) {
			return dst, false
		}
		if strings.IndexByte(signs, c) >= 0 {
			dst = append(dst, '\\')
		}
		dst = append(dst, c)
	}
	return dst, name != "" && utf8.ValidString(name)
}

func isFinite(tree any) bool {
	f, _ := tree.(float64)
	if short, ok := tree.(float32); ok {
		f = float64(short)
	}
	return !math.IsNaN(f) && !math.IsInf(f, 0)
}

var escapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

func appendValue(dst []byte, v data.Value, numbers string) []byte {
	if _, isTime := v.Time(); !isTime {
		switch tree := v.Tree.(type) {
		case int8, int16, int32, int64:
			// In JSON a field may be 20 and later 20.5, but InfluxDB keeps a field's first type.
			if dst = data.AppendJSON(dst, v); numbers == "integer" || numbers == "auto" && v.Schema != nil {
				dst = append(dst, 'i')
			}
			return dst
		case bool, float32, float64, data.Decimal:
			return data.AppendJSON(dst, v)
		case []byte:
			return append(base64.StdEncoding.AppendEncode(append(dst, '"'), tree), '"')
		}
	}
	text := strings.ToValidUTF8(string(data.AppendText(nil, v)), "\ufffd")
	return append(append(append(dst, '"'), escapes.Replace(text)...), '"')
}
