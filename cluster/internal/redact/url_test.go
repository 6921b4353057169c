package redact

import (
	"strings"
	"testing"
)

// Goal: a URL keeps what identifies its server, and nothing that may be a secret. Method: a table, with malformed URLs.
func TestURL(t *testing.T) {
	for url, want := range map[string]string{
		"":                                   "",
		"/var/backups":                       "/var/backups",
		"s3://bucket/prefix":                 "s3://bucket/prefix",
		"https://ann:secret@host:1/keys":     "https://REDACTED@host:1/keys",
		"ann:se/cr@et@host:3128":             "REDACTED@host:3128",
		"https://secret@host/?token=secret":  "https://REDACTED@host/?REDACTED",
		"https://host/#secret":               "https://host/#REDACTED",
		"https://ann:sec?ret@host":           "https://REDACTED",
		"https://host/?for=a@b&token=secret": "https://REDACTED",
	} {
		if got := URL(url); got != want {
			t.Errorf("%q is shown as %q, want %q", url, got, want)
		}
	}
}

// Goal: no character in a password or a query reveals it. Method: any text between two markers, in both places.
func FuzzURL(f *testing.F) {
	f.Add("@?#://")
	f.Fuzz(func(t *testing.T, text string) {
		secret := "secret" + text + "secret"
		for _, url := range []string{"https://ann:" + secret + "@host", "ann:" + secret + "@host", "https://host/?token=" + secret} {
			if got := URL(url); strings.Contains(got, "secret") {
				t.Errorf("%q is shown as %q", url, got)
			}
		}
	})
}
