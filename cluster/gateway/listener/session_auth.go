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
	// maxCachedResults is how many results a connection caches. A proxy may send the credentials of many users; further ones are
	// checked again.
	maxCachedResults = 64
	// failureTTL is how long a failure is cached. It is short, because the user may just be being created.
	failureTTL = time.Second
)

// digest is the hash of a request's credentials, which must not be kept themselves.
type digest [sha256.Size]byte

// authResult is the result of one check of credentials.
type authResult struct {
	who     *caller.Principal
	failure error
	at      time.Time
}

// HasCredentials reports whether a request with these values of the header "Authorization" has any credentials, counting the connection's
// certificate.
func (v *Session) HasCredentials(authorization []string) bool {
	return len(authorization) > 0 || v.certified()
}

// Login authenticates a request: by its header "Authorization", and without one by the connection's certificate. It may block, at
// most for AuthTimeout. Errors: fault.AuthenticationFailed, fault.LoginUnavailable, that of ctx.
func (v *Session) Login(ctx context.Context, authorization []string) (*caller.Principal, error) {
	switch {
	case !v.HasCredentials(authorization):
		if !v.reported.Swap(true) {
			v.limits.Security.Reject(v.origin.Remote, Unauthenticated, nil)
		}
		return nil, noCredentials()
	case len(authorization) > 1:
		return nil, unreadable()
	case len(authorization) == 0 && v.CloseIfExpired():
		return nil, fault.New(fault.LoginUnavailable, "the certificate of the connection has expired").WithHint("connect again")
	}
	header := strings.Join(authorization, "")
	key := sha256.Sum256([]byte(header))
	l, known := v.known(key)
	if !known {
		l = v.check(ctx, key, header)
	}
	if l.failure == nil && !v.Admitted() {
		l.failure = v.admitConn(l.who)
	}
	if l.failure != nil {
		return nil, l.failure
	}
	return l.who, nil
}

// known returns the cached result, if it is still valid.
func (v *Session) known(key digest) (authResult, bool) {
	v.mu.Lock()
	l, ok := v.logins[key]
	v.mu.Unlock()
	return l, ok && v.fresh(l)
}

func (v *Session) fresh(l authResult) bool {
	if l.failure != nil {
		return time.Since(l.at) < failureTTL
	}
	return v.limits.Security.Authenticator.Check(l.who) == nil
}

// anyValid reports whether any cached authentication is valid. Call it with the lock held.
func (v *Session) anyValid() bool {
	for _, l := range v.logins {
		if l.failure == nil && v.fresh(l) {
			return true
		}
	}
	return false
}

// check verifies credentials, one set at a time, unless another request has verified them meanwhile.
func (v *Session) check(ctx context.Context, key digest, header string) authResult {
	within, cancel := context.WithTimeout(ctx, AuthTimeout)
	defer cancel()
	var l authResult
	select {
	case v.checking <- struct{}{}:
		defer func() { <-v.checking }()
		if l, known := v.known(key); known {
			return l
		}
		l.who, l.failure = v.verify(within, header)
	case <-within.Done():
		l.failure = within.Err()
	}
	switch code := fault.CodeOf(l.failure); {
	case code == fault.None, code == fault.AuthenticationFailed:
		v.keep(key, l)
	case ctx.Err() != nil:
		l.failure = ctx.Err()
	case within.Err() != nil:
		l.failure = fault.New(fault.LoginUnavailable, "the credentials were not checked within %s", AuthTimeout).
			WithHint("try again in a moment")
	}
	return l
}

func (v *Session) verify(ctx context.Context, header string) (p *caller.Principal, err error) {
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
		return nil, noCredentials()
	}
	return p, logins.Check(p)
}

// keep caches a result. Expired entries make room, and a failure never evicts a valid authentication.
func (v *Session) keep(key digest, l authResult) {
	l.at = time.Now()
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.logins == nil {
		v.logins = map[digest]authResult{}
	}
	for k, old := range v.logins {
		if k == key || !v.fresh(old) || len(v.logins) >= maxCachedResults && l.failure == nil {
			delete(v.logins, k)
		}
	}
	if len(v.logins) < maxCachedResults {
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

func noCredentials() error {
	return fault.New(fault.AuthenticationFailed, "this node requires authentication, and no credentials were given").
		WithHint("give a user and a password, a token, or a certificate that its client CA has signed")
}

func unreadable() error {
	return fault.New(fault.AuthenticationFailed, "the authorization cannot be read").
		WithHint(`send one: "Basic" and USER:PASSWORD in base64, or "Bearer" and a token`)
}
