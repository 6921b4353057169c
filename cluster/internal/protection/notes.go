package protection

import (
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/security/certs"
)

// Addresses are those of an open listener.
type Addresses struct{ Listens, Advertised string }

// Notes lists the security warnings for an operator. served has the open listeners by name.
func (p *Protection) Notes(served map[string]Addresses) (notes []string) {
	for _, d := range p.config.Listeners {
		at, open := served[d.Name]
		if !open {
			continue
		}
		if lack := d.Lacks; lack != "" && listener.Exposed(at.Listens) {
			notes = append(notes, fmt.Sprintf("insecure: the %s listener on %s has %s", d.Door.Name, at.Listens, lack))
		}
		if source := p.certificates[d.Files]; source != nil {
			notes = append(notes, certificateNotes(source, p.config.Now())...)
			if host, _, _ := net.SplitHostPort(at.Advertised); d.Name == "kafka" {
				if err := source.Names(host); err != nil {
					notes = append(notes, fmt.Sprintf("certificate: Kafka clients are sent to %s (kafka.advertise), and will refuse it: %v",
						at.Advertised, err))
				}
			}
		}
	}
	if authenticator := p.authenticator; authenticator != nil && authenticator.Problem() != nil {
		notes = append(notes, fmt.Sprintf("tokens: %v", authenticator.Problem()))
	}
	if p.config.Authenticates && p.config.OpenLink {
		notes = append(notes, "link: it has no secret, so every user of this machine can bypass authentication; set link.secret on all nodes")
	}
	slices.Sort(notes)
	return slices.Compact(notes)
}

// maxNotes bounds the notes about the certificates of one file.
const maxNotes = 10

func certificateNotes(source *certs.Source, now time.Time) (notes []string) {
	if err := source.Problem(); err != nil {
		notes = append(notes, fmt.Sprintf("certificate: the files have changed and cannot be used, the old ones still serve: %v", err))
	}
	for _, e := range source.Expiries() {
		if now.Before(e.NotBefore) && len(notes) < maxNotes {
			from := e.NotBefore.UTC().Format(time.RFC3339)
			notes = append(notes, fmt.Sprintf("certificate: %q in %s is not valid before %s", e.Subject, e.File, from))
			continue
		}
		verb := "expires"
		if e.NotAfter.Before(now) {
			verb = "has expired"
		}
		if e.NotAfter.Sub(now) < certs.ExpiryWarning && len(notes) < maxNotes {
			notes = append(notes, fmt.Sprintf("certificate: %q in %s %s on %s", e.Subject, e.File, verb, e.NotAfter.UTC().Format(time.DateOnly)))
		}
	}
	return notes
}
