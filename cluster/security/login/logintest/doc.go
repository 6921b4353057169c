// Package logintest is an issuer of tokens for tests: it signs them, and serves its keys on loopback or writes them to a file.
//
//	issuer := logintest.NewIssuer(t)
//	cluster.OAuth{Issuer: issuer.URL, Audience: logintest.Audience}
//	issuer.Token("ann", time.Hour)
//
// It must not be linked into a program.
package logintest
