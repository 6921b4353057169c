package kafka

// DescribeClientQuotas, versions 0 and 1 (KIP-546).
//
// A filter has a component for users, for client IDs, for both or for neither. Each component matches one name, the default, or
// any entity with that part. A strict filter omits quotas with a part for which it has no component. Other entity types, such as
// "ip", are rejected. v1 flexible. The entries are null only together with an error, because that is what null means to the Java
// client.

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// The types of the parts of an entity.
const (
	entityUser     = "user"
	entityClientID = "client-id"
)

// quotaFilter holds the components of a request, by entity type.
type quotaFilter struct {
	components map[string]kmsg.DescribeClientQuotasRequestComponent
	strict     bool
}

func (c *conn) describeClientQuotas(k *call, body []byte) error {
	req := kmsg.NewPtrDescribeClientQuotasRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	f, err := newQuotaFilter(req)
	k.answer = func(o *output) {
		var quotas []access.Quota
		if err == nil {
			quotas, err = c.s.port.DescribeQuotas(k.who)
		}
		r := kmsg.NewPtrDescribeClientQuotasResponse()
		r.ErrorCode, r.ErrorMessage = k.code(err), kafkaMessage(err)
		if err == nil {
			r.Entries = []kmsg.DescribeClientQuotasResponseEntry{}
		}
		for _, q := range quotas {
			if f.selects(entityUser, q.Entity.User) && f.selects(entityClientID, q.Entity.ClientID) {
				r.Entries = append(r.Entries, describedQuota(q))
			}
		}
		o.message(r)
	}
	return nil
}

func newQuotaFilter(req *kmsg.DescribeClientQuotasRequest) (quotaFilter, error) {
	f := quotaFilter{map[string]kmsg.DescribeClientQuotasRequestComponent{}, req.Strict}
	for _, q := range req.Components {
		_, twice := f.components[q.EntityType]
		if err := checkEntityType(q.EntityType, twice); err != nil {
			return f, err
		}
		known := q.MatchType >= kmsg.QuotasMatchTypeExact && q.MatchType <= kmsg.QuotasMatchTypeAny
		if !known || (q.MatchType == kmsg.QuotasMatchTypeExact) != (q.Match != nil) {
			return f, fault.New(fault.InvalidRequest, "the filter for %q has match type %d", q.EntityType, q.MatchType).
				WithHint("take 0 with a name, or without one 1 for the default and 2 for all")
		}
		f.components[q.EntityType] = q
	}
	return f, nil
}

// checkEntityType rejects an unsupported or repeated entity type.
func checkEntityType(kind string, twice bool) error {
	switch {
	case kind != entityUser && kind != entityClientID:
		return fault.New(fault.InvalidRequest, "there are no quotas for entities of type %.100q", kind).
			WithHint("take %q or %q", entityUser, entityClientID)
	case twice:
		return fault.New(fault.InvalidRequest, "entity type %q appears twice", kind)
	}
	return nil
}

// selects reports whether the filter matches one part of an entity.
func (f quotaFilter) selects(kind string, p access.Party) bool {
	q, named := f.components[kind]
	switch {
	case p == access.Party{}:
		return !named
	case !named:
		return !f.strict
	case q.MatchType == kmsg.QuotasMatchTypeExact:
		return !p.Default && p.Name == *q.Match
	}
	return p.Default || q.MatchType == kmsg.QuotasMatchTypeAny
}

func describedQuota(q access.Quota) (e kmsg.DescribeClientQuotasResponseEntry) {
	add := func(kind string, p access.Party) {
		if p != (access.Party{}) {
			e.Entity = append(e.Entity, kmsg.DescribeClientQuotasResponseEntryEntity{Type: kind, Name: orNull(p.Name)})
		}
	}
	add(entityUser, q.Entity.User)
	add(entityClientID, q.Entity.ClientID)
	for _, key := range slices.Sorted(maps.Keys(q.Limits)) {
		e.Values = append(e.Values, kmsg.DescribeClientQuotasResponseEntryValue{Key: key, Value: q.Limits[key]})
	}
	return e
}
