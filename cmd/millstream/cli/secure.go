package cli

// The directory of `server --secure`: an authority of its own, the member's certificate, the password of admin, and files for clients.
// What is there is kept, and what is missing is made.

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/security/certs"
)

// The files. Each key has its certificate in the same file, so that one write replaces both.
const (
	secureFolder   = "security"
	caFile         = "ca.pem"
	caKeyFile      = "ca.key"
	memberFile     = "member.key"
	adminFile      = "admin.password"
	linkSecretFile = "link.secret"
	javaFile       = "client.properties"
	kcatFile       = "kcat.conf"
)

const (
	adminUser = "admin"

	// renewBefore is ahead of the two weeks in which health warns of an expiry.
	renewBefore = 30 * 24 * time.Hour
	renewEvery  = time.Hour

	// commonName has a certificate of `secure client NAME` log in as NAME.
	commonName = "RULE:^CN=([^,]+)$/$1/"
)

// secured is what --secure adds to the settings of one member.
type secured struct {
	dir      string
	hosts    []string // that the member's certificate names; none where the settings give a certificate
	password string   // of admin
	ownAdmin bool     // the password is the directory's
	fresh    bool     // and was made for this start
}

func (d *secured) path(name string) string { return filepath.Join(d.dir, name) }

func (d *secured) lacks(name string) bool {
	_, err := os.Stat(d.path(name))
	return errors.Is(err, fs.ErrNotExist)
}

// planSecure fills in what the settings leave open, and writes nothing. An empty dir is the one in the data directory.
func planSecure(m *cluster.Config, dir string) (*secured, error) {
	dir, err := filepath.Abs(cmp.Or(dir, filepath.Join(m.DataDir, secureFolder)))
	if err != nil {
		return nil, err
	}
	d, sec := &secured{dir: dir}, &m.Security
	if sec.TLS.Cert == "" && sec.TLS.Key == "" {
		d.hosts = hostsOf(m)
		sec.TLS.Cert, sec.TLS.Key = d.path(memberFile), d.path(memberFile)
		if sec.TLS.ClientCA == "" {
			sec.TLS.ClientCA = d.path(caFile)
			if len(sec.CertificateNames) == 0 {
				sec.CertificateNames = []string{commonName, "DEFAULT"}
			}
		}
	}
	if d.ownAdmin = sec.AdminPassword == ""; d.ownAdmin {
		err = d.findPassword()
		sec.AdminPassword = d.password
	}
	d.password = sec.AdminPassword
	links := m.Link != "" && !onLoopback(m.Link) && m.ClusterSecret == "" && m.ClusterSecretFile == ""
	if links {
		m.ClusterSecretFile = d.path(linkSecretFile)
	}
	if len(m.Join) > 0 && (d.fresh || d.hosts != nil && d.lacks(caFile) && d.lacks(caKeyFile) || links && d.lacks(linkSecretFile)) {
		return nil, usage("--secure makes no authority and no password for a member that joins others").
			because("all members need the same ones, and %s does not have them", dir).
			hint("`millstream secure init DIR` once, or take the folder of a member that runs; then copy it to %s on each", dir)
	}
	return d, err
}

// findPassword reads the password of admin, or thinks of one.
func (d *secured) findPassword() (err error) {
	if d.fresh = d.lacks(adminFile); d.fresh {
		d.password = rand.Text()
		return nil
	}
	if d.password, err = readSecret(d.path(adminFile)); err != nil {
		return unreadable("password of admin", err).hint("put a password there, or remove the file: the next start makes one")
	}
	return nil
}

