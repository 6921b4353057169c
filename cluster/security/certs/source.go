package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
)

// ExpiryWarning is how long before its end somebody is told of a certificate.
const ExpiryWarning = 14 * 24 * time.Hour

// Files names what a door needs for TLS, in PEM.
type Files struct {
	Cert     string // the certificate, and after it those of its issuers
	Key      string // its key; empty: it is in Cert
	ClientCA string // those who sign the certificates of clients; empty: clients are not asked for one
}

// Source has what the files said when they were last in order. It is safe for concurrent use.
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

// Config returns a new configuration for a server, which follows each Reload. A client's certificate is verified if it shows one.
func (s *Source) Config() *tls.Config {
	return &tls.Config{
		MinVersion:         tls.VersionTLS12,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return s.now.Load().config, nil },
	}
}

// Reload reads the files again, and gives what has changed to the connections that begin after it. It blocks for the disk.
//
// It compares what the files say, not their times and sizes: a new key is as long as the old one, and copies keep times.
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
		s.log.Info("authorities of clients exchanged", "file", s.files.ClientCA, "authorities", len(next.clients))
	}
	switch {
	case next.problem != nil && (old.problem == nil || old.problem.Error() != next.problem.Error()):
		s.log.Warn("files of TLS cannot be used, what they had before stays", "err", next.problem)
	case next.problem == nil && old.problem != nil:
		s.log.Info("files of TLS are in order again", "file", s.files.Cert)
	}
}

// load replaces what can be read. The two halves do not wait for each other: a broken key must not keep an authority in force
// that was taken out.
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
	// Tickets of sessions would be sealed with the keys of Config, which outlive an authority. These keys are of this
	// configuration alone, and still change by themselves.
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

// Expiry says when a certificate ends.
type Expiry struct {
	File, Subject string
	NotAfter      time.Time
}

// Expiries lists the certificates in use: the chain from the door's own on, then the authorities of clients.
func (s *Source) Expiries() []Expiry {
	l := s.now.Load()
	var all []Expiry
	for _, c := range l.pair.chain {
		all = append(all, Expiry{s.files.Cert, c.Subject.String(), c.NotAfter})
	}
	for _, c := range l.clients {
		all = append(all, Expiry{s.files.ClientCA, c.Subject.String(), c.NotAfter})
	}
	return all
}

// Names returns nil if clients that dial host, a name or an IP address without a port, find it in the certificate. Error:
// fault.InvalidConfig.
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
	return fault.New(fault.InvalidConfig, "the certificate in %s does not name %q, only %s, so clients will refuse it",
		s.files.Cert, host, strings.Join(names, ", ")).WithHint("advertise one of its names, or have one made that names this too")
}
