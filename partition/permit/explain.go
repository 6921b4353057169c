package permit

import (
	"fmt"
	"strings"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/nats"
)

// Explain returns the decision of Allows, and its reason. The suggested command is safe to paste into a shell, whatever the names
// are. There is no command if no ACL can have these names.
func (t *Table) Explain(q access.Question) access.Explanation {
	if q.Resource.Kind == access.Cluster {
		q.Resource.Name = access.ClusterName
	}
	v := t.evaluate(q.User, q.Host, q.Operation, q.Resource)
	asked := fmt.Sprintf("%s for user %.200q on %s", q.Operation, q.User, resourceInWords(q.Resource))
	switch {
	case v.deny != nil:
		r := v.deny.Rule
		reason := fmt.Sprintf("%s is denied by the ACL %s", asked, ruleInWords(r))
		if v.allow == nil {
			reason += ", and no ACL allows it"
		}
		return access.Explanation{Rule: &r, Reason: reason, Command: Removal(r)}
	case v.allow != nil:
		r := v.allow.Rule
		return access.Explanation{Allowed: true, Rule: &r, Reason: fmt.Sprintf("%s is allowed by the ACL %s", asked, ruleInWords(r))}
	}
	wanted := access.Rule{
		Principal: access.UserPrefix + q.User, Host: wildcard, Permission: access.Allow, Operation: q.Operation,
		Kind: q.Resource.Kind, Name: q.Resource.Name, Pattern: access.Literal,
	}
	e := access.Explanation{Reason: "no ACL allows " + asked + t.nearMiss(q)}
	if CheckRule(wanted) != nil {
		e.Reason += "; no ACL can name exactly this"
		return e
	}
	if q.User == wildcard || q.Resource.Name == wildcard && q.Resource.Kind != access.Subject {
		e.Reason += `; mind that "*" in an ACL stands for all`
	}
	e.Command = "millstream acl allow " + Words(wanted)
	return e
}

// nearMiss names an ACL that was probably meant to allow the request.
func (t *Table) nearMiss(q access.Question) string {
	k := kindAt(q.Resource.Kind)
	if t == nil || k < 0 {
		return ""
	}
	v := verdict{op: q.Operation, host: q.Host}
	for _, g := range [...]*grants{t.grantsOf(q.User), t.everybody} {
		if g == nil {
			continue
		}
		v.matchNamed(g[k][byPrefix], wildcard)
		if q.Resource.Kind == access.Subject && !nats.Match(wildcard, q.Resource.Name) {
			v.matchNamed(g[k][byTrial], wildcard)
		}
	}
	if v.allow == nil {
		return ""
	}
	return "; " + Warning(v.allow.Rule)
}

// Warning explains why an ACL probably does not do what was meant: its asterisk looks like a wildcard, but is a literal or a
// different wildcard. It is empty for most ACLs.
func Warning(r access.Rule) string {
	switch {
	case r.Name == wildcard && r.Pattern == access.Prefixed:
		return fmt.Sprintf(`the prefixed ACL "*" is for names that begin with an asterisk: the literal "*" is every %s`, r.Kind)
	case r.Name == wildcard && r.Kind == access.Subject:
		return `the ACL "*" is for subjects of one token: ">" is every subject`
	case r.Name != wildcard && r.Kind != access.Subject && strings.HasSuffix(r.Name, wildcard):
		return fmt.Sprintf("the * in %q is a letter like any other; names that begin so are %q with --prefix",
			r.Name, strings.TrimRight(r.Name, wildcard))
	}
	return ""
}

// resourceInWords shortens the name, whose length the client controls.
func resourceInWords(r access.Resource) string {
	if r.Kind == access.Cluster {
		return r.String()
	}
	return fmt.Sprintf("%s %.250q", r.Kind, r.Name)
}

func ruleInWords(r access.Rule) string {
	who, what, from := fmt.Sprintf("user %.200q", userOf(r.Principal)), resourceInWords(access.Resource{Kind: r.Kind, Name: r.Name}), ""
	if r.Principal == access.Everybody {
		who = "everybody"
	}
	switch {
	case r.Kind == access.Cluster:
	case r.Pattern == access.Prefixed:
		what = fmt.Sprintf("every %s that begins with %.250q", r.Kind, r.Name)
	case r.Name == wildcard && r.Kind != access.Subject:
		what = "every " + r.Kind.String()
	}
	if r.Host != wildcard {
		from = " from " + r.Host
	}
	return fmt.Sprintf("[%s %s for %s%s on %s]", r.Permission, r.Operation, who, from, what)
}
