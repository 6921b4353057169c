package listener

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/fault"
)

const (
	// mostLogins is how many a connection keeps. A proxy may bring those of many users; beyond it they are checked again.
	mostLogins = 64
	// refusalLasts is how long a wrong password stays wrong without another look: the user may just be being made.
	refusalLasts = time.Second
)

// digest stands for what a request has shown, which is not to be kept.
type digest [sha256.Size]byte

// login is what became of one check.
type login struct {
	who     *caller.Principal
	refusal error
	at      time.Time
}

// Shows reports whether a request with these values of the header "Authorization" tries to log in at all.
func (v *Session) Shows(authorization []string) bool { return len(authorization) > 0 || v.certified() }

// Login finds out who a request is from: by its header "Authorization", and without one by the connection's certificate. It may
// block, at most for LoginTimeout. Errors: fault.AuthenticationFailed, fault.LoginUnavailable, that of ctx.
func (v *Session) Login(ctx context.Context, authorization []string) (*caller.Principal, error) {
	switch {
	case !v.Shows(authorization):
		if !v.told.Swap(true) {
			v.limits.Security.Reject(v.origin.Remote, NoLogin, nil)
		}
		return nil, noLogin()
	case len(authorization) > 1:
		return nil, unreadable()
	case len(authorization) == 0 && v.Outlived():
		return nil, fault.New(fault.LoginUnavailable, "the certificate of the connection has expired").WithHint("connect again")
	}
	header := strings.Join(authorization, "")
	key := sha256.Sum256([]byte(header))
	l, known := v.known(key)
	if !known {
		l = v.check(ctx, key, header)
	}
	if l.refusal == nil && !v.Admitted() {
		l.refusal = v.letIn()
	}
	if l.refusal != nil {
		return nil, l.refusal
	}
	return l.who, nil
}

// known is what was found out before, if it still holds.
func (v *Session) known(key digest) (login, bool) {
	v.mu.Lock()
	l, ok := v.logins[key]
	v.mu.Unlock()
	return l, ok && v.fresh(l)
}

func (v *Session) fresh(l login) bool {
	if l.refusal != nil {
		return time.Since(l.at) < refusalLasts
	}
	return v.limits.Security.Authenticator.Check(l.who) == nil
}

// holds reports whether any login does. Call it with the lock held.
func (v *Session) holds() bool {
	for _, l := range v.logins {
		if l.refusal == nil && v.fresh(l) {
			return true
		}
	}
	return false
}

// check waits for its turn, and asks unless another request has done so meanwhile.
func (v *Session) check(ctx context.Context, key digest, header string) login {
	within, cancel := context.WithTimeout(ctx, LoginTimeout)
	defer cancel()
	var l login
	select {
	case v.checking <- struct{}{}:
		defer func() { <-v.checking }()
		if l, known := v.known(key); known {
			return l
		}
		l.who, l.refusal = v.ask(within, header)
	case <-within.Done():
		l.refusal = within.Err()
	}
	switch code := fault.CodeOf(l.refusal); {
	case code == fault.None, code == fault.AuthenticationFailed:
		v.keep(key, l)
	case ctx.Err() != nil:
		l.refusal = ctx.Err()
	case within.Err() != nil:
		l.refusal = fault.New(fault.LoginUnavailable, "the login was not checked within %s", LoginTimeout).
			WithHint("try again in a moment")
	}
	return l
}

func (v *Session) ask(ctx context.Context, header string) (p *caller.Principal, err error) {
	logins := v.limits.Security.Authenticator
	c, ok := parse(header)
	switch {
	case header == "":
		p, err = logins.Certificate(v.origin)
	case !ok:
		err = unreadable()
	case c.token:
		p, err = logins.Token(ctx, v.origin, c.secret)
	default:
		p, err = logins.Password(ctx, v.origin, c.user, c.secret)
	}
	switch {
	case err != nil:
		return nil, err
	case p == nil:
		return nil, noLogin()
	}
	return p, logins.Check(p)
}

// keep notes a login. Those that are over make room, and refusals never push out what holds.
func (v *Session) keep(key digest, l login) {
	l.at = time.Now()
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.logins == nil {
		v.logins = map[digest]login{}
	}
	for k, old := range v.logins {
		if k == key || !v.fresh(old) || len(v.logins) >= mostLogins && l.refusal == nil {
			delete(v.logins, k)
		}
	}
	if len(v.logins) < mostLogins {
		v.logins[key] = l
	}
}

// credentials are a password with its user, or a token.
type credentials struct {
	user, secret string
	token        bool
}

// parse reads the value of a header "Authorization": RFC 7617 and RFC 6750.
func parse(header string) (c credentials, ok bool) {
	scheme, rest, _ := strings.Cut(header, " ")
	rest = strings.Trim(rest, " ")
	switch strings.ToLower(scheme) {
	case "bearer":
		return credentials{secret: rest, token: true}, rest != ""
	case "basic":
		pair, err := base64.StdEncoding.DecodeString(rest)
		c.user, c.secret, ok = strings.Cut(string(pair), ":")
		return c, ok && err == nil
	}
	return c, false
}

func noLogin() error {
	return fault.New(fault.AuthenticationFailed, "this member asks for a login, and none was given").
		WithHint("give a user and a password, a token, or a certificate that its client CA has signed")
}

func unreadable() error {
	return fault.New(fault.AuthenticationFailed, "the authorization cannot be read").
		WithHint(`send one: "Basic" and USER:PASSWORD in base64, or "Bearer" and a token`)
}
