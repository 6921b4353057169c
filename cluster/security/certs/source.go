package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
)

// ExpiryWarning is how long before a certificate expires the node warns about it.
const ExpiryWarning = 14 * 24 * time.Hour

// Files names what a listener needs for TLS, in PEM.
type Files struct {
	Cert     string // the certificate, followed by those of its issuers
	Key      string // its key; empty: it is in Cert
	ClientCA string // the CAs of client certificates (mTLS); empty: none is requested
}

// Source holds the last valid content of the files. It is safe for concurrent use.
type Source struct {
	files Files
	log   *slog.Logger

	reloading sync.Mutex
	now       atomic.Pointer[loaded]
}

// loaded never changes once it is published.
type loaded struct {
	pair    keyed
	clients []*x509.Certificate
	config  *tls.Config
	problem error
}

// Open reads the files. logger may be nil. Errors: fault.InvalidConfig.
func Open(files Files, logger *slog.Logger) (*Source, error) {
	if files.Cert == "" {
		return nil, fault.New(fault.InvalidConfig, "TLS has no certificate").WithHint("name its file, and that of its key")
	}
	if logger == nil {
		logger = slog.New(slog.DiscardHandler)
	}
	s := &Source{files: files, log: logger}
	first := s.load(loaded{})
	if first.problem != nil {
		return nil, first.problem
	}
	first.configure()
	s.now.Store(&first)
	return s, nil
}

// Config returns a new server configuration that follows each Reload. A client certificate is verified if the client presents
// one.
func (s *Source) Config() *tls.Config {
	return &tls.Config{
		MinVersion:         tls.VersionTLS12,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return s.now.Load().config, nil },
	}
}

// Reload reads the files again. Changes apply to later connections. It blocks on the disk.
//
// It compares the files' content, not their times and sizes: a new key is as long as the old one, and copies keep times.
func (s *Source) Reload() {
	s.reloading.Lock()
	defer s.reloading.Unlock()
	old := s.now.Load()
	next := s.load(*old)
	same := (*x509.Certificate).Equal
	newPair, newClients := !slices.EqualFunc(old.pair.chain, next.pair.chain, same), !slices.EqualFunc(old.clients, next.clients, same)
	if newPair || newClients {
		next.configure()
	}
	s.now.Store(&next)

	if leaf := next.pair.chain[0]; newPair {
		s.log.Info("certificate exchanged", "file", s.files.Cert, "subject", leaf.Subject.String(), "expires", leaf.NotAfter)
	}
	if newClients {
		s.log.Info("client CAs reloaded", "file", s.files.ClientCA, "authorities", len(next.clients))
	}
	switch {
	case next.problem != nil && (old.problem == nil || old.problem.Error() != next.problem.Error()):
		s.log.Warn("TLS files cannot be used, their previous content stays in use", "err", next.problem)
	case next.problem == nil && old.problem != nil:
		s.log.Info("TLS files are valid again", "file", s.files.Cert)
	}
}

// load replaces what can be read. The key pair and the client CAs are independent: a broken key must not keep a removed CA
// trusted.
func (s *Source) load(l loaded) loaded {
	pair, err := readPair(s.files.Cert, s.files.Key, x509.ExtKeyUsageServerAuth)
	l.problem = err
	if err == nil {
		l.pair = pair
	}
	if s.files.ClientCA == "" {
		return l
	}
	if clients, err := readAuthorities(s.files.ClientCA); err != nil {
		l.problem = errors.Join(l.problem, err)
	} else {
		l.clients = clients
	}
	return l
}

func (l *loaded) configure() {
	// By default session tickets would be sealed with the keys of Config, which outlive a CA. These keys belong to this
	// configuration alone, and still rotate automatically.
	tickets := &tls.Config{}
	l.config = &tls.Config{
		MinVersion:    tls.VersionTLS12,
		Certificates:  []tls.Certificate{l.pair.certificate()},
		WrapSession:   tickets.EncryptTicket,
		UnwrapSession: tickets.DecryptTicket,
	}
	if len(l.clients) > 0 {
		l.config.ClientAuth, l.config.ClientCAs = tls.VerifyClientCertIfGiven, poolOf(l.clients)
	}
}

// Problem says why the last Reload could not use a file, nil if it could.
func (s *Source) Problem() error { return s.now.Load().problem }

// Expiry says when a certificate expires.
type Expiry struct {
	File, Subject string
	NotBefore     time.Time
	NotAfter      time.Time
}

// Expiries lists the certificates in use: the listener's chain, leaf first, and then the client CAs.
func (s *Source) Expiries() []Expiry {
	l := s.now.Load()
	var all []Expiry
	for _, c := range l.pair.chain {
		all = append(all, Expiry{s.files.Cert, c.Subject.String(), c.NotBefore, c.NotAfter})
	}
	for _, c := range l.clients {
		all = append(all, Expiry{s.files.ClientCA, c.Subject.String(), c.NotBefore, c.NotAfter})
	}
	return all
}

// WhyInvalid says that the listener's certificate, or the issuer that follows it in the file, has expired or is not valid yet. It returns
// "" otherwise. The rest of the chain does not count: clients may trust a root before it, as with an expired cross-signature.
func (s *Source) WhyInvalid(now time.Time) string {
	l := s.now.Load()
	chain := l.pair.chain
	what, why := "the certificate", outsideValidity(chain[0], now)
	if why == "" && len(chain) > 1 && slices.Equal(chain[0].RawIssuer, chain[1].RawSubject) {
		what, why = "the issuer's certificate", outsideValidity(chain[1], now)
	}
	if why == "" {
		return ""
	}
	if l.problem != nil {
		why += fmt.Sprintf(", and the changed files cannot be used: %v", l.problem)
	}
	return fmt.Sprintf("%s from %s %s", what, s.files.Cert, why)
}

func outsideValidity(c *x509.Certificate, now time.Time) string {
	switch {
	case now.After(c.NotAfter):
		return "expired at " + c.NotAfter.UTC().Format(time.RFC3339)
	case now.Before(c.NotBefore):
		return "is not valid before " + c.NotBefore.UTC().Format(time.RFC3339)
	}
	return ""
}

// Names returns nil if the certificate is valid for host, a name or an IP address without a port. Error: fault.InvalidConfig.
func (s *Source) Names(host string) error {
	leaf := s.now.Load().pair.chain[0]
	if leaf.VerifyHostname(host) == nil {
		return nil
	}
	names := slices.Clone(leaf.DNSNames)
	for _, ip := range leaf.IPAddresses {
		names = append(names, ip.String())
	}
	if len(names) == 0 {
		return fault.New(fault.InvalidConfig, "the certificate in %s does not name %q: it has no subject alternative names, and "+
			"most clients do not look at its common name", s.files.Cert, host).WithHint("have one made with that in subjectAltName")
	}
	return fault.New(fault.InvalidConfig, "the certificate in %s does not name %q, only %s, so clients will reject it",
		s.files.Cert, host, strings.Join(names, ", ")).WithHint("advertise one of its names, or have one made that names this too")
}
