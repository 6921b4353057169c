package nats

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// AnyOrigin in a list of origins allows every page.
const AnyOrigin = "*"

// Origins is the web origins (RFC 6454) whose pages may open a WebSocket. The zero value allows none.
//
// An origin that equals the request's Host is not trusted for that. DNS rebinding gives a foreign page exactly such an origin, and
// the listener serves no pages of its own. So the Host needs no check.
type Origins struct{ allowed []string }

var originHost = regexp.MustCompile(`^([a-z0-9_.-]+|\[[0-9a-f:.]+\])$`)

// ParseOrigins accepts AnyOrigin, and origins of the form scheme://host[:port]. Its error names the first other entry.
func ParseOrigins(list []string) (Origins, error) {
	var o Origins
	for _, entry := range list {
		origin, ok := canonicalOrigin(entry)
		if entry == AnyOrigin {
			origin = AnyOrigin
		} else if !ok {
			return Origins{}, fmt.Errorf("%q is not the origin of a page: write scheme://host[:port] as the browser's location.origin does, "+
				"such as https://app.example.com, without a path or a wildcard", entry)
		}
		o.allowed = append(o.allowed, origin)
	}
	return o, nil
}

// canonicalOrigin returns an origin as browsers send it: in lower case, and without a default port.
func canonicalOrigin(text string) (origin string, ok bool) {
	text = strings.TrimSuffix(strings.ToLower(text), "/")
	u, err := url.Parse(text)
	if err != nil || u.Scheme == "ws" || u.Scheme == "wss" || text != u.Scheme+"://"+u.Host {
		return "", false
	}
	host := strings.TrimSuffix(u.Host, ":"+u.Port())
	if !originHost.MatchString(host) {
		return "", false
	}
	origin = u.Scheme + "://" + host
	if u.Port() == "" {
		return origin, true
	}
	port, err := strconv.ParseUint(u.Port(), 10, 16)
	if u.Scheme == "http" && port == 80 || u.Scheme == "https" && port == 443 {
		return origin, true
	}
	return origin + ":" + strconv.FormatUint(port, 10), err == nil
}

// allow reports whether the value of an Origin header is allowed.
func (o Origins) allow(header string) bool {
	origin, ok := canonicalOrigin(header)
	return slices.Contains(o.allowed, AnyOrigin) || ok && slices.Contains(o.allowed, origin)
}
