package http

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/web"
)

// The ways in which a cursor moves.
const (
	noCursor   = "none"
	fromRecord = "record"
	fromAnswer = "answer"
	fromLink   = "link"
)

// maxURLBytes is roughly the longest URL that servers accept.
const maxURLBytes = 8 << 10

func pairs(query string) []string {
	return strings.FieldsFunc(query, func(r rune) bool { return r == '&' })
}

// pairOf returns the first parameter with a name in its raw form, name=value, or "".
func pairOf(u *url.URL, name string) string {
	for _, pair := range pairs(u.RawQuery) {
		if strings.HasPrefix(pair, name+"=") {
			return pair
		}
	}
	return ""
}

func unescaped(text string) string {
	plain, _ := url.QueryUnescape(text) // what cannot be read is compared as it is
	return cmp.Or(plain, text)
}

// withParameter sets one parameter of the query, and leaves the others as they are written.
func withParameter(base *url.URL, name, value string) string {
	u, name := *base, url.QueryEscape(name)
	others := slices.DeleteFunc(pairs(u.RawQuery), func(pair string) bool { return strings.HasPrefix(pair+"=", name+"=") })
	u.RawQuery = strings.Join(append(others, name+"="+url.QueryEscape(value)), "&")
	return u.String()
}

var (
	// link matches one link of a Link header (RFC 8288), with its parameters.
	link    = regexp.MustCompile(`<([^>]*)>((?:[^"<]|"[^"]*")*)`)
	relNext = regexp.MustCompile(`(?i);\s*rel\s*=\s*(next\s*([;,]|$)|"([^"]*\s)?next[\s"])`)
)

// nextLink returns "" if there is no next link.
func nextLink(a web.Response) string {
	for _, found := range link.FindAllStringSubmatch(strings.Join(a.Header.Values("Link"), ","), -1) {
		if relNext.MatchString(found[2]) {
			return found[1]
		}
	}
	return ""
}

// linkCursor converts a link in the response from asked to a cursor that repeats nothing of base: the path is relative, and a
// parameter with the same value as in base has only its name.
func linkCursor(base *url.URL, asked, link string) (string, error) {
	u, err := url.Parse(asked)
	if err == nil {
		u, err = u.Parse(link)
	}
	if err != nil {
		return "", errors.New("its link to the next page is not a URL")
	}
	if web.Origin(u) != web.Origin(base) {
		return "", fmt.Errorf("its next page is at %q, which is another origin than that of url", web.Origin(u))
	}
	query := pairs(u.RawQuery)
	for i, pair := range query {
		if name, _, _ := strings.Cut(pair, "="); unescaped(pair) == unescaped(pairOf(base, name)) {
			query[i] = name
		}
	}
	return relative(base.EscapedPath(), u.EscapedPath()) + "?" + strings.Join(query, "&"), nil
}

// relative is the reference that leads from one path to another.
func relative(from, to string) string {
	if from == to {
		return ""
	}
	a, b := strings.Split(strings.TrimPrefix(from, "/"), "/"), strings.Split(strings.TrimPrefix(to, "/"), "/")
	n := 0
	for n < len(a)-1 && n < len(b)-1 && a[n] == b[n] {
		n++
	}
	if n == 0 {
		return "/." + to // a path that begins with two slashes would be a host
	}
	return "./" + strings.Repeat("../", len(a)-1-n) + strings.Join(b[n:], "/")
}

// linkAddress is the inverse of linkCursor. A cursor that a user has set may be any link of the same origin.
func linkAddress(base *url.URL, cursor string) (string, error) {
	u, err := base.Parse(cursor)
	if err != nil || web.Origin(u) != web.Origin(base) {
		return "", errors.New("the cursor is no link at the origin of url: stop the connector, and reset its offsets")
	}
	query := pairs(u.RawQuery)
	for i, name := range query {
		if !strings.Contains(name, "=") {
			query[i] = cmp.Or(pairOf(base, name), name)
		}
	}
	u.RawQuery, u.ForceQuery = strings.Join(query, "&"), false
	return u.String(), nil
}
