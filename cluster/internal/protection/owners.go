package protection

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/cluster/security"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
)

// OwnerOf is what a definition stores of its creator. The expiry of a token or certificate is not stored: a definition
// outlives the authentication.
func OwnerOf(who caller.Who) definition.Owner {
	p := who.Principal
	if p == nil {
		return definition.Owner{}
	}
	return definition.Owner{Name: p.Name, Host: p.Host, Life: p.Life, Super: p.Super}
}

// Allows decides as the authorizer would if the owner sent a request now, but writes neither the audit log nor the log. The zero
// Owner counts as a super user. Errors: the authorizer's, fault.AuthenticationFailed for a deleted user, fault.LoginUnavailable
// during the start.
func (p *Protection) Allows(o definition.Owner, op access.Operation, r access.Resource) error {
	authenticator := p.authenticator
	if authenticator == nil {
		return nil
	}
	if !p.caughtUp.Load() { // an old table may have a deleted ACL
		return fault.New(fault.LoginUnavailable, "the node is starting, and does not know its ACLs yet").WithHint("try again")
	}
	owner := p.principalOf(o)
	if authenticator.Check(owner) != nil {
		return fault.New(fault.AuthenticationFailed, "its owner, the user %q, was deleted", o.Name).
			WithHint("a new user of that name is somebody else: define it again")
	}
	return security.NewGuard(nil, security.Options{Table: p.config.Table}).Authorize(caller.Who{Principal: owner}, op, r)
}

// Charge counts the bytes that a stream copies towards the quotas of an owner; see quota.Meter.Copied.
func (p *Protection) Charge(o config.Owner, bytes int) time.Duration {
	if p.authenticator == nil || o.Name == "" { // without authentication, a client may name any owner
		o.Name = access.Anonymous
	}
	return p.quotas.Copied(o.Name, bytes)
}

// Authenticates reports whether ACLs apply on this node.
func (p *Protection) Authenticates() bool { return p.authenticator != nil }

// principalOf is the principal that an owner would get by authenticating now. Authentication must be on.
func (p *Protection) principalOf(o definition.Owner) *caller.Principal {
	// The name alone does not make a user the node's admin: a token or a certificate may carry it too.
	super := o == definition.Owner{} || slices.Contains(p.config.Login.SuperUsers, o.Name) || o.Super && p.authenticator.Super(o.Name)
	return &caller.Principal{Name: o.Name, Host: o.Host, Life: o.Life, Super: super}
}

// CheckPrincipal returns an error if an authentication is no longer valid.
func (p *Protection) CheckPrincipal(who *caller.Principal) error {
	if p.authenticator == nil {
		return nil
	}
	return p.authenticator.Check(who)
}

// CallerOf is the caller as whom work is done for the owner of a definition. restricted is false if no ACL applies to it.
func (p *Protection) CallerOf(o definition.Owner) (who caller.Who, restricted bool) {
	who = own.Who
	if p.authenticator == nil || o == (definition.Owner{}) {
		return who, false
	}
	who.Principal = p.principalOf(o)
	return who, true
}
