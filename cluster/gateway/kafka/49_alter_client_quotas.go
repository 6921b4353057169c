package kafka

// AlterClientQuotas, versions 0 and 1 (KIP-546).
//
// There is one result for each entry, whose operations are applied atomically. A null name means the default. An empty name is
// rejected, as are entity types other than "user" and "client-id". An entity that appears twice is rejected both times, because
// clients keep one result per entity. v1 flexible.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

func (c *conn) alterClientQuotas(k *call, body []byte) error {
	req := kmsg.NewPtrAlterClientQuotasRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	changes, errs := make([]access.QuotaChange, len(req.Entries)), make([]error, len(req.Entries))
	times := map[access.Entity]int{}
	for i := range req.Entries {
		changes[i], errs[i] = quotaChange(&req.Entries[i])
		times[changes[i].Entity]++
	}
	for i, change := range changes {
		if n := times[change.Entity]; n > 1 && errs[i] == nil {
			errs[i] = fault.New(fault.InvalidRequest, "the entity appears %d times in the request", n)
		}
	}
	k.answer = func(o *output) {
		r := kmsg.NewPtrAlterClientQuotasResponse()
		for i, e := range req.Entries {
			re := kmsg.AlterClientQuotasResponseEntry{ErrorCode: k.code(errs[i]), ErrorMessage: kafkaMessage(errs[i])}
			for _, part := range e.Entity {
				re.Entity = append(re.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: part.Type, Name: part.Name})
			}
			r.Entries = append(r.Entries, re)
		}
		o.message(r)
	}
	forwardRest(k, changes, errs, func(rest []access.QuotaChange, done func([]error)) {
		c.s.port.AlterQuotas(k.who, rest, req.ValidateOnly, c.after(accessTimeoutMs), done)
	})
	return nil
}

// quotaChange translates one entry.
func quotaChange(e *kmsg.AlterClientQuotasRequestEntry) (access.QuotaChange, error) {
	parts := map[string]access.Party{}
	for _, part := range e.Entity {
		_, twice := parts[part.Type]
		if err := checkEntityType(part.Type, twice); err != nil {
			return access.QuotaChange{}, err
		}
		if part.Name != nil && *part.Name == "" { // the broker would read this as an absent part
			return access.QuotaChange{}, fault.New(fault.InvalidRequest, "the name of the %s is empty", part.Type).
				WithHint("give one, or null for the default")
		}
		parts[part.Type] = access.Party{Name: orEmpty(part.Name), Default: part.Name == nil}
	}
	change := access.QuotaChange{Entity: access.Entity{User: parts[entityUser], ClientID: parts[entityClientID]}, Set: map[string]float64{}}
	for _, op := range e.Ops {
		if _, twice := change.Set[op.Key]; twice {
			return change, fault.New(fault.InvalidRequest, "%.100q is changed twice", op.Key).WithHint("set it or remove it, once")
		}
		if op.Remove {
			change.Remove = append(change.Remove, op.Key)
		} else {
			change.Set[op.Key] = op.Value
		}
	}
	return change, nil
}
