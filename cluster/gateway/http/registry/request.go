package registry

import (
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/state/schema"
)

func (c *call) subject() string { return c.PathValue("subject") }

func (c *call) number() (schema.Number, error) { return schema.ParseNumber(c.PathValue("version")) }

func (c *call) which() schema.Which {
	switch {
	case c.IsTrue("deletedOnly"):
		return schema.OnlyDeleted
	case c.IsTrue("deleted"):
		return schema.AlsoDeleted
	}
	return schema.NotDeleted
}

// prefix is the requested subject prefix. Clients write :*: for all contexts.
func (c *call) prefix() string { return strings.TrimPrefix(c.URL.Query().Get("subjectPrefix"), ":*:") }

// page returns the part of a list that the parameters offset and limit select. It is never nil.
func page[T any](c *call, all []T) []T {
	if n, err := strconv.Atoi(c.URL.Query().Get("offset")); err == nil && n > 0 {
		all = all[min(n, len(all)):]
	}
	if n, err := strconv.Atoi(c.URL.Query().Get("limit")); err == nil && n > 0 {
		all = all[:min(n, len(all))]
	}
	if all == nil {
		return []T{}
	}
	return all
}

// unsupported are the parts of a request that a client relies on and this registry does not store: metadata, rule sets, aliases.
type unsupported struct {
	Metadata, RuleSet                 map[string]any
	DefaultMetadata, OverrideMetadata map[string]any
	DefaultRuleSet, OverrideRuleSet   map[string]any
	Alias, CompatibilityGroup         string
}

// refuse returns an error if any is set. Dropping them silently would be unsafe: a rule may be what encrypts a field.
func (r unsupported) refuse() error {
	some := r.Alias != "" || r.CompatibilityGroup != ""
	for _, part := range []map[string]any{r.Metadata, r.RuleSet, r.DefaultMetadata, r.OverrideMetadata, r.DefaultRuleSet, r.OverrideRuleSet} {
		for _, v := range part {
			list, isList := v.([]any)
			object, isObject := v.(map[string]any)
			some = some || v != nil && (!isList || len(list) > 0) && (!isObject || len(object) > 0)
		}
	}
	if some {
		return schema.Refuse(schema.NotPermitted, "this registry keeps no metadata, rules, aliases or groups; leave them out")
	}
	return nil
}

// requestedSchema reads the schema in the body. The caller needs Describe on each subject that it references.
func (c *call) requestedSchema() (schema.Version, error) {
	var body struct {
		schema.Version
		unsupported
	}
	if err := c.ReadJSON(&body, `{"schemaType":"AVRO","schema":"{\"type\":\"string\"}"}`); err != nil {
		return schema.Version{}, err
	}
	for _, ref := range body.References {
		if err := c.needDescribe(ref.Subject); err != nil {
			return schema.Version{}, err
		}
	}
	body.Subject = c.subject()
	return body.Version, body.refuse()
}
