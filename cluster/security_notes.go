package cluster

import (
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/security/certs"
)

// certificateCheckInterval is how often certificate files are checked for changes.
const certificateCheckInterval = 10 * time.Second

// openCertificates reads the certificates of the configured listeners, and watches their files from then on.
func (p *protection) openCertificates() error {
	p.certificates = map[certs.Files]*certs.Source{}
	for _, d := range p.config.listeners() {
		if !d.opens() || d.files.Cert == "" || p.certificates[d.files] != nil {
			continue
		}
		source, err := certs.Open(d.files, p.config.Logger)
		if err != nil {
			return fmt.Errorf("read the certificate of the %s listener: %w", d.title, err)
		}
		p.certificates[d.files] = source
	}
	if len(p.certificates) == 0 {
		return nil
	}
	p.meterExpiries()
	p.runs.Go(func() {
		looks := time.NewTicker(certificateCheckInterval)
		defer looks.Stop()
		for {
			select {
			case <-p.life.Done():
				return
			case <-looks.C:
				p.reloadCertificates()
			}
		}
	})
	return nil
}

func (p *protection) reloadCertificates() {
	for _, source := range p.certificates {
		source.Reload()
	}
	p.meterExpiries()
}

func (p *protection) meterExpiries() {
	first := map[string]time.Time{}
	for _, source := range p.certificates {
		for _, e := range source.Expiries() {
			if at, ok := first[e.File]; !ok || e.NotAfter.Before(at) {
				first[e.File] = e.NotAfter
			}
		}
	}
	for file, at := range first {
		p.meter.Expires(file, at)
	}
}

// invalidCertificates says why clients that verify the listeners' certificates fail. It does not touch the disk.
func (p *protection) invalidCertificates() (causes []string) {
	for _, source := range p.certificates {
		if why := source.WhyInvalid(p.config.Now()); why != "" {
			causes = append(causes, why)
		}
	}
	slices.Sort(causes)
	return slices.Compact(causes)
}

// notes lists the security warnings for an operator. served has the open listeners by name.
func (p *protection) notes(served map[string]*door, linked bool) (notes []string) {
	for _, d := range p.config.listeners() {
		at := served[d.name]
		if at == nil {
			continue
		}
		if lack := p.config.lacks(d); lack != "" && listener.Exposed(at.listens) {
			notes = append(notes, fmt.Sprintf("insecure: the %s listener on %s has %s", d.title, at.listens, lack))
		}
		if source := p.certificates[d.files]; source != nil {
			notes = append(notes, certificateNotes(source, p.config.Now())...)
			if host, _, _ := net.SplitHostPort(at.advertised); d.name == "kafka" {
				if err := source.Names(host); err != nil {
					notes = append(notes, fmt.Sprintf("certificate: Kafka clients are sent to %s (kafka.advertise), and will refuse it: %v",
						at.advertised, err))
				}
			}
		}
	}
	if authenticator := p.authenticator; authenticator != nil && authenticator.Problem() != nil {
		notes = append(notes, fmt.Sprintf("tokens: %v", authenticator.Problem()))
	}
	if p.config.requiresAuthentication() && linked && !p.config.hasClusterSecret() {
		notes = append(notes, "link: it has no secret, so every user of this machine can bypass authentication; set link.secret on all nodes")
	}
	slices.Sort(notes)
	return slices.Compact(notes)
}

func certificateNotes(source *certs.Source, now time.Time) (notes []string) {
	if err := source.Problem(); err != nil {
		notes = append(notes, fmt.Sprintf("certificate: the files have changed and cannot be used, the old ones still serve: %v", err))
	}
	for _, e := range source.Expiries() {
		if now.Before(e.NotBefore) && len(notes) < maxUnready {
			from := e.NotBefore.UTC().Format(time.RFC3339)
			notes = append(notes, fmt.Sprintf("certificate: %q in %s is not valid before %s", e.Subject, e.File, from))
			continue
		}
		verb := "expires"
		if e.NotAfter.Before(now) {
			verb = "has expired"
		}
		if e.NotAfter.Sub(now) < certs.ExpiryWarning && len(notes) < maxUnready {
			notes = append(notes, fmt.Sprintf("certificate: %q in %s %s on %s", e.Subject, e.File, verb, e.NotAfter.UTC().Format(time.DateOnly)))
		}
	}
	return notes
}

// ReloadCertificates checks the files of Config.Security now, as the node does every 10 s. If the files cannot be used, the old
// certificates stay in use, and the health check reports why.
func (m *Member) ReloadCertificates() { m.protection.reloadCertificates() }

// securityNotes lists the security warnings of a node that is ready.
func (m *Member) securityNotes() []string {
	served := map[string]*door{"kafka": m.kafka, "grpc": m.grpc, "nats": m.nats, "http": m.http, "postgres": m.postgres}
	return m.protection.notes(served, m.linkDoor != nil)
}
