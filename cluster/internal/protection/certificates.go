package protection

import (
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/security/certs"
)

// certificateCheckInterval is how often certificate files are checked for changes.
const certificateCheckInterval = 10 * time.Second

// openCertificates reads the certificates of the configured listeners, and watches their files from then on.
func (p *Protection) openCertificates() error {
	p.certificates = map[certs.Files]*certs.Source{}
	for _, d := range p.config.Listeners {
		if !d.Opens() || d.Files.Cert == "" || p.certificates[d.Files] != nil {
			continue
		}
		source, err := certs.Open(d.Files, p.config.Logger)
		if err != nil {
			return fmt.Errorf("read the certificate of the %s listener: %w", d.Door.Name, err)
		}
		p.certificates[d.Files] = source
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
			case <-p.ctx.Done():
				return
			case <-looks.C:
				p.ReloadCertificates()
			}
		}
	})
	return nil
}

// ReloadCertificates checks the files now. If they cannot be used, the old certificates stay in use.
func (p *Protection) ReloadCertificates() {
	for _, source := range p.certificates {
		source.Reload()
	}
	p.meterExpiries()
}

func (p *Protection) meterExpiries() {
	first := map[string]time.Time{}
	for _, source := range p.certificates {
		for _, e := range source.Expiries() {
			if at, ok := first[e.File]; !ok || e.NotAfter.Before(at) {
				first[e.File] = e.NotAfter
			}
		}
	}
	for file, at := range first {
		p.config.Meter.Expires(file, at)
	}
}

// InvalidCertificates says why clients that verify the listeners' certificates fail. It does not touch the disk.
func (p *Protection) InvalidCertificates() (causes []string) {
	for _, source := range p.certificates {
		if why := source.WhyInvalid(p.config.Now()); why != "" {
			causes = append(causes, why)
		}
	}
	slices.Sort(causes)
	return slices.Compact(causes)
}
