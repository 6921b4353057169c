package permit

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
)

// Limits of one user, ACL or quota, in bytes.
const (
	MaxUserBytes = 1024 // the name of a user, which may be the subject of a certificate
	MaxNameBytes = 4096 // the name of a resource, and a client id
	MaxSaltBytes = 1024
)

// WellFormed reports whether an ACL is valid. It checks no limit, so that an ACL that was stored once stays well formed.
func WellFormed(r access.Rule) bool { return checkMeaning(r) == nil }

func checkMeaning(r access.Rule) error {
	switch {
	case !strings.HasPrefix(r.Principal, access.UserPrefix) || r.Principal == access.UserPrefix:
		return invalid("%.100q is no principal", r.Principal).WithHint("write %sNAME, or %s for all", access.UserPrefix, access.Everybody)
	case r.Host != wildcard && !address(r.Host).IsValid():
		return invalid("the host %.100q is no IP address", r.Host).WithHint("write one address, or * for all: names and ranges are not matched")
	case r.Permission != access.Allow && r.Permission != access.Deny:
		return invalid("the permission is %s", r.Permission).WithHint("an ACL allows or denies")
	case r.Operation < access.All || r.Operation > access.IdempotentWrite:
		return invalid("the operation is %s", r.Operation).WithHint("name one such as read, write or all")
	case kindAt(r.Kind) < 0:
		return invalid("the kind of resource is %s", r.Kind).WithHint("take topic, group, cluster, transactional-id or subject")
	case r.Pattern != access.Literal && r.Pattern != access.Prefixed:
		return invalid("the pattern is %s", r.Pattern).WithHint("an ACL is literal or prefixed")
	case r.Name == "":
		return invalid("no %s is named", r.Kind).WithHint("give a name")
	case r.Kind == access.Cluster && r.Name != access.ClusterName:
		return invalid("%.100q is not the name of the cluster in an ACL", r.Name).WithHint("write %s", access.ClusterName)
	case r.Kind == access.Subject && r.Pattern == access.Prefixed:
		return invalid("an ACL for subjects cannot be prefixed").WithHint("end its name with .> instead")
	case r.Kind == access.Subject && !nats.ValidFilter(r.Name):
		return invalid("%.100q is no filter of subjects", r.Name).WithHint("write tokens between dots: * is one token, > at the end the rest")
	}
	return nil
}

// CheckRule rejects an ACL that cannot be stored. As in Kafka, an operation that does not apply to the resource kind is not an
// error. Error: fault.InvalidRequest.
func CheckRule(r access.Rule) error {
	if err := checkMeaning(r); err != nil {
		return err
	}
	return checkRuleTexts(r.Principal, r.Host, r.Name)
}

// CheckFilter rejects a filter with a string that no ACL can have. Error: fault.InvalidRequest.
func CheckFilter(f access.Filter) error { return checkRuleTexts(f.Principal, f.Host, f.Name) }

// CheckQuestion rejects an invalid authorization request. Error: fault.InvalidRequest.
func CheckQuestion(q access.Question) error {
	r := access.Rule{
		Principal: access.UserPrefix + q.User, Host: cmp.Or(q.Host, wildcard), Permission: access.Allow, Operation: q.Operation,
		Kind: q.Resource.Kind, Name: q.Resource.Name, Pattern: access.Literal,
	}
	switch {
	case q.User == "":
		return invalid("the request names no user").WithHint("give one")
	case r.Kind == access.Cluster:
		r.Name = access.ClusterName
	}
	return checkMeaning(r)
}

func checkRuleTexts(principal, host, name string) error {
	if err := checkText(fault.InvalidRequest, "the name of the user", userOf(principal), MaxUserBytes); err != nil {
		return err
	}
	if err := checkText(fault.InvalidRequest, "the host", host, MaxUserBytes); err != nil {
		return err
	}
	return checkText(fault.InvalidRequest, "the name of the resource", name, MaxNameBytes)
}

