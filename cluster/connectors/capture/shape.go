package capture

import (
	"crypto/md5"  //nolint:gosec // Debezium's masks may name it
	"crypto/sha1" //nolint:gosec // likewise
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	gohash "hash"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const (
	kafkaNames = "org.apache.kafka.connect.data."
	maxMask    = 1 << 20
)

// maskKey matches Debezium's settings that replace the text of columns.
var maskKey = regexp.MustCompile(`^column\.(?:(mask\.with|truncate\.to)\.(\d{1,7})\.chars|mask\.hash\.(v2\.)?([\w-]+)\.with\.salt\.(.+))$`)

var hashes = map[string]func() gohash.Hash{
	"MD5": md5.New, "SHA-1": sha1.New, "SHA-224": sha256.New224, "SHA-256": sha256.New, "SHA-384": sha512.New384, "SHA-512": sha512.New,
}

// mask replaces the text of some columns.
type mask struct {
	key     string
	columns *regexp.Regexp
	apply   func(text string, length int) string // length is the column's; 0: any
	hides   bool                                 // nothing of the value may be revealed, not even that it is null
}

// readMasks sorts the masks that hide more first, since the first match for a column wins.
func readMasks(c connect.Config, patterns func(key string) *regexp.Regexp) (masks []mask, problems []connect.Problem) {
	for _, key := range slices.Backward(slices.Sorted(maps.Keys(c))) {
		if !strings.HasPrefix(key, "column.mask.") && !strings.HasPrefix(key, "column.truncate.") {
			continue
		}
		m, err := maskOf(key)
		m.key, m.columns = key, patterns(key)
		if err != nil {
			problems = append(problems, connect.Problem{Key: key, Message: err.Error()})
		} else if m.columns != nil && strings.HasPrefix(key, "column.mask.") {
			masks = slices.Insert(masks, 0, m)
		} else if m.columns != nil {
			masks = append(masks, m)
		}
	}
	return masks, problems
}

func maskOf(key string) (mask, error) {
	parts := maskKey.FindStringSubmatch(key)
	if parts == nil {
		return mask{}, errors.New("is none of column.mask.with.N.chars, column.truncate.to.N.chars and column.mask.hash.v2.HASH.with.salt.SALT")
	}
	n, _ := strconv.Atoi(parts[2]) // the pattern has validated it
	newHash, salt := hashes[strings.ToUpper(parts[4])], parts[5]
	switch {
	case n > maxMask:
		return mask{}, errors.New("asks for more than a million characters")
	case parts[1] == "mask.with":
		stars := strings.Repeat("*", n)
		return mask{apply: func(string, int) string { return stars }, hides: true}, nil
	case parts[1] != "":
		return mask{apply: func(text string, _ int) string { return firstRunes(text, n) }}, nil
	case parts[3] == "":
		return mask{}, errors.New("hashes Java's serialized form of a text, which is not supported: write column.mask.hash.v2. instead")
	case newHash == nil:
		return mask{}, errors.New("names no hash of " + strings.Join(slices.Sorted(maps.Keys(hashes)), ", "))
	}
	return mask{apply: func(text string, length int) string {
		h := newHash()
		h.Write([]byte(salt + text))
		if text = hex.EncodeToString(h.Sum(nil)); length > 0 {
			return firstRunes(text, length)
		}
		return text
	}}, nil
}

func firstRunes(text string, n int) string {
	for i := range text {
		if n--; n < 0 {
			return text[:i]
		}
	}
	return text
}

// shaped returns a column with the representation that the settings select.
func (s *Settings) shaped(table Name, c Column) Column {
	c = s.typed(c)
	for _, m := range s.masks {
		if !m.columns.MatchString(table.String() + "." + c.Name) {
			continue
		}
		c.masked = true
		if c.Schema.Type != data.TypeString {
			if !strings.HasPrefix(m.key, "column.mask.") {
				break
			}
			c.Parse = func([]byte) (any, error) {
				return nil, errors.New("it is no text, so " + m.key + " cannot mask it: leave it out with column.exclude.list")
			}
			break
		}
		length := c.Length
		if c = mapped(c, Text("").Schema, func(tree any) any { return m.apply(tree.(string), length) }); m.hides {
			c.null = m.apply("", 0)
		}
		break
	}
	return c
}

// typed applies decimal.handling.mode, time.precision.mode and binary.handling.mode.
func (s *Settings) typed(c Column) Column {
	if c.Element != nil {
		element := s.typed(*c.Element)
		array := ArrayOf(element, c.split)
		array.Name, array.isHex = c.Name, element.isHex
		return array
	}
	switch decimals, binary := s.Config["decimal.handling.mode"], s.Config["binary.handling.mode"]; {
	case c.Numeric && decimals == "string":
		return reparsed(c, Text(""))
	case c.Numeric && decimals == "double":
		return reparsed(c, Float[float64](data.TypeFloat64, 64))
	case c.Schema.Type == data.TypeBytes && c.Schema.Name == "" && binary != "bytes":
		encode := map[string]func([]byte) string{
			"hex": hex.EncodeToString, "base64": base64.StdEncoding.EncodeToString, "base64-url-safe": base64.URLEncoding.EncodeToString,
		}[binary]
		c.isHex = binary == "hex"
		return mapped(c, Text("").Schema, func(tree any) any { return encode(tree.([]byte)) })
	}
	return timed(c, s.Config["time.precision.mode"])
}

func timed(c Column, mode string) Column {
	schema := func(t data.Type, name string) *data.Schema { return Typed(t, name, nil).Schema }
	millis := func(tree any) int64 { return time.UnixMicro(tree.(int64)).UnixMilli() }
	moment := func(tree any) any { return time.UnixMilli(millis(tree)).UTC() }
	coarse := c.Digits <= 3 && strings.HasPrefix(mode, "adaptive")
	switch name := c.Schema.Name; {
	case mode == "connect" && name == data.NameDays:
		return mapped(c, schema(data.TypeInt32, data.NameDate), func(tree any) any { return time.Unix(int64(tree.(int32))*24*60*60, 0).UTC() })
	case mode == "connect" && name == data.NameMicroTime:
		return mapped(c, schema(data.TypeInt32, data.NameTime), moment)
	case mode == "connect" && name == data.NameMicroTimestamp:
		return mapped(c, schema(data.TypeInt64, data.NameTimestamp), moment)
	case coarse && name == data.NameMicroTimestamp:
		return mapped(c, schema(data.TypeInt64, data.NameMilliTimestamp), func(tree any) any { return millis(tree) })
	case coarse && name == data.NameMicroTime && mode == "adaptive":
		return mapped(withinMilliTime(c), schema(data.TypeInt32, data.NameMilliTime), func(tree any) any { return int32(millis(tree)) })
	}
	return c
}

// withinMilliTime returns a time column that rejects values whose milliseconds overflow an int32. MySQL's TIME reaches 838 hours.
func withinMilliTime(c Column) Column {
	parse := c.Parse
	c.Parse = func(text []byte) (any, error) {
		tree, err := parse(text)
		if micros, ok := tree.(int64); ok && (micros < math.MinInt32*1000 || micros > math.MaxInt32*1000) {
			return nil, fmt.Errorf("the time %s is beyond the 596 hours that time.precision.mode=adaptive can hold: "+
				"set time.precision.mode=adaptive_time_microseconds", text)
		}
		return tree, err
	}
	return c
}

// reparsed is a column whose text is read as another type.
func reparsed(c, as Column) Column {
	c.Schema, c.Parse = as.Schema, as.Parse
	return c
}

// mapped is a column whose values go through a function.
func mapped(c Column, s *data.Schema, f func(tree any) any) Column {
	parse := c.Parse
	c.Schema, c.Parse = s, func(text []byte) (any, error) {
		tree, err := parse(text)
		switch v := tree.(type) {
		case nil:
			return nil, err
		case Special:
			if v.Tree != nil {
				v.Tree = f(v.Tree)
			}
			return v, err
		}
		return f(tree), err
	}
	return c
}

func scaleOf(s *data.Schema) int {
	scale, _ := strconv.Atoi(s.Parameters[data.ParameterScale]) // Decimal has written it
	return scale
}

// keyRule is one part of message.key.columns.
type keyRule struct{ table, columns *regexp.Regexp }

func readKeyRules(c connect.Config, patterns func(key string, parts ...string) *regexp.Regexp) (rules []keyRule, _ []connect.Problem) {
	const key = "message.key.columns"
	for part := range strings.SplitSeq(c[key], ";") {
		if strings.TrimSpace(part) == "" {
			continue
		}
		table, columns, _ := strings.Cut(part, ":")
		r := keyRule{patterns(key, strings.TrimSpace(table)), patterns(key, connect.Config{key: columns}.List(key)...)}
		if r.table == nil || r.columns == nil {
			return nil, connect.Problemf(key, "takes SCHEMA.TABLE:COLUMN,COLUMN, with semicolons between tables")
		}
		rules = append(rules, r)
	}
	return rules, nil
}

// keyOf returns the indexes of the columns that form the key of a table's records.
func (s *Settings) keyOf(t *Table) (places []int, err error) {
	ruled := false
	for _, r := range s.keys {
		if !r.table.MatchString(t.Name.String()) {
			continue
		}
		ruled = true
		for i, c := range t.Columns {
			if r.columns.MatchString(c.Name) {
				places = append(places, i)
			}
		}
	}
	switch {
	case !ruled:
		return t.Order, nil
	case places == nil:
		return t.Order, errors.New("message.key.columns names no column that the table has")
	}
	return places, nil
}
