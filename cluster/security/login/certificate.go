package login

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/proto/fault"
)

// Certificate implements listener.Authenticator. The authentication expires with the first certificate of the chain that expires.
func (s *Service) Certificate(o listener.Origin) (*caller.Principal, error) {
	if o.TLS == nil || len(o.TLS.VerifiedChains) == 0 {
		return nil, nil
	}
	a, leaf := s.attempt(o, "certificate"), o.TLS.VerifiedChains[0][0]
	subject := subjectOf(leaf)
	name, ok := nameOf(s.names, leaf, subject)
	if !ok {
		return nil, a.refuse(fault.New(fault.AuthenticationFailed, "authentication failed: no mapping rule matches the certificate of %.200q",
			subject).WithHint("give the node a mapping rule for it, or DEFAULT as the last"))
	}
	if !usable(name) {
		return nil, a.refuse(fault.New(fault.AuthenticationFailed, "authentication failed: the certificate of %.200q names no user", subject).
			WithHint(usableNames))
	}
	var expires time.Time
	for _, chain := range o.TLS.VerifiedChains {
		first := slices.MinFunc(chain, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
		if first.NotAfter.After(expires) {
			expires = first.NotAfter
		}
	}
	if s.options.Now().After(expires) { // since the handshake: HTTP authenticates again on an open connection
		a.user = name
		return nil, a.refuse(fault.New(fault.AuthenticationFailed, "authentication failed: the certificate has expired").
			WithHint("get a new one"))
	}
	return a.admit(caller.Principal{Name: name, Expires: expires}), nil
}

// keywords are those of RFC 2253.
var keywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O", "2.5.4.11": "OU",
	"0.9.2342.19200300.100.1.25": "DC", "0.9.2342.19200300.100.1.1": "UID",
}

// attributeSET is one relative distinguished name of a subject. The suffix SET is significant to encoding/asn1.
type attributeSET []struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// subjectOf formats a subject as Java's X500Principal does, so that the principals and ACLs of a Kafka cluster can be reused.
// Go's own format has another order and other keywords. The result is empty for a subject that cannot be parsed.
func subjectOf(c *x509.Certificate) string {
	var parts []attributeSET
	if _, err := asn1.Unmarshal(c.RawSubject, &parts); err != nil {
		return ""
	}
	var written []string
	for _, part := range slices.Backward(parts) {
		var attributes []string
		for _, a := range part {
			var text string
			keyword, ok := keywords[a.Type.String()]
			if !ok {
				keyword = a.Type.String()
			}
			if _, err := asn1.Unmarshal(a.Value.FullBytes, &text); ok && err == nil && a.Value.Tag != asn1.TagNumericString {
				text = escape(text)
			} else {
				text = "#" + hex.EncodeToString(a.Value.FullBytes)
			}
			attributes = append(attributes, keyword+"="+text)
		}
		written = append(written, strings.Join(attributes, "+"))
	}
	return strings.Join(written, ",")
}

func escape(value string) string {
	from, to := len(value)-len(strings.TrimLeft(value, " \r")), len(strings.TrimRight(value, " \r"))
	var out []byte
	for i, c := range []byte(value) {
		switch {
		case c == 0:
			out = append(out, `\00`...)
		case i < from || i >= to || strings.IndexByte(`,=+<>#;"\`, c) >= 0:
			out = append(out, '\\', c)
		default:
			out = append(out, c)
		}
	}
	return string(out)
}
