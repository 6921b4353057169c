package api

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/partition/permit"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// shownACL is an ACL in requests and responses. The user "*" is every user.
type shownACL struct {
	User         string `json:"user"`
	Host         string `json:"host"`
	Permission   string `json:"permission"`
	Operation    string `json:"operation"`
	ResourceType string `json:"resource_type"`
	Name         string `json:"name"`
	Prefix       bool   `json:"prefix"`
	Warning      string `json:"warning,omitempty"` // why it probably does not do what was meant; ignored in requests
}

// UnmarshalJSON rejects unknown keys, which router.List would ignore: a misspelled host would widen the ACL.
func (a *shownACL) UnmarshalJSON(text []byte) error {
	type fields shownACL
	return router.Unmarshal(text, (*fields)(a), true)
}

func showACL(r access.Rule) shownACL {
	return shownACL{
		User: strings.TrimPrefix(r.Principal, access.UserPrefix), Host: r.Host, Permission: r.Permission.String(),
		Operation: r.Operation.String(), ResourceType: r.Kind.String(), Name: r.Name, Prefix: r.Pattern == access.Prefixed,
		Warning: permit.Warning(r),
	}
}

func (a shownACL) rule() (access.Rule, error) {
	op, badOperation := access.ParseOperation(a.Operation)
	on, badResource := parseResource(a.ResourceType, a.Name)
	r := access.Rule{
		Principal: access.UserPrefix + a.User, Host: cmp.Or(a.Host, "*"), Operation: op, Kind: on.Kind, Name: on.Name, Pattern: access.Literal,
	}
	if a.Prefix {
		r.Pattern = access.Prefixed
	}
	switch a.Permission {
	case "allow":
		r.Permission = access.Allow
	case "deny":
		r.Permission = access.Deny
	default:
		return r, invalid("permission=%.40q is neither allow nor deny", a.Permission)
	}
	return r, cmp.Or(badOperation, badResource, permit.CheckRule(r))
}

func parseResource(kindName, name string) (access.Resource, error) {
	kind, err := access.ParseKind(kindName)
	if kind == access.Cluster {
		name = cmp.Or(name, access.ClusterName)
	}
	return access.Resource{Kind: kind, Name: name}, err
}

func (c call) listACLs() (err error) {
	var filter access.Filter
	if user := c.query.Get("user"); user != "" {
		filter.Principal = access.UserPrefix + user
	}
	if kind := c.query.Get("resource_type"); kind != "" {
		if filter.Kind, err = access.ParseKind(kind); err != nil {
			return err
		}
	}
	rules, err := c.Port.DescribeRules(c.Who, filter)
	if err != nil {
		return err
	}
	return respondWithPage(c, "acls", rules, func(r access.Rule) string {
		user := strings.TrimPrefix(r.Principal, access.UserPrefix)
		return strings.Join([]string{user, r.Permission.String(), r.Operation.String(), r.Kind.String(), r.Name, r.Host}, " ")
	}, showACL)
}

// requestedACLs authorizes a change of ACLs, and validates all of them before any is changed.
func (c call) requestedACLs() (rules []access.Rule, _ error) {
	const example = `{"acls":[{"user":"shop","permission":"allow","operation":"read","resource_type":"topic","name":"orders"}]}`
	var body struct {
		ACLs router.List[shownACL] `json:"acls"`
	}
	if err := c.Need(access.Alter); err != nil {
		return nil, err
	}
	if err := c.Decode(&body, example); err != nil {
		return nil, err
	}
	if len(body.ACLs) == 0 || len(body.ACLs) > maxPageItems {
		return nil, invalid("the body has %d ACLs", len(body.ACLs)).WithHint("send 1 to %d, like %s", maxPageItems, example)
	}
	for _, a := range body.ACLs {
		r, err := a.rule()
		if err != nil {
			return nil, err
		}
		rules = append(rules, r)
	}
	return rules, nil
}

func (c call) createACLs() error {
	rules, err := c.requestedACLs()
	if err != nil {
		return err
	}
	for _, r := range rules { // Kafka's tools can create ACLs that never apply, so only deleteACLs accepts them
		if r.Operation != access.All && !r.Kind.Operations().Has(r.Operation) {
			return invalid("the operation %s does not apply to a %s", r.Operation, r.Kind)
		}
	}
	if err := c.checkLockOut(permit.Change{Add: rules}); err != nil {
		return err
	}
	if err := awaitChanges(c.Context(), func(done func([]error)) { c.Port.CreateRules(c.Who, rules, c.by(), done) }); err != nil {
		return err
	}
	return c.JSON(http.StatusOK, map[string]any{"acls": mapped(rules, showACL)})
}

// deleteACLs deletes exactly the ACLs that are named. A valid ACL has no empty field, which in a filter would match all.
func (c call) deleteACLs() error {
	rules, err := c.requestedACLs()
	if err != nil {
		return err
	}
	if err := c.checkLockOut(permit.Change{Remove: rules}); err != nil {
		return err
	}
	filters := mapped(rules, func(r access.Rule) access.Filter {
		return access.Filter{
			Principal: r.Principal, Host: r.Host, Permission: r.Permission, Operation: r.Operation, Kind: r.Kind, Name: r.Name, Pattern: r.Pattern,
		}
	})
	results, err := broker.Await(c.Context(), func(done func([]broker.DeletedRules)) { c.Port.DeleteRules(c.Who, filters, c.by(), done) })
	var deleted []access.Rule
	for _, r := range results {
		deleted, err = append(deleted, r.Rules...), cmp.Or(err, r.Err)
	}
	switch {
	case err != nil:
		return err
	case len(deleted) == 0:
		return fault.New(fault.ResourceNotFound, "there is no such ACL").WithHint("send ACLs as they are listed")
	}
	return c.JSON(http.StatusOK, map[string]any{"acls": mapped(deleted, showACL)})
}

// checkLockOut rejects a change after which the caller could no longer list or change ACLs, unless it is forced.
func (c call) checkLockOut(change permit.Change) error {
	p := c.Who.Principal
	if p == nil || p.Super || c.Flag("force") {
		return nil
	}
	rules, err := c.Port.DescribeRules(c.Who, access.Filter{Kind: access.Cluster})
	if err != nil {
		return err
	}
	after := permit.Of(nil, rules, nil).With(change)
	for _, op := range []access.Operation{access.Alter, access.Describe} {
		if !after.Allows(p.Name, p.Host, op, theCluster) {
			return lockedOut("user %q would lose %s on the cluster, which managing ACLs needs", p.Name, op)
		}
	}
	return nil
}

func (c call) explainAccess() error {
	op, badOperation := access.ParseOperation(c.query.Get("operation"))
	on, badResource := parseResource(c.query.Get("resource_type"), c.query.Get("name"))
	if err := cmp.Or(badOperation, badResource); err != nil {
		return err
	}
	e, err := c.Port.Explain(c.Who, access.Question{User: c.query.Get("user"), Host: c.query.Get("host"), Operation: op, Resource: on})
	if err != nil {
		return err
	}
	return c.JSON(http.StatusOK, map[string]any{"allowed": e.Allowed, "reason": e.Reason, "command": e.Command})
}