// hostsOf are the names under which clients may come to a member.
func hostsOf(m *cluster.Config) []string {
	hosts := []string{"localhost", "127.0.0.1", "::1"}
	hosts = append(append(hosts, machineName()), m.HTTPHosts...)
	own, _ := net.InterfaceAddrs() // a machine that does not tell them has its name
	for _, a := range own {
		if n, ok := a.(*net.IPNet); ok && n.IP.IsGlobalUnicast() {
			hosts = append(hosts, n.IP.String())
		}
	}
	addresses := []string{
		m.AdvertisedKafka, m.AdvertisedLink, m.AdvertisedHTTP, m.AdvertisedGRPC, m.AdvertisedNATS, m.Kafka, m.GRPC, m.NATS, m.HTTP,
	}
	for _, l := range m.KafkaListeners {
		addresses = append(addresses, l.Address, l.Advertised)
	}
	for _, addr := range addresses {
		if host, _, err := net.SplitHostPort(addr); err == nil && !net.ParseIP(host).IsUnspecified() {
			hosts = append(hosts, host)
		}
	}
	for i := range hosts {
		hosts[i] = strings.ToLower(hosts[i])
	}
	hosts = slices.DeleteFunc(hosts, func(h string) bool { return h == "" })
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// makeShared makes what all members of a cluster have in common, as far as it is missing.
func (d *secured) makeShared(authority bool) error {
	if err := os.MkdirAll(d.dir, 0o700); err != nil {
		return err
	}
	if authority && d.lacks(caFile) {
		if err := d.makeAuthority(); err != nil {
			return err
		}
	}
	if d.lacks(linkSecretFile) {
		if err := d.write(linkSecretFile, []byte(rand.Text()+"\n")); err != nil {
			return err
		}
	}
	if d.fresh {
		return d.write(adminFile, []byte(d.password+"\n"))
	}
	return nil
}

// makeAuthority writes the key first: the certificate alone can always be taken from that file.
func (d *secured) makeAuthority() error {
	if d.lacks(caKeyFile) {
		a, err := certs.NewAuthority("Millstream " + rand.Text()[:8])
		if err != nil {
			return err
		}
		if err := d.write(caKeyFile, slices.Concat(a.Pair().Cert, a.Pair().Key)); err != nil {
			return err
		}
	}
	both, err := readText(d.path(caKeyFile))
	if err != nil {
		return err
	}
	cert := blocksOf(both, "CERTIFICATE")
	if len(cert) == 0 {
		return fmt.Errorf("%s is missing, and %s has no certificate", d.path(caFile), caKeyFile)
	}
	return d.write(caFile, cert)
}

// blocksOf is the parts of a text in PEM whose type ends in a word.
func blocksOf(text []byte, word string) (found []byte) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if strings.HasSuffix(block.Type, word) {
			found = append(found, pem.EncodeToMemory(block)...)
		}
	}
	return found
}

func (d *secured) authority() (*certs.Authority, error) {
	cert, err1 := readText(d.path(caFile))
	key, err2 := readText(d.path(caKeyFile))
	if err := cmp.Or(err1, err2); err != nil {
		return nil, err
	}
	a, err := certs.LoadAuthority(cert, blocksOf(key, "PRIVATE KEY"))
	if err != nil {
		return nil, fmt.Errorf("%s with %s: %w", d.path(caFile), caKeyFile, err)
	}
	return a, nil
}

// renew gives the member a certificate, unless it has one of this authority that has all its names and will last.
func (d *secured) renew(now time.Time) error {
	if d == nil || d.hosts == nil || d.lasts(now.Add(renewBefore)) {
		return nil
	}
	a, err := d.authority()
	if err != nil {
		return err
	}
	pair, err := a.Server(d.hosts...)
	if err != nil {
		return err
	}
	return d.write(memberFile, slices.Concat(pair.Cert, pair.Key))
}

func (d *secured) lasts(until time.Time) bool {
	both, err1 := readText(d.path(memberFile))
	ca, err2 := readText(d.path(caFile))
	pair, err3 := tls.X509KeyPair(both, both)
	roots := x509.NewCertPool()
	if cmp.Or(err1, err2, err3) != nil || !roots.AppendCertsFromPEM(ca) {
		return false
	}
	_, err := pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: until})
	return err == nil && !slices.ContainsFunc(d.hosts, func(host string) bool { return pair.Leaf.VerifyHostname(host) != nil })
}

// prepare writes what a member needs to start. Nil has nothing to write.
func (d *secured) prepare() error {
	if d == nil {
		return nil
	}
	err := d.makeShared(d.hosts != nil)
	if err == nil {
		err = d.renew(time.Now())
	}
	if err != nil {
		return d.unusable(err)
	}
	return nil
}

// tend blocks until ctx or the member ends. Meanwhile it renews the certificate in time, unless d is nil; the member follows the file.
func (d *secured) tend(ctx context.Context, m *cluster.Member, log *slog.Logger) {
	tick := time.NewTicker(renewEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.Done():
			return
		case now := <-tick.C:
			if err := d.renew(now); err != nil {
				log.Warn("certificate not renewed", "err", err)
			}
		}
	}
}

func (d *secured) unusable(err error) *failure {
	return fail(exitFailure, d.dir+" cannot be used for --secure").because("%v", err).
		hint("mend that, or name another directory with --secure-dir; in an empty one all is made anew, and clients need the new %s", caFile)
}

// write replaces a file at once, where it has something else.
func (d *secured) write(name string, text []byte) error {
	if old, err := os.ReadFile(d.path(name)); err == nil && bytes.Equal(old, text) {
		return nil
	}
	return replaceFile(d.path(name), text)
}
