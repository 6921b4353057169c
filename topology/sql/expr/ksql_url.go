package expr

import (
	"net/url"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
)

var ksqlURLFunctions = []*builtin{
	{names: "URL_ENCODE_PARAM", forms: "(text) → VARCHAR", about: "Escapes a text as HTML forms do, with + for a space.",
		takes: []*class{texts}, scalar: ofText(func(s string) string { return ksqlFormEscapes.Replace(url.QueryEscape(s)) })},
	{names: "URL_DECODE_PARAM", forms: "(text) → VARCHAR", about: "The reverse of URL_ENCODE_PARAM.",
		takes: []*class{texts}, scalar: ksqlStrict(typeVarchar, func(fail failure, a values) row.Value {
			return fail.ksqlUnescaped(url.QueryUnescape(a[0].Text))
		})},
	{names: "URL_EXTRACT_PROTOCOL", forms: "(url) → VARCHAR", about: "The scheme, or NULL.",
		takes: []*class{texts}, scalar: ksqlOfURL(typeVarchar, func(_ failure, u *url.URL, a values) row.Value {
			return row.Value{Text: a[0].Text[:len(u.Scheme)], Set: u.Scheme != ""}
		})},
	{names: "URL_EXTRACT_PORT", forms: "(url) → INT", about: "The port, or NULL if none is written.",
		takes: []*class{texts}, scalar: ksqlOfURL(typeInt, func(fail failure, u *url.URL, _ values) row.Value {
			if u.Port() == "" {
				return null
			}
			port, err := strconv.ParseInt(u.Port(), 10, 64)
			return fail.whole(row.Int, port, err == nil)
		})},
	{names: "URL_EXTRACT_PATH", forms: "(url) → VARCHAR", about: "The decoded path, which may be empty.",
		takes: []*class{texts}, scalar: ksqlOfURL(typeVarchar, func(fail failure, u *url.URL, _ values) row.Value {
			if u.Opaque != "" {
				return null
			}
			return fail.ksqlUnescaped(u.Path, nil)
		})},
	{names: "URL_EXTRACT_QUERY", forms: "(url) → VARCHAR", about: "The decoded query, or NULL.",
		takes: []*class{texts}, scalar: ksqlOfURL(typeVarchar, func(fail failure, u *url.URL, _ values) row.Value {
			if u.RawQuery == "" && !u.ForceQuery {
				return null
			}
			return fail.ksqlUnescaped(url.PathUnescape(u.RawQuery))
		})},
	{names: "URL_EXTRACT_PARAMETER", forms: "(url, name) → VARCHAR", about: "The first decoded value of a query parameter, or NULL.",
		takes: []*class{texts, texts}, scalar: ksqlOfURL(typeVarchar, ksqlURLParameter)},
	{names: "URL_EXTRACT_FRAGMENT", forms: "(url) → VARCHAR", about: "The decoded text after #, or NULL.",
		takes: []*class{texts}, scalar: ksqlOfURL(typeVarchar, func(fail failure, u *url.URL, a values) row.Value {
			if !strings.Contains(a[0].Text, "#") {
				return null
			}
			return fail.ksqlUnescaped(u.Fragment, nil)
		})},
}

// ksqlFormEscapes turns the escaping of RFC 3986 into that of application/x-www-form-urlencoded.
var ksqlFormEscapes = strings.NewReplacer("%2A", "*", "~", "%7E")

func ksqlOfURL(t row.Type, f func(failure, *url.URL, values) row.Value) func(*call) Compiled {
	return ksqlStrict(t, func(fail failure, a values) row.Value {
		u, err := url.Parse(a[0].Text)
		if err != nil {
			return fail("the text is no URL")
		}
		return f(fail, u, a)
	})
}

func (fail failure) ksqlUnescaped(s string, err error) row.Value {
	if err != nil {
		return fail("a % is not followed by two hexadecimal digits")
	}
	return fail.bounded(strings.ToValidUTF8(s, "\uFFFD"))
}

func ksqlURLParameter(fail failure, u *url.URL, a values) row.Value {
	for parameter := range strings.SplitSeq(u.RawQuery, "&") {
		escaped, value, ok := strings.Cut(parameter, "=")
		if name, err := url.QueryUnescape(escaped); ok && err == nil && name == a[1].Text {
			return fail.ksqlUnescaped(url.QueryUnescape(value))
		}
	}
	return null
}
