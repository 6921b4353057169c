package restproxy

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/proto/access"
)

// acl is an ACL, or an ACL filter, in the format of v3.
type acl struct {
	Kind       string `json:"resource_type"`
	Name       string `json:"resource_name"`
	Pattern    string `json:"pattern_type"`
	Principal  string `json:"principal"`
	Host       string `json:"host"`
	Operation  string `json:"operation"`
	Permission string `json:"permission"`
}

const aclLike = `{"resource_type":"TOPIC","resource_name":"orders","pattern_type":"LITERAL","principal":"User:ada","host":"*",` +
	`"operation":"READ","permission":"ALLOW"}`

// word parses one value of an enum. An empty text and ANY are zero, which in a filter matches all.
func word[T interface {
	~uint8
	String() string
}](field, text string, among ...T) (T, error) {
	if text == "" || strings.EqualFold(text, "ANY") {
		return 0, nil
	}
	for _, w := range among {
		if strings.EqualFold(text, capitals(w)) {
			return w, nil
		}
	}
	return 0, refuse(badRequest, "%s is %.40q; it may be one of %s", field, text,
		strings.Join(each(among, func(w T) string { return capitals(w) }), ", "))
}

// filter leaves out the ACLs for NATS subjects, which Kafka's tools do not know.
func (a acl) filter() (access.Filter, error) {
	f := access.Filter{Principal: a.Principal, Host: a.Host, Name: a.Name, NoSubjects: true}
	var errs [4]error
	f.Kind, errs[0] = word("resource_type", a.Kind, access.Topic, access.Group, access.Cluster, access.TransactionalID)
	f.Pattern, errs[1] = word("pattern_type", a.Pattern, access.Literal, access.Prefixed, access.Matching)
	f.Operation, errs[2] = word("operation", a.Operation, access.All, access.Read, access.Write, access.Create, access.Delete, access.Alter,
		access.Describe, access.ClusterAction, access.DescribeConfigs, access.AlterConfigs, access.IdempotentWrite)
	f.Permission, errs[3] = word("permission", a.Permission, access.Allow, access.Deny)
	return f, cmp.Or(errs[:]...)
}

func (a acl) rule() (access.Rule, error) {
	f, err := a.filter()
	vague := f.Kind == 0 || f.Pattern == 0 || f.Operation == 0 || f.Permission == 0
	if err == nil && (vague || f.Name == "" || f.Principal == "" || f.Host == "") {
		err = refuse(badRequest, "an ACL needs all of its fields, and none may be ANY; send one like %s", aclLike)
	}
	return access.Rule{
		Principal: f.Principal, Host: f.Host, Permission: f.Permission, Operation: f.Operation, Kind: f.Kind, Name: f.Name, Pattern: f.Pattern,
	}, err
}

func (c *call) aclOfQuery() acl {
	q := c.URL.Query().Get
	return acl{q("resource_type"), q("resource_name"), q("pattern_type"), q("principal"), q("host"), q("operation"), q("permission")}
}

func (c *call) ruleData(r access.Rule) object {
	at, query := c.root(), url.Values{}
	data := object{
		"resource_type": capitals(r.Kind), "resource_name": r.Name, "pattern_type": capitals(r.Pattern), "principal": r.Principal,
		"host": r.Host, "operation": capitals(r.Operation), "permission": capitals(r.Permission),
	}
	for field, v := range data {
		query.Set(field, v.(string))
	}
	data["kind"], data["cluster_id"], data["metadata"] = "KafkaAcl", at.cluster, object{"self": at.url + "/acls?" + query.Encode()}
	return data
}

func (c *call) rulesOfQuery() ([]object, error) {
	f, err := c.aclOfQuery().filter()
	if err != nil {
		return nil, err
	}
	rules, err := c.Port.DescribeRules(c.Who, f)
	return each(rules, c.ruleData), err
}

func (c *call) createRule() error {
	var a acl
	if err := c.DecodeLoosely(&a, aclLike); err != nil {
		return err
	}
	return c.addRules(http.StatusCreated, a)
}

func (c *call) createRules() error {
	var body struct {
		Rules router.List[acl] `json:"data"`
	}
	if err := c.DecodeLoosely(&body, `{"data":[`+aclLike+`]}`); err != nil {
		return err
	}
	if len(body.Rules) == 0 {
		return refuse(badRequest, `the body has no ACLs; send one like {"data":[%s]}`, aclLike)
	}
	return c.addRules(http.StatusNoContent, body.Rules...)
}

// addRules creates no ACL if any is invalid. Otherwise each is created separately, and the first error is the response.
func (c *call) addRules(status int, all ...acl) (err error) {
	rules := make([]access.Rule, len(all))
	for i, a := range all {
		if rules[i], err = a.rule(); err != nil {
			return err
		}
	}
	errs, err := broker.Await(c.Context(), func(done func([]error)) { c.Port.CreateRules(c.Who, rules, c.deadline(), done) })
	if err = cmp.Or(err, cmp.Or(errs...)); err != nil {
		return err
	}
	c.Writer.WriteHeader(status)
	return nil
}

// deleteRules requires an explicit ANY, so that a request that has lost its query deletes nothing.
func (c *call) deleteRules() error {
	a := c.aclOfQuery()
	if a.Kind == "" || a.Pattern == "" || a.Operation == "" || a.Permission == "" {
		return refuse(badRequest, "the query must have resource_type, pattern_type, operation and permission; ANY selects all")
	}
	f, err := a.filter()
	if err != nil {
		return err
	}
	gone, err := only(c, func(done func([]broker.DeletedRules)) {
		c.Port.DeleteRules(c.Who, []access.Filter{f}, c.deadline(), done)
	})
	if err = cmp.Or(err, gone.Err); err != nil {
		return err
	}
	return c.ok(object{"data": each(gone.Rules, c.ruleData)})
}
