package expr

import (
	"bytes"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/google/uuid"

	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
)

const whyEncoding = "the encoding is unknown, or the text is not in it"

var whyUTF8 = reason("22021", "the bytes are not UTF-8")

var pgEncodingFunctions = []*builtin{
	{names: "ENCODE", forms: "(bytes, encoding) → VARCHAR; (text, from, to) → VARCHAR",
		about:     "Writes bytes as hex, base64 or escape; or converts a text between hex, base64, utf8 and ascii.",
		overloads: slices.Concat(pgStrict("bytea text -> text", pgEncode), pgStrict("text text text -> text", reencode))},
	{names: "DECODE", forms: "(text, encoding) → BYTES", about: "Reads hex, base64 or escape.",
		overloads: pgStrict("text text -> bytea", pgDecode)},
	{names: "CONVERT_TO", forms: "(text, 'UTF8') → BYTES", about: "The bytes of a text.", overloads: pgStrict("text text -> bytea", pgUTF8)},
	{names: "CONVERT_FROM", forms: "(bytes, 'UTF8') → VARCHAR", about: "The text in bytes.",
		overloads: pgStrict("bytea text -> text", pgUTF8)},
	{names: "TO_HEX", forms: "(n) → VARCHAR", about: "An integer in hexadecimal.",
		overloads: pgStrict("int|int8: T -> text", func(c *call, a values) row.Value {
			if c.args[0].Type.Kind == row.Int {
				a[0].Num &= math.MaxUint32
			}
			return row.FromText(strconv.FormatUint(a[0].Num, 16))
		})},
	{names: "GEN_RANDOM_UUID", forms: "() → VARCHAR", about: "A random UUID of version 4.", volatile: true,
		overloads: pgUnfolded("-> uuid", func(*call) row.Value { return row.FromText(uuid.NewString()) })},
	{names: "MD5", forms: "(text) → VARCHAR", about: "The MD5 hash of a text or of BYTES, in hexadecimal.",
		overloads: pgStrict("text|bytea: T -> text", func(_ *call, a values) row.Value {
			sum := md5.Sum([]byte(a[0].Text))
			return row.FromText(hex.EncodeToString(sum[:]))
		})},
	{names: "SHA256", forms: "(bytes) → BYTES", about: "The SHA-256 hash.",
		overloads: pgStrict("bytea -> bytea", func(_ *call, a values) row.Value {
			sum := sha256.Sum256([]byte(a[0].Text))
			return row.FromText(string(sum[:]))
		})},
}

func pgUTF8(c *call, a values) row.Value {
	switch {
	case !strings.EqualFold(strings.ReplaceAll(a[1].Text, "-", ""), "UTF8"):
		return c.fail(whyEncoding)
	case !utf8.ValidString(a[0].Text):
		return c.fail(whyUTF8)
	}
	return a[0]
}

func pgEncode(c *call, a values) row.Value {
	const lineBytes = 57 // 76 characters of base64
	var out []byte
	switch b := []byte(a[0].Text); strings.ToLower(a[1].Text) {
	case "hex":
		out = hex.AppendEncode(out, b)
	case "base64":
		for line := range slices.Chunk(b, lineBytes) {
			if out = base64.StdEncoding.AppendEncode(out, line); len(line) == lineBytes {
				out = append(out, '\n')
			}
		}
	case "escape":
		for _, one := range bytes.ReplaceAll(b, []byte(`\`), []byte(`\\`)) {
			if one == 0 || one >= utf8.RuneSelf {
				out = fmt.Appendf(out, `\%03o`, one)
			} else {
				out = append(out, one)
			}
		}
	default:
		return c.fail(whyEncoding)
	}
	return c.fail.bounded(string(out))
}

func pgDecode(c *call, a values) row.Value {
	switch t := row.Of(row.Bytes); strings.ToLower(a[1].Text) {
	case "hex":
		return c.fail.unless(pgtext.Parse(t, `\x`+a[0].Text, nil))
	case "base64":
		return c.fail.unless(row.ParseText(t, a[0].Text))
	case "escape":
		return c.fail.unless(pgtext.Parse(t, a[0].Text, nil))
	}
	return c.fail(whyEncoding)
}

// reencode is ksqlDB's ENCODE. Its hex may be written 0x1f or X'1f'.
func reencode(c *call, a values) row.Value {
	v, from, to := a[0], strings.ToLower(a[1].Text), strings.ToLower(a[2].Text)
	switch from {
	case "utf8":
	case "ascii":
		v.Text = onlyASCII(v.Text, '?')
	case "hex":
		if digits, ok := strings.CutPrefix(v.Text, "0x"); ok {
			v.Text = "0"[:len(digits)%2] + digits
		} else if digits, ok := strings.CutPrefix(strings.ToLower(v.Text), "x'"); ok && strings.HasSuffix(digits, "'") {
			v.Text = digits[:len(digits)-1]
		}
		fallthrough
	default:
		if v = pgDecode(c, values{v, a[1]}); !v.Set {
			return null
		}
	}
	switch to {
	case "utf8":
		return c.fail.bounded(string([]rune(v.Text)))
	case "ascii":
		all := make([]rune, len(v.Text))
		for i := range all {
			all[i] = rune(v.Text[i])
		}
		return c.fail.bounded(onlyASCII(string(all), utf8.RuneError))
	case "base64":
		return c.fail.bounded(base64.StdEncoding.EncodeToString([]byte(v.Text)))
	}
	return pgEncode(c, values{v, a[2]})
}

func onlyASCII(s string, other rune) string {
	return strings.Map(func(r rune) rune {
		if r >= utf8.RuneSelf {
			return other
		}
		return r
	}, s)
}
