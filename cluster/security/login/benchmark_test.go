package login

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/cluster/security/login/logintest"
	"github.com/millstream-io/millstream/proto/access"
)

func ignore(audit.Event) {}

// BenchmarkLogin measures one authentication on one CPU, without a network and without the delay after a failure. That of SCRAM
// has the client's half in it, which knows its keys by then.
func BenchmarkLogin(b *testing.B) {
	issuer := logintest.NewFileIssuer(b)
	w := newWorld(b, Options{OAuth: oauthOf(issuer), Note: ignore})
	w.set("ann", marker, access.ScramSHA256, access.ScramSHA512)
	ann, token, shown := sure(w.login(plain, "ann", marker)), issuer.Token("ann", time.Hour), showing("ann", time.Now().Add(time.Hour))
	short, long := scramClient(access.ScramSHA256, "ann", marker), scramClient(access.ScramSHA512, "ann", marker)
	run := func(name string, login func()) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				login()
			}
		})
	}
	run("scram=256", func() { sure(w.scram(access.ScramSHA256, short)) })
	run("scram=512", func() { sure(w.scram(access.ScramSHA512, long)) })
	run("password=first", func() { clear(w.passwordCache.proofs); sure(w.login("password", "ann", marker)) })
	run("password=again", func() { sure(w.login("password", "ann", marker)) })
	run("password=wrong", func() { _, _ = w.login("password", "ann", "guess") })
	run("password=no-user", func() { _, _ = w.login("password", "ghost", "guess") })
	run("token=ES256", func() { sure(w.Token(b.Context(), near, token)) })
	run("certificate", func() { sure(w.Certificate(shown)) })
	run("check", func() { sure(ann, w.Check(ann)) })
}
