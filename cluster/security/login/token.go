package login

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/proto/fault"
)

// maxTokenBytes has room for tokens that list several hundred groups.
const maxTokenBytes = 48 << 10

// algorithms are the asymmetric ones. With "none" or HMAC, anyone who can read the issuer's keys could sign.
var algorithms = []string{
	oidc.RS256, oidc.RS384, oidc.RS512, oidc.PS256, oidc.PS384, oidc.PS512, oidc.ES256, oidc.ES384, oidc.ES512, oidc.EdDSA,
}

func badToken(format string, args ...any) *fault.Error {
	return fault.New(fault.AuthenticationFailed, "authentication failed: the token "+format, args...)
}

var errNoToken = badToken("is not a JSON Web Token that is signed with RSA, ECDSA or Ed25519")

// Token implements listener.Authenticator.
func (s *Service) Token(ctx context.Context, o listener.Origin, token string) (*caller.Principal, error) {
	a := s.attempt(o, "token")
	switch {
	case !o.Private():
		return nil, a.refuse(notPrivate(fault.AuthenticationFailed, "a token"))
	case s.keys == nil:
		return nil, a.refuse(badToken("cannot be checked: this node knows no issuer").WithHint("authenticate with a password or a certificate"))
	}
	p, err := s.verify(ctx, token)
	if err != nil {
		return nil, a.fail(ctx, err)
	}
	return a.admit(p), nil
}

// bearer is RFC 7628. A bad token is reported in a challenge, and the authentication fails when the client responds to it.
func (a *attempt) bearer(ctx context.Context, message string) (outcome, error) {
	as, token, ok := parseBearer(message)
	if !ok {
		return outcome{}, a.malformed(ctx, "it has no header and bearer token")
	}
	p, err := a.verify(ctx, token)
	if err == nil && as != "" && as != p.Name {
		a.user, err = p.Name, errOtherIdentity
	}
	if err == nil {
		return outcome{who: a.admit(p)}, nil
	}
	if err = a.fail(ctx, err); !errors.Is(err, fault.AuthenticationFailed) {
		return outcome{}, err
	}
	refuse := func(context.Context, string) (outcome, error) { return outcome{}, err }
	return outcome{answer: []byte(`{"status":"invalid_token"}`), next: refuse}, nil
}

// parseBearer skips the client's extensions.
func parseBearer(message string) (as, token string, ok bool) {
	as, pairs, ok := cutHeader(message)
	if !ok || !strings.HasPrefix(pairs, "\x01") || !strings.HasSuffix(pairs, "\x01\x01") {
		return "", "", false
	}
	for pair := range strings.SplitSeq(pairs, "\x01") {
		if value, found := strings.CutPrefix(pair, "auth="); found {
			scheme, token, _ := strings.Cut(value, " ")
			return as, strings.TrimLeft(token, " "), strings.EqualFold(scheme, "Bearer")
		}
	}
	return "", "", false
}

// verify returns the user name and the expiry of a token. The library decides; its errors are dropped, because they quote the
// token.
func (s *Service) verify(ctx context.Context, token string) (caller.Principal, error) {
	if len(token) > maxTokenBytes {
		return caller.Principal{}, badToken("has more than %d KiB", maxTokenBytes>>10)
	}
	if strings.Count(token, ".") != 2 || strings.Contains(token, "{") { // the library would also read a signature in JSON
		return caller.Principal{}, errNoToken
	}
	o, seen := s.options.OAuth, &signature{service: s, refusal: errNoToken}
	config := &oidc.Config{SkipClientIDCheck: true, SupportedSigningAlgs: algorithms, Now: s.options.Now}
	verified, err := oidc.NewVerifier(o.Issuer, seen, config).Verify(ctx, token)
	if err != nil || !o.accepts(verified.Audience) {
		return caller.Principal{}, s.explain(seen)
	}
	var claims map[string]any
	if verified.Claims(&claims) != nil {
		return caller.Principal{}, errNoToken
	}
	if err := checkPurpose(seen.kind, claims); err != nil {
		return caller.Principal{}, err
	}
	claim := cmp.Or(o.Claim, "sub")
	name, _ := claims[claim].(string)
	if !usable(name) {
		return caller.Principal{}, badToken("names no user in its claim %q", claim).WithHint(usableNames)
	}
	// At many issuers a user may enter any address.
	if sure, told := claims["email_verified"]; claim == "email" && told && sure != true && sure != "true" {
		return caller.Principal{}, badToken("has an address that its issuer has not verified")
	}
	return caller.Principal{Name: name, Expires: verified.Expiry}, nil
}