// CheckUser rejects a change that no table can accept. Errors: fault.UnacceptableCredential, fault.UnsupportedSASLMechanism,
// fault.DuplicateResource, fault.InvalidRequest.
func CheckUser(c access.UserChange) error {
	if err := checkText(fault.UnacceptableCredential, "the name of the user", c.Name, MaxUserBytes); err != nil {
		return err
	}
	switch {
	case c.Name == "":
		return fault.New(fault.UnacceptableCredential, "the user has no name").WithHint("give one")
	case len(c.Set)+len(c.Remove) == 0:
		return invalid("the change of user %q is empty", c.Name).WithHint("set or remove a credential")
	case len(c.Set) > 0 && c.Name == Admin:
		return fault.New(fault.UnacceptableCredential, "the password of user %q is in the configuration of each node", c.Name).
			WithHint("change it there, or choose another name")
	case len(c.Set) > 0 && (c.Name == wildcard || c.Name == access.Anonymous):
		return fault.New(fault.UnacceptableCredential, "the name %q has a meaning of its own in ACLs", c.Name).WithHint("choose another")
	}
	var seen [math.MaxUint8 + 1]bool
	mechanisms := slices.Clone(c.Remove)
	for _, set := range c.Set {
		mechanisms = append(mechanisms, set.Mechanism)
	}
	for _, m := range mechanisms {
		if m.Hash() == nil {
			return fault.New(fault.UnsupportedSASLMechanism, "the mechanism is %s", m).WithHint("take SCRAM-SHA-256 or SCRAM-SHA-512")
		}
		if seen[m] {
			return fault.New(fault.DuplicateResource, "%s of user %q is changed twice", m, c.Name).WithHint("name each mechanism once")
		}
		seen[m] = true
	}
	for _, set := range c.Set {
		if err := checkCredential(set); err != nil {
			return err
		}
	}
	return nil
}

func checkCredential(c access.Credential) error {
	switch size := c.Mechanism.Hash()().Size(); {
	case c.Iterations < access.MinIterations || c.Iterations > access.MaxIterations:
		return fault.New(fault.UnacceptableCredential, "the credential has %d iterations", c.Iterations).
			WithHint("take %d to %d", access.MinIterations, access.MaxIterations)
	case len(c.Salt) == 0 || len(c.Salt) > MaxSaltBytes:
		return fault.New(fault.UnacceptableCredential, "the salt has %d bytes", len(c.Salt)).WithHint("take 1 to %d", MaxSaltBytes)
	case len(c.StoredKey) != size || len(c.ServerKey) != size:
		return fault.New(fault.UnacceptableCredential, "the keys have %d and %d bytes", len(c.StoredKey), len(c.ServerKey)).
			WithHint("those of %s have %d", c.Mechanism, size)
	}
	return nil
}

// CheckQuota rejects a change that no table can accept. Error: fault.InvalidRequest.
func CheckQuota(c access.QuotaChange) error {
	user, client := c.Entity.User, c.Entity.ClientID
	switch {
	case c.Entity == access.Entity{}:
		return invalid("the quota names no entity").WithHint("name a user, a client id, or the default of either")
	case user.Default && user.Name != "" || client.Default && client.Name != "":
		return invalid("the quota is for a name and for the default").WithHint("choose one of them")
	}
	if err := checkText(fault.InvalidRequest, "the name of the user", user.Name, MaxUserBytes); err != nil {
		return err
	}
	if err := checkText(fault.InvalidRequest, "the client id", client.Name, MaxNameBytes); err != nil {
		return err
	}
	seen := map[string]bool{}
	for _, key := range append(slices.Sorted(maps.Keys(c.Set)), c.Remove...) {
		rate, set := c.Set[key]
		switch {
		case key != access.ProduceBytes && key != access.FetchBytes && key != access.RequestTime:
			return invalid("%.100q is no limit of a quota", key).
				WithHint("take %s, %s or %s", access.ProduceBytes, access.FetchBytes, access.RequestTime)
		case seen[key]:
			return invalid("%s is changed twice", key).WithHint("set it or remove it, once")
		case set && (math.IsNaN(rate) || rate <= 0 || rate > math.MaxInt64):
			return invalid("%s cannot be %v", key, rate).WithHint("take a number above 0 and up to 2^63, or remove the limit")
		case set && key != access.RequestTime && rate != math.Trunc(rate):
			return invalid("%s cannot be %v", key, rate).WithHint("take a whole number of bytes")
		}
		seen[key] = true
	}
	return nil
}

// checkText rejects text that would garble a log or a terminal.
func checkText(code fault.Code, what, text string, maxBytes int) error {
	switch {
	case len(text) > maxBytes:
		return fault.New(code, "%s has %d bytes", what, len(text)).WithHint("take at most %d", maxBytes)
	case !utf8.ValidString(text) || strings.ContainsFunc(text, garbles):
		return fault.New(code, "%s, %.100q, has a control character or is no UTF-8", what, text).WithHint("take what can be printed")
	}
	return nil
}

func garbles(r rune) bool {
	return unicode.IsControl(r) || r >= utf8.RuneSelf && unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

func invalid(format string, args ...any) *fault.Error {
	return fault.New(fault.InvalidRequest, format, args...)
}
