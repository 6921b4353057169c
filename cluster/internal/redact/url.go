package redact

import (
	"regexp"
	"strings"
)

// Mark stands for what was removed.
const Mark = "REDACTED"

var schemePattern = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]*://`)

// URL replaces the user, password, query and fragment of a URL, which may lack its scheme.
func URL(url string) string {
	scheme := schemePattern.FindString(url)
	rest := url[len(scheme):]
	at, query := strings.LastIndexByte(rest, '@'), strings.IndexAny(rest, "?#")
	if query >= 0 && query < at { // either may be part of a secret
		return scheme + Mark
	}
	if query >= 0 {
		rest = rest[:query+1] + Mark
	}
	if at >= 0 {
		rest = Mark + rest[at:]
	}
	return scheme + rest
}

// Secret only says whether a secret is set.
func Secret(secret string) string {
	if secret == "" {
		return ""
	}
	return Mark
}
