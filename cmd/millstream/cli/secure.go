package cli

// The directory of `server --secure` holds a private CA, the node's certificate, the password of admin, and configuration files
// for clients. Existing files are kept, and missing ones are created.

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

	// renewBefore is longer than the two weeks before expiry in which the health check warns.
	renewBefore = 30 * 24 * time.Hour
	renewEvery  = time.Hour

	// commonName maps a certificate of `secure client NAME` to the user NAME.
	commonName = "RULE:^CN=([^,]+)$/$1/"
)

// secured is what --secure adds to the settings of one node.
type secured struct {
	dir      string
	hosts    []string // the names in the node's certificate; nil if the settings supply a certificate
	password string   // of admin
	ownAdmin bool     // the password comes from the directory
	fresh    bool     // the password was generated at this start
}

func (d *secured) path(name string) string { return filepath.Join(d.dir, name) }

func (d *secured) lacks(name string) bool {
	_, err := os.Stat(d.path(name))
	return errors.Is(err, fs.ErrNotExist)
}

// planSecure fills in the security settings that are unset, and writes nothing. An empty dir means the folder in the data
// directory.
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
	d.ownAdmin = sec.AdminPassword == ""
	if d.ownAdmin {
		err = d.findPassword()
		sec.AdminPassword = d.password
	}
	d.password = sec.AdminPassword
	links := m.Link != "" && !onLoopback(m.Link) && m.ClusterSecret == "" && m.ClusterSecretFile == ""
	if links {
		m.ClusterSecretFile = d.path(linkSecretFile)
	}
	if len(m.Join) > 0 && (d.fresh || d.hosts != nil && d.lacks(caFile) && d.lacks(caKeyFile) || links && d.lacks(linkSecretFile)) {
		return nil, usage("--secure creates no CA and no password for a node that joins a cluster").
			because("all nodes need the same ones, and %s does not have them", dir).
			hint("`millstream secure init DIR` once, or take the folder of a running node; then copy it to %s on each", dir)
	}
	return d, err
}

// findPassword reads the password of admin, or generates one.
func (d *secured) findPassword() (err error) {
	d.fresh = d.lacks(adminFile)
	if d.fresh {
		d.password = rand.Text()
		return nil
	}
	if d.password, err = readSecret(d.path(adminFile)); err != nil {
		return unreadable("password of admin", err).hint("put a password there, or remove the file: the next start generates one")
	}
	return nil
}

// hostsOf returns the host names and addresses by which clients may reach a node.
func hostsOf(m *cluster.Config) []string {
	hosts := []string{"localhost", "127.0.0.1", "::1"}
	hosts = append(append(hosts, machineName()), m.HTTPHosts...)
	own, _ := net.InterfaceAddrs() // on an error the host name still remains
	for _, a := range own {
		if n, ok := a.(*net.IPNet); ok && n.IP.IsGlobalUnicast() {
			hosts = append(hosts, n.IP.String())
		}
	}
	addresses := []string{
		m.AdvertisedKafka, m.AdvertisedLink, m.AdvertisedHTTP, m.AdvertisedGRPC, m.AdvertisedNATS, m.Kafka, m.GRPC, m.NATS, m.HTTP, m.Postgres,
		m.NATSWebSocket,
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

// makeShared creates whichever files that all nodes of a cluster share are missing.
func (d *secured) makeShared(authority bool) error {
	if err := os.MkdirAll(d.dir, 0o700); err != nil {
		return err
	}
	if authority && d.lacks(caFile) {
		if err := d.createCA(); err != nil {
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

// createCA creates the CA. It writes the key file first, because the certificate can always be recovered from that file.
func (d *secured) createCA() error {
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

// blocksOf returns the PEM blocks of text whose type ends in word.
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

// renew issues the node a certificate, unless it has one from this CA that covers all its names and is not about to expire.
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

// prepare writes the files that a node needs to start. It does nothing if d is nil.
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

// tend blocks until ctx ends or the node stops. Meanwhile it renews the certificate before it expires, unless d is nil. The node
// reloads the file.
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
		hint("fix that, or name another directory with --secure-dir; in an empty one all is created anew, and clients need the new %s", caFile)
}

// write replaces a file atomically if its content differs.
func (d *secured) write(name string, text []byte) error {
	if old, err := os.ReadFile(d.path(name)); err == nil && bytes.Equal(old, text) {
		return nil
	}
	return replaceFile(d.path(name), text)
}