// accepts reports whether a token with some audiences is meant for this cluster.
func (o OAuth) accepts(audiences []string) bool {
	if len(audiences) == 0 {
		return o.AllowNoAudience
	}
	return o.Audience != "" && slices.Contains(audiences, o.Audience)
}

// logoutEvent marks a logout token (OpenID Connect Back-Channel Logout, 2.4), also one whose header does not.
const logoutEvent = "http://schemas.openid.net/event/backchannel-logout"

// checkPurpose rejects a token that the issuer has signed for a purpose other than bearer authentication. kind is the header typ.
func checkPurpose(kind string, claims map[string]any) error {
	kind = strings.TrimPrefix(strings.ToLower(kind), "application/")
	events, _ := claims["events"].(map[string]any)
	if _, logout := events[logoutEvent]; logout || kind == "logout+jwt" || kind == "secevent+jwt" {
		return badToken("reports a logout or another event, and grants no access").WithHint("send an access token")
	}
	if claims["cnf"] != nil { // RFC 7800
		return badToken("is bound to a key by its claim cnf, and possession of that key is not checked here").
			WithHint("ask the issuer for a bearer token, without DPoP or a bound certificate")
	}
	return nil
}

// explain says why a token was rejected. It reveals what this node expects only if the issuer has signed the token.
func (s *Service) explain(seen *signature) error {
	if seen.refusal != nil {
		return seen.refusal
	}
	var claims jwt.Claims
	switch o, now := s.options.OAuth, s.options.Now(); {
	case json.Unmarshal(seen.payload, &claims) != nil:
	case claims.Issuer != o.Issuer:
		return badToken("does not name %q as its issuer", o.Issuer).WithHint("the two must be the same to the last slash")
	case len(claims.Audience) == 0 && !o.AllowNoAudience:
		return badToken("is not meant for the audience %q: it has no claim aud", o.Audience).
			WithHint("ask the issuer for one that is, or set oauth.allow_no_audience")
	case !o.accepts(claims.Audience) && o.Audience == "":
		return badToken("names an audience, and this cluster has none").WithHint("set oauth.audience if the token is meant for it")
	case !o.accepts(claims.Audience):
		return badToken("is not meant for the audience %q", o.Audience).WithHint("ask the issuer for one that is")
	case claims.Expiry == nil:
		return badToken("never expires").WithHint("ask the issuer for one with the claim exp")
	case claims.Expiry.Time().Before(now):
		return badToken("has expired").WithHint("get a new one")
	case claims.NotBefore.Time().After(now):
		return badToken("is not valid yet").WithHint("compare the clocks of the issuer and the node")
	}
	return badToken("has claims that cannot be read")
}

// signature is the oidc.KeySet for one token, and records the result of its verification.
type signature struct {
	service *Service
	payload []byte
	kind    string // the header typ
	refusal error
}

// VerifySignature implements oidc.KeySet.
func (v *signature) VerifySignature(ctx context.Context, token string) ([]byte, error) {
	allowed := make([]jose.SignatureAlgorithm, len(algorithms))
	for i, name := range algorithms {
		allowed[i] = jose.SignatureAlgorithm(name)
	}
	if signed, err := jose.ParseSignedCompact(token, allowed); err == nil {
		v.kind, _ = signed.Signatures[0].Protected.ExtraHeaders[jose.HeaderType].(string)
		v.payload, v.refusal = v.service.keys.verify(ctx, v.service.closed, signed)
	}
	return v.payload, v.refusal
}
