package permit

import (
	"cmp"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/access"
)

// HasQuotas reports whether any quota is set.
func (t *Table) HasQuotas() bool { return t != nil && t.quotas.count > 0 }

// Limit returns the limit of that key for a client of a user, and the entity that has it. As in Kafka, the first of these
// applies: the user, the default user, no user; and for each of them the client id, the default client id, no client id.
func (t *Table) Limit(user, clientID, key string) (rate float64, of access.Entity, ok bool) {
	if !t.HasQuotas() {
		return 0, access.Entity{}, false
	}
	for i, u := range [...]access.Party{{Name: user}, {Default: true}, {}} {
		for j, c := range [...]access.Party{{Name: clientID}, {Default: true}, {}} {
			if i == 0 && user == "" || j == 0 && clientID == "" {
				continue // an empty name would stand for none, ahead of the default
			}
			if q := t.quota(access.Entity{User: u, ClientID: c}); q != nil {
				if rate, ok := q.Limits[key]; ok {
					return rate, q.Entity, true
				}
			}
		}
	}
	return 0, access.Entity{}, false
}

// Quotas returns all quotas, ascending by user and client id: none, the default, then names. The caller owns them.
func (t *Table) Quotas() []access.Quota {
	if !t.HasQuotas() {
		return nil
	}
	all := make([]access.Quota, 0, t.quotas.count)
	for q := range valuesIn(t.quotas) {
		all = append(all, access.Quota{Entity: q.Entity, Limits: maps.Clone(q.Limits)})
	}
	slices.SortFunc(all, func(a, b access.Quota) int {
		return cmp.Or(compareParties(a.Entity.User, b.Entity.User), compareParties(a.Entity.ClientID, b.Entity.ClientID))
	})
	return all
}

func compareParties(a, b access.Party) int {
	switch {
	case a.Name != b.Name || a.Default == b.Default:
		return cmp.Compare(a.Name, b.Name)
	case a.Default:
		return 1
	}
	return -1
}

func (t *Table) quota(e access.Entity) *access.Quota {
	if t == nil {
		return nil
	}
	return getIn(t.quotas, shardOfEntity(e), e)
}

func shardOfEntity(e access.Entity) uint8 { return 31*shardOf(e.User.Name) + shardOf(e.ClientID.Name) }

func (d *draft) changeQuota(c access.QuotaChange) {
	is := &access.Quota{Entity: c.Entity, Limits: map[string]float64{}}
	var before map[string]float64
	if was := d.quota(c.Entity); was != nil {
		before = was.Limits
	}
	maps.Copy(is.Limits, before)
	for _, key := range c.Remove {
		delete(is.Limits, key)
	}
	maps.Copy(is.Limits, c.Set)
	if maps.Equal(before, is.Limits) {
		return
	}
	d.bytes += quotaBytes(c.Entity, is.Limits) - quotaBytes(c.Entity, before)
	if len(is.Limits) == 0 {
		is = nil
	}
	putIn(&d.quotas, d.shared.quotas, shardOfEntity(c.Entity), c.Entity, is)
}
