package expr

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/topology/sql/row"
)

var ksqlBytes = &class{name: "BYTES", takes: ofKinds(row.Bytes), cast: row.Of(row.Bytes)}

var ksqlBytesFunctions = []*builtin{
	{names: "TO_BYTES", forms: "(text, encoding) → BYTES", about: "Decodes a text in 'hex', 'base64', 'utf8' or 'ascii'.",
		takes: []*class{texts, texts}, scalar: func(c *call) Compiled {
			return ksqlWithChoice(c, row.Of(row.Bytes), "encoding", ksqlEncodings, func(s string, e ksqlEncoding) row.Value {
				decoded, err := e.decode(s)
				if err != nil {
					return c.fail("the text is not in this encoding")
				}
				return row.FromText(string(decoded))
			})
		}},
	{names: "FROM_BYTES", forms: "(bytes, encoding) → VARCHAR", about: "The reverse of TO_BYTES. Hexadecimal digits are upper case.",
		takes: []*class{ksqlBytes, texts}, scalar: func(c *call) Compiled {
			return ksqlWithChoice(c, typeVarchar, "encoding", ksqlEncodings, func(s string, e ksqlEncoding) row.Value {
				return c.fail.bounded(e.encode([]byte(s)))
			})
		}},
	{names: "INT_FROM_BYTES", forms: "(bytes [, order]) → INT", about: "Reads exactly 4 bytes, 'BIG_ENDIAN' or 'LITTLE_ENDIAN'.",
		takes: []*class{ksqlBytes, texts}, optional: 1, scalar: ksqlNumberFromBytes(typeInt, 4)},
	{names: "BIGINT_FROM_BYTES", forms: "(bytes [, order]) → BIGINT", about: "Reads exactly 8 bytes.",
		takes: []*class{ksqlBytes, texts}, optional: 1, scalar: ksqlNumberFromBytes(typeBigInt, 8)},
	{names: "DOUBLE_FROM_BYTES", forms: "(bytes [, order]) → DOUBLE", about: "Reads exactly 8 bytes of IEEE 754.",
		takes: []*class{ksqlBytes, texts}, optional: 1, scalar: ksqlNumberFromBytes(typeDouble, 8)},
}

type ksqlEncoding struct {
	encode func([]byte) string
	decode func(string) ([]byte, error)
}

// As in Java, a character that ASCII lacks becomes ?, and an invalid byte becomes U+FFFD.
var ksqlEncodings = map[string]ksqlEncoding{
	"HEX": {func(b []byte) string { return fmt.Sprintf("%X", b) }, hex.DecodeString},
	"BASE64": {base64.StdEncoding.EncodeToString, func(s string) ([]byte, error) {
		return base64.RawStdEncoding.DecodeString(strings.TrimRight(s, "="))
	}},
	"UTF8": {func(b []byte) string { return string(bytes.Runes(b)) }, func(s string) ([]byte, error) { return []byte(s), nil }},
	"ASCII": {
		func(b []byte) string { return string(ksqlASCII(b, utf8.RuneError)) },
		func(s string) ([]byte, error) { return ksqlASCII([]rune(s), '?'), nil },
	},
}

func ksqlASCII[T byte | rune](units []T, otherwise rune) (out []byte) {
	for _, u := range units {
		if u < utf8.RuneSelf {
			out = append(out, byte(u))
		} else {
			out = utf8.AppendRune(out, otherwise)
		}
	}
	return out
}

// ksqlWithChoice builds a function of a value's text and of a word among choices.
func ksqlWithChoice[T any](c *call, t row.Type, what string, choices map[string]T, f func(string, T) row.Value) Compiled {
	choose, ok := ksqlChoice(c, 1, what, choices)
	if !ok {
		return Compiled{}
	}
	return c.strict(t, func(a values) row.Value {
		if chosen, ok := choose(a[1].Text); ok {
			return f(a[0].Text, chosen)
		}
		return null
	})
}

var ksqlByteOrders = map[string]binary.ByteOrder{"": binary.BigEndian, "BIG_ENDIAN": binary.BigEndian, "LITTLE_ENDIAN": binary.LittleEndian}

func ksqlNumberFromBytes(t row.Type, size int) func(*call) Compiled {
	return func(c *call) Compiled {
		return ksqlWithChoice(c, t, "byte order", ksqlByteOrders, func(s string, order binary.ByteOrder) row.Value {
			switch {
			case len(s) != size:
				return c.fail("the number of bytes does not fit the type")
			case t.Kind == row.Int:
				return row.FromInt(int64(int32(order.Uint32([]byte(s)))))
			}
			return row.Value{Num: order.Uint64([]byte(s)), Set: true}
		})
	}
}

// ksqlOrBytes chooses between the forms of a function for VARCHAR and for BYTES.
func ksqlOrBytes(ofText, ofBytes func(*call) Compiled) func(*call) Compiled {
	return func(c *call) Compiled {
		has := func(k row.Kind) bool {
			return slices.ContainsFunc(c.args, func(x operand) bool { return x.Type.Kind == k })
		}
		switch {
		case !has(row.Bytes):
			return ofText(c)
		case has(row.Varchar):
			return c.refuseAs(codeUndefined, c.e, "%s takes VARCHAR or BYTES, not both; TO_BYTES converts a text", c.name)
		}
		return ofBytes(c)
	}
}

func ksqlSplitBytes(c *call) Compiled {
	return c.strict(row.ArrayOf(row.Of(row.Bytes)), func(a values) row.Value {
		var packed []byte
		for rest, more := a[0].Text, true; more && len(packed) <= MaxResultBytes; {
			var part string
			if a[1].Text == "" {
				n := min(len(rest), 1)
				part, rest, more = rest[:n], rest[n:], len(rest) > 1
			} else {
				part, rest, more = strings.Cut(rest, a[1].Text)
			}
			packed = row.AppendPacked(packed, row.FromText(part))
		}
		return c.fail.bounded(string(packed))
	})
}

func ksqlPadBytes(c *call) Compiled {
	return c.strict(row.Of(row.Bytes), func(a values) row.Value {
		s, n, with := a[0].Text, a[1].Int(), cmp.Or(a[2], row.FromText(" ")).Text
		switch {
		case n < 0 || with == "":
			return null
		case n <= int64(len(s)):
			return row.FromText(s[:n])
		case c.tooLarge(n):
			return c.fail(whyLarge)
		}
		padding := strings.Repeat(with, int(n)/len(with)+1)[:int(n)-len(s)]
		if c.name == "LPAD" {
			return row.FromText(padding + s)
		}
		return row.FromText(s + padding)
	})
}
