package site

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Redact ends a text where it begins to quote a broker that has rejected an authentication. The broker may echo the credentials, and the
// node cannot hide those that are not settings, such as an issued token. Nothing marks the end of the quotation, so the rest goes too.
func Redact(text string) string {
	for _, code := range []*kerr.Error{kerr.SaslAuthenticationFailed, kerr.IllegalSaslState, kerr.UnsupportedSaslMechanism} {
		if before, _, found := strings.Cut(text, code.Error()+": "); found {
			closing := strings.Repeat(")", max(0, strings.Count(before, "(")-strings.Count(before, ")")))
			text = before + code.Message + closing + "; correct the mirror's credentials there, or with `millstream mirror alter`"
		}
	}
	return text
}
