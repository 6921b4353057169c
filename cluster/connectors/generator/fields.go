package generator

import (
	"errors"
	"fmt"
	"math/big"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const (
	kindNames      = "sequence, int MIN MAX, decimal MIN MAX, choice A|B|C, text LENGTH, bool, uuid, time"
	maxRecordBytes = 1 << 20
)

// draw is the input from which one record is generated.
type draw struct {
	*rand.Rand

	number uint64
	now    time.Time
}

type shape struct {
	schema *data.Schema
	makers []func(draw) any
	key    int // -1: none
	bytes  int // of a record, roughly
}

func shapeOf(c connect.Config) (s shape, _ []connect.Problem) {
	s.schema = &data.Schema{Type: data.TypeStruct, Name: "generated"}
	for _, field := range c.List("fields") {
		name, kind, _ := strings.Cut(field, ":")
		kind, arguments, _ := strings.Cut(strings.TrimSpace(kind), " ")
		if name = strings.TrimSpace(name); name == "" || s.schema.Index(name) >= 0 {
			return s, connect.Problemf("fields", "%q has no name of its own: write NAME:KIND, with each name once", field)
		}
		schema, value, err := makerOf(strings.ToLower(kind), strings.TrimSpace(arguments))
		if err != nil {
			return s, connect.Problemf("fields", "%q: %v", field, err)
		}
		s.schema.Fields, s.makers = append(s.schema.Fields, data.Field{Name: name, Schema: schema}), append(s.makers, value)
		sample, _ := value(draw{Rand: rand.New(rand.NewPCG(0, 0))}).(string)
		s.bytes += len(name) + len(sample) + 16
		if s.bytes > maxRecordBytes {
			return s, connect.Problemf("fields", "make records of more than %d bytes: take fewer, or shorter texts", maxRecordBytes)
		}
	}
	if s.makers == nil {
		return s, connect.Problemf("fields", "names no field: write NAME:KIND, such as id:sequence")
	}
	s.key = s.schema.Index(c["key.field"])
	if s.key < 0 && c["key.field"] != "" {
		return s, connect.Problemf("key.field", "is none of those in the setting fields")
	}
	return s, nil
}

func makerOf(kind, arguments string) (*data.Schema, func(draw) any, error) {
	text := &data.Schema{Type: data.TypeString}
	switch kind {
	case "sequence":
		return &data.Schema{Type: data.TypeInt64}, func(d draw) any { return int64(d.number) }, nil
	case "bool":
		return &data.Schema{Type: data.TypeBoolean}, func(d draw) any { return d.IntN(2) == 0 }, nil
	case "time":
		return &data.Schema{Type: data.TypeInt64, Name: data.NameTimestamp, Version: 1}, func(d draw) any { return d.now }, nil
	case "uuid":
		return text, func(d draw) any {
			return fmt.Sprintf("%08x-%04x-4%03x-%04x-%012x", d.Uint32(), d.IntN(1<<16), d.IntN(1<<12), 1<<15|d.IntN(1<<14), d.Int64N(1<<48))
		}, nil
	case "choice":
		choices := strings.Split(arguments, "|")
		if arguments == "" {
			return nil, nil, errors.New("choice needs its words: choice red|green")
		}
		return text, func(d draw) any { return strings.TrimSpace(choices[d.IntN(len(choices))]) }, nil
	case "text":
		n, err := strconv.Atoi(arguments)
		if err != nil || n < 0 || n > maxRecordBytes {
			return nil, nil, fmt.Errorf("text needs a length of at most %d: text 20", maxRecordBytes)
		}
		return text, func(d draw) any {
			letters := make([]byte, n)
			for i := range letters {
				letters[i] = byte('a' + d.IntN(26))
			}
			return string(letters)
		}, nil
	case "int", "decimal":
		return numbers(kind == "int", strings.Fields(arguments))
	}
	return nil, nil, errors.New("the kinds are " + kindNames)
}

// numbers generates numbers between two inclusive bounds. A decimal has as many digits after the point as the bounds.
func numbers(whole bool, bounds []string) (*data.Schema, func(draw) any, error) {
	wrong := errors.New("it needs the least and the greatest number, of at most 18 digits: int 1 100, decimal 0.00 9.99")
	if len(bounds) != 2 {
		return nil, nil, wrong
	}
	low, lowOK := data.ParseDecimal(bounds[0])
	high, highOK := data.ParseDecimal(bounds[1])
	scale := max(low.Scale, high.Scale)
	if !lowOK || !highOK || scale > 18 || whole && scale > 0 {
		return nil, nil, wrong
	}
	low, _ = low.Rescaled(scale)
	high, _ = high.Rescaled(scale)
	if low.Unscaled.BitLen() > 61 || high.Unscaled.BitLen() > 61 || low.Unscaled.Cmp(high.Unscaled) > 0 {
		return nil, nil, wrong
	}
	least, span := low.Unscaled.Int64(), high.Unscaled.Int64()-low.Unscaled.Int64()+1
	if whole {
		return &data.Schema{Type: data.TypeInt64}, func(d draw) any { return least + d.Int64N(span) }, nil
	}
	return data.DecimalSchema(scale, false), func(d draw) any {
		return data.Decimal{Unscaled: big.NewInt(least + d.Int64N(span)), Scale: scale}
	}, nil
}
