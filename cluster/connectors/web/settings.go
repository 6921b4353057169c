package web

import (
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
)

// Keys returns the settings that New reads, for a plugin to add to its own.
func Keys() []connect.Key {
	return append([]connect.Key{
		{Name: "username", Doc: "the user of basic authentication"},
		{Name: "password", Type: connect.Secret, Doc: "the password of username"},
		{Name: "token", Type: connect.Secret, Doc: "a bearer token, instead of username and password"},
		{Name: "headers.", Prefix: true, Type: connect.Secret, Doc: "headers of each request, such as headers.X-Api-Key"},
		{Name: "timeout", Type: connect.Duration, Default: "30s", Min: 1, Max: 3_600_000, Doc: "how long a request and its response may take"},
	}, connect.TLSKeys()...)
}

// Validate returns the problems that New would find, for a plugin's Validate.
func Validate(c connect.Config) []connect.Problem {
	_, problems := headers(c)
	_, more := c.TLS()
	return append(problems, more...)
}

// ParseURL parses an absolute HTTP URL. The error does not reveal the URL, and is worded to follow the name of a setting.
func ParseURL(text string) (*url.URL, error) {
	u, err := url.Parse(strings.TrimSpace(text))
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
		return nil, errors.New("takes a URL such as https://host:port/path, with %XX for the signs that a URL does not allow")
	}
	// net/url sends a query unchanged, and drops all escapes of a path that has an unescaped byte: %2F would become a slash.
	u.RawPath, u.RawQuery = escapeStrays(u.RawPath), escapeStrays(u.RawQuery)
	return u, nil
}

// escapeStrays percent-encodes the bytes that no URL may have.
func escapeStrays(text string) string {
	var out []byte
	for _, b := range []byte(text) {
		if b <= ' ' || b >= 0x7f || strings.IndexByte("\"<>\\^`{|}", b) >= 0 {
			out = fmt.Appendf(out, "%%%02X", b)
		} else {
			out = append(out, b)
		}
	}
	return string(out)
}

// headers returns the headers of every request.
func headers(c connect.Config) (http.Header, []connect.Problem) {
	h := http.Header{"User-Agent": {"millstream-connect"}}
	var problems []connect.Problem
	set := func(key, name, value string) {
		// A secret from a file often ends in a newline.
		value = strings.TrimSpace(value)
		if strings.ContainsFunc(value, func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f }) {
			problems = append(problems, connect.Problem{Key: key, Message: "has a control character, which a header cannot hold"})
		}
		h.Set(name, value)
	}
	switch user := c["username"]; {
	case user != "" && c["token"] != "":
		problems = connect.Problemf("token", "does not go with username: give one of them")
	case strings.Contains(user, ":"):
		problems = connect.Problemf("username", "has a colon, which basic authentication does not allow")
	case user != "":
		h.Set("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user+":"+c["password"])))
	case c["password"] != "":
		problems = connect.Problemf("username", "is needed with password")
	case c["token"] != "":
		set("token", "Authorization", "Bearer "+strings.TrimSpace(c["token"]))
	}
	given := c.Below("headers.")
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if !IsHeaderName(name) {
			problems = append(problems, connect.Problem{Key: "headers." + name, Message: "is not a valid name of a header, such as X-Api-Key"})
		} else if given[name] != "" {
			set("headers."+name, name, given[name])
		}
	}
	return h, problems
}

// IsHeaderName reports whether name is a token of RFC 9110.
func IsHeaderName(name string) bool {
	return name != "" && !strings.ContainsFunc(name, func(r rune) bool {
		return r <= ' ' || r >= 0x7f || strings.ContainsRune(`"(),/:;<=>?@[\]{}`, r)
	})
}
