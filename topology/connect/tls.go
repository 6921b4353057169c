package connect

import (
	"crypto/tls"
	"crypto/x509"
)

// TLSKeys are the settings that TLS reads, for a plugin to add to its own.
func TLSKeys() []Key {
	return []Key{
		{Name: "tls.ca", Doc: "certificates in PEM that the server's is checked with, instead of the system's"},
		{Name: "tls.cert", Doc: "the connector's own certificate in PEM"},
		{Name: "tls.key", Type: Secret, Doc: "the key of tls.cert in PEM"},
	}
}

// TLS is what the settings of TLSKeys ask for. The caller sets ServerName where its library does not.
func (c Config) TLS() (*tls.Config, []Problem) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if ca := c["tls.ca"]; ca != "" {
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM([]byte(ca)) {
			return nil, Problemf("tls.ca", "has no certificate in PEM: give the text itself, or ${file:NAME} for a file")
		}
	}
	if c["tls.cert"] != "" || c["tls.key"] != "" {
		pair, err := tls.X509KeyPair([]byte(c["tls.cert"]), []byte(c["tls.key"]))
		if err != nil {
			return nil, Problemf("tls.cert", "is no certificate in PEM with the key in tls.key: %v", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}
