package cli

// This file explains why a listener rejected a connection. The client libraries report little about a failed handshake, so
// another handshake is tried, without a password or a token.

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"time"
)

const trustHint = "--tls-ca FILE with the CA that signed it; `millstream server --secure` keeps its own in security/" + caFile

// loginRefused distinguishes wrong credentials from missing ones. why is the listener's error message.
func (w way) loginRefused(why string) *failure {
	f := fail(exitDenied, w.addr+" requires authentication").because("%s", why)
	switch {
	case w.token != "":
		f.what = w.addr + " rejects the token"
		return f.hint("a new one, of the issuer and for the audience that the node knows")
	case w.user != "":
		f.what = fmt.Sprintf("%s does not let %q in", w.addr, w.user)
		return f.hint("check name and password; admin gives a user a new one with `millstream user passwd`")
	case w.tls != nil && len(w.tls.Certificates) > 0:
		return w.certificateRefused(why)
	}
	return f.hint("--user NAME, --token-file FILE or --tls-cert FILE; a context keeps them, for its own addresses")
}

func (w way) certificateRefused(why string) *failure {
	return fail(exitDenied, w.addr+" rejects the certificate").because("%s", why).
		hint("one that has not expired, and is signed by the node's tls.client_ca")
}

func (w way) lacksTLS() *failure {
	return fail(exitDenied, w.addr+" does not speak TLS").because("this command was told to").
		hint("--tls=false, or leave the options of TLS out")
}

// untrustedCertificate explains why a listener's certificate does not verify. It returns nil for any other error.
func (w way) untrustedCertificate(err error) *failure {
	bad, ok := errors.AsType[*tls.CertificateVerificationError](err)
	if !ok {
		return nil
	}
	f := fail(exitDenied, "the certificate of "+w.addr+" is not trusted").because("%s", strings.TrimPrefix(bad.Err.Error(), "x509: "))
	if _, ok := errors.AsType[x509.HostnameError](err); ok {
		return f.hint("an address with one of the names that it has")
	}
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		return f.hint("give the node a new one, or check this machine's clock")
	}
	return f.hint("%s", trustHint)
}

// atOdds checks whether a TLS mismatch is why a listener that starts with the handshake did not respond, and returns nil if not.
// It blocks for one handshake.
func (w way) atOdds(ctx context.Context) *failure {
	ctx, cancel := context.WithTimeout(ctx, probePatience)
	defer cancel()
	for addr := range strings.SplitSeq(w.addr, ",") {
		conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", addr)
		if err != nil {
			continue
		}
		w.addr = addr
		f := w.shake(ctx, conn)
		_ = conn.Close() // only the handshake matters
		return f
	}
	return nil
}

// tlsAlertTimeout is how long a listener may take to reject a client certificate, which in TLS 1.3 happens after the handshake.
const tlsAlertTimeout = time.Second

func (w way) shake(ctx context.Context, conn net.Conn) *failure {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if w.tls != nil {
		config = w.tls.Clone()
	}
	config.ServerName, _, _ = net.SplitHostPort(w.addr) // the address was dialled, so it parses
	config.NextProtos = []string{"h2", "http/1.1"}
	secure := tls.Client(conn, config)
	err := secure.HandshakeContext(ctx)
	untrusted := w.untrustedCertificate(err)
	_, garbled := errors.AsType[tls.RecordHeaderError](err)
	switch {
	case w.tls == nil && err == nil:
		return fail(exitDenied, w.addr+" speaks TLS").because("this command was not told to").hint("--tls")
	case w.tls == nil && untrusted != nil:
		return fail(exitDenied, w.addr+" speaks TLS").because("this command was not told to, and does not know its certificate").
			hint("%s", trustHint)
	case w.tls == nil:
		return nil
	case untrusted != nil:
		return untrusted
	case garbled, errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET):
		return w.lacksTLS()
	case len(config.Certificates) == 0:
		return nil
	}
	if err == nil && secure.SetReadDeadline(time.Now().Add(tlsAlertTimeout)) == nil {
		_, err = secure.Read(make([]byte, 1))
	}
	if alert, ok := errors.AsType[*net.OpError](err); ok && alert.Op == "remote error" {
		return w.certificateRefused(alert.Err.Error())
	}
	return nil
}
