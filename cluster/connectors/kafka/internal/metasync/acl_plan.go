package metasync

import (
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/partition/permit"
	"github.com/millstream-io/millstream/proto/access"
)

// Every DENY is copied. An ALLOW is copied unless it names a topic that is not this mirror's, or a DENY that this cluster cannot
// express may restrict it:
//
//	ALLOW User:*       read topic "orders"     not copied, and named
//	DENY  Group:guests read topic "ord…"       not copied, and named: there are no groups of users here
//	ALLOW User:alice   write topic "orders"    copied: the DENY is about another operation

// topicScope says what becomes of the ACLs that name a topic literally.
type topicScope int

const (
	scopeMirrored topicScope = iota
	scopeForeign             // it is not selected, or the name is taken here: only a DENY is copied
	scopePromoted            // its ACLs stay as they are
)

// A DENY on a promoted topic is not copied, because it is the usual way to keep producers from the old cluster.
var denialAfterPromotion = issue{
	kind: kindACL, what: "it is not copied, because its topic is promoted, so the ACLs that are copied allow more here",
	remedy: "if it is meant for this cluster too, create it with `millstream acl deny`",
}

// aclPlan is the difference between the ACLs of the two clusters.
type aclPlan struct {
	create, remove []access.Rule
	kept           map[string]bool // the keys of the ACLs that the mirror owns afterwards
	copied         int64
}

// planACLs takes the ACLs of both clusters. owned tells by their key which ones here the mirror has created.
func planACLs(there, here []access.Rule, owned func(key string) bool, scope func(topic string) topicScope, found issues) aclPlan {
	scopeOf := func(r access.Rule) topicScope {
		if r.Kind == access.Topic && r.Pattern == access.Literal && r.Name != "*" {
			return scope(r.Name)
		}
		return scopeMirrored
	}
	wanted := wantedACLs(slices.DeleteFunc(slices.Clone(there), func(r access.Rule) bool {
		return scopeOf(r) != scopeMirrored && r.Permission == access.Allow
	}), found)
	plan, missing := aclPlan{kept: map[string]bool{}}, make(map[access.Rule]bool, len(wanted))
	for _, r := range wanted {
		missing[r] = true
	}
	for _, r := range here {
		switch key := aclKey(r); {
		case !owned(key):
		case missing[r] || scopeOf(r) == scopePromoted:
			plan.kept[key] = true
		default:
			plan.remove = append(plan.remove, r)
		}
		if missing[r] {
			plan.copied++
			delete(missing, r)
		}
	}
	for _, r := range wanted {
		switch {
		case !missing[r]:
		case scopeOf(r) != scopePromoted:
			plan.create, plan.kept[aclKey(r)] = append(plan.create, r), true
			plan.copied++
		case slices.ContainsFunc(wanted, func(allow access.Rule) bool { return mayRestrict(r, allow) }):
			found.addShown(denialAfterPromotion, aclName(r))
		}
		delete(missing, r)
	}
	return plan
}

// wantedACLs returns the ACLs that can be copied, as this cluster stores them.
func wantedACLs(there []access.Rule, found issues) (wanted []access.Rule) {
	var lostDenials []access.Rule
	for _, r := range there {
		err := permit.CheckRule(r)
		if err == nil {
			wanted = append(wanted, permit.Canonical(r))
			continue
		}
		found.addShown(issue{
			kind: kindACL, what: "it cannot be expressed here, and is not copied: " + whyNoACL(r),
			remedy: "replace it in the other cluster by ACLs for single users and addresses, or remove it there",
		}, aclName(r))
		if r.Permission == access.Deny {
			lostDenials = append(lostDenials, r)
		}
	}
	return slices.DeleteFunc(wanted, func(r access.Rule) bool {
		i := slices.IndexFunc(lostDenials, func(deny access.Rule) bool { return mayRestrict(deny, r) })
		if i >= 0 {
			found.addShown(issue{
				kind: kindACL, what: "it is not copied, because it would allow more than in the other cluster without " + aclName(lostDenials[i]),
				remedy: "replace that DENY there, or create narrower ACLs here with `millstream acl allow`",
			}, aclName(r))
		}
		return i >= 0
	})
}

// whyNoACL is the same for similar ACLs, unlike the error of permit.CheckRule.
func whyNoACL(r access.Rule) string {
	anyHost := r
	anyHost.Host = "*"
	switch {
	case !strings.HasPrefix(r.Principal, access.UserPrefix):
		return "its principal is not a user"
	case r.Kind.Operations() == 0 || r.Operation > access.IdempotentWrite:
		return "this cluster does not have its resource type or operation"
	case permit.CheckRule(anyHost) == nil:
		return "its host is not one IP address"
	}
	return "a name in it is too long, empty or not printable, or its pattern is unknown"
}

// mayRestrict reports whether a request may match both ACLs, the second of which is an ALLOW. Hosts are not compared, and a principal
// that is not a user may stand for any user.
func mayRestrict(deny, r access.Rule) bool {
	isOneUser := func(principal string) bool {
		return strings.HasPrefix(principal, access.UserPrefix) && principal != access.Everybody
	}
	otherUser := isOneUser(deny.Principal) && isOneUser(r.Principal) && deny.Principal != r.Principal
	if r.Permission != access.Allow || otherUser || deny.Kind != r.Kind {
		return false
	}
	return allowsOperation(r.Operation, deny.Operation) && (covers(deny, r.Name) || covers(r, deny.Name))
}

func allowsOperation(allowed, denied access.Operation) bool {
	switch {
	case denied > access.IdempotentWrite: // nobody can request it here
		return false
	case allowed == denied || allowed == access.All || denied == access.All:
		return true
	case denied == access.Describe:
		return slices.Contains([]access.Operation{access.Read, access.Write, access.Delete, access.Alter}, allowed)
	}
	return denied == access.DescribeConfigs && allowed == access.AlterConfigs
}

// covers reports whether an ACL's pattern matches a name. An unknown pattern may match any.
func covers(r access.Rule, name string) bool {
	switch r.Pattern {
	case access.Literal:
		return r.Name == "*" || r.Name == name
	case access.Prefixed:
		return strings.HasPrefix(name, r.Name)
	}
	return true
}

func aclName(r access.Rule) string {
	name := fmt.Sprintf("(%s %s %s %s %s", r.Permission, shown(r.Principal), r.Operation, r.Kind, shown(r.Name))
	if r.Pattern == access.Prefixed {
		name += " prefixed"
	}
	if r.Host != "*" {
		name += " from " + shown(r.Host)
	}
	return name + ")"
}

func aclKey(r access.Rule) string {
	return prefixACL + digest(fmt.Sprintf("%q %q %d %d %d %q %d", r.Principal, r.Host, r.Permission, r.Operation, r.Kind, r.Name, r.Pattern))
}
