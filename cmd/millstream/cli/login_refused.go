package cli

// Why a door did not let a command in. The libraries of the doors tell little of a handshake, so one more is tried, without a
// password or a token.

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

const trustHint = "--tls-ca FILE with the authority that has signed it; `millstream server --secure` keeps its own in security/" + caFile

// loginRefused tells a login that is wrong from one that is missing. why is what the door has said.
func (w way) loginRefused(why string) *failure {
	f := fail(exitDenied, w.addr+" asks for a login").because("%s", why)
	switch {
	case w.token != "":
		f.what = w.addr + " does not take the token"
		return f.hint("a new one, of the issuer and for the audience that the member knows")
	case w.user != "":
		f.what = fmt.Sprintf("%s does not let %q in", w.addr, w.user)
		return f.hint("check name and password; admin gives a user a new one with `millstream user passwd`")
	case w.tls != nil && len(w.tls.Certificates) > 0:
		return w.certificateRefused(why)
	}
	return f.hint("--user NAME, --token-file FILE or --tls-cert FILE; a context keeps them, for its own addresses")
}

func (w way) certificateRefused(why string) *failure {
	return fail(exitDenied, w.addr+" does not take the certificate").because("%s", why).
		hint("one that has not expired, and is signed by the member's tls.client_ca")
}

func (w way) lacksTLS() *failure {
	return fail(exitDenied, w.addr+" does not speak TLS").because("this command was told to").
		hint("--tls=false, or leave the options of TLS out")
}

// distrusted explains a certificate of a door that does not verify; nil for any other error.
func (w way) distrusted(err error) *failure {
	bad, ok := errors.AsType[*tls.CertificateVerificationError](err)
	if !ok {
		return nil
	}
	f := fail(exitDenied, "the certificate of "+w.addr+" is not trusted").because("%s", strings.TrimPrefix(bad.Err.Error(), "x509: "))
	if _, ok := errors.AsType[x509.HostnameError](err); ok {
		return f.hint("an address with one of the names that it has")
	}
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		return f.hint("give the member a new one, or look at the clock here")
	}
	return f.hint("%s", trustHint)
}

// atOdds finds out whether TLS is why a door that begins with it did not answer; nil where it is not. It blocks for one handshake.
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
		_ = conn.Close() // nothing of it is needed
		return f
	}
	return nil
}

// alertPatience is how long a door may take to refuse a client's certificate, which TLS 1.3 does after the handshake.
const alertPatience = time.Second

func (w way) shake(ctx context.Context, conn net.Conn) *failure {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if w.tls != nil {
		config = w.tls.Clone()
	}
	config.ServerName, _, _ = net.SplitHostPort(w.addr) // it was dialled
	config.NextProtos = []string{"h2", "http/1.1"}
	secure := tls.Client(conn, config)
	err := secure.HandshakeContext(ctx)
	untrusted := w.distrusted(err)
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
	if err == nil && secure.SetReadDeadline(time.Now().Add(alertPatience)) == nil {
		_, err = secure.Read(make([]byte, 1))
	}
	if alert, ok := errors.AsType[*net.OpError](err); ok && alert.Op == "remote error" {
		return w.certificateRefused(alert.Err.Error())
	}
	return nil
}
