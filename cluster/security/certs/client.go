package certs

import (
	"crypto/tls"
	"crypto/x509"

	"github.com/millstream-io/millstream/proto/fault"
)

// ClientFiles names what a client needs for TLS, in PEM. All may be empty.
type ClientFiles struct {
	CA         string // the CAs of the nodes' certificates; empty: the system's trust store
	Cert       string // the client certificate, followed by those of its issuers
	Key        string // its key; empty: it is in Cert
	ServerName string // not a file: the name that a node's certificate must have; empty: the host that is dialled
}

// Client reads the files once. Errors: fault.InvalidConfig.
func Client(files ClientFiles) (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: files.ServerName}
	if files.CA != "" {
		authorities, err := readAuthorities(files.CA)
		if err != nil {
			return nil, err
		}
		config.RootCAs = poolOf(authorities)
	}
	if files.Cert == "" {
		if files.Key != "" {
			return nil, fault.New(fault.InvalidConfig, "TLS has a key and no certificate").WithHint("name the file of the certificate too")
		}
		return config, nil
	}
	pair, err := readPair(files.Cert, files.Key, x509.ExtKeyUsageClientAuth)
	if err != nil {
		return nil, err
	}
	shown := pair.certificate()
	config.Certificates = []tls.Certificate{shown}
	// By default Go sends no certificate to a node that lists other CAs, and the user would get a misleading error about missing
	// credentials.
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &shown, nil }
	return config, nil
}
