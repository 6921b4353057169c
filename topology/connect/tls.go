package connect

import (
	"crypto/tls"
	"crypto/x509"
)

// TLSKeys returns the settings that Config.TLS reads, for a plugin to add to its own.
func TLSKeys() []Key {
	return []Key{
		{Name: "tls.ca", Doc: "PEM certificates that verify the server, instead of the system's"},
		{Name: "tls.cert", Doc: "the connector's client certificate in PEM"},
		{Name: "tls.key", Type: Secret, Doc: "the key of tls.cert in PEM"},
	}
}

// TLS builds the configuration that the settings of TLSKeys describe. The caller sets ServerName if its library does not.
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
