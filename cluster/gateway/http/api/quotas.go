package api

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/access"
)

// shownQuota is a quota in requests and responses. In a request, a nil limit is removed and a missing one stays.
type shownQuota struct {
	User            string              `json:"user"`
	DefaultUser     bool                `json:"default_user"`
	ClientID        string              `json:"client_id"`
	DefaultClientID bool                `json:"default_client_id"`
	Limits          map[string]*float64 `json:"limits"`
}

func showQuota(q access.Quota) shownQuota {
	user, id := q.Entity.User, q.Entity.ClientID
	s := shownQuota{user.Name, user.Default, id.Name, id.Default, map[string]*float64{}}
	for key, limit := range q.Limits {
		s.Limits[key] = &limit
	}
	return s
}

func (c call) listQuotas() error {
	quotas, err := c.Port.DescribeQuotas(c.Who)
	if err != nil {
		return err
	}
	names := func(q access.Quota) string { return q.Entity.User.Name + " " + q.Entity.ClientID.Name }
	return respondWithPage(c, "quotas", quotas, names, showQuota)
}

func (c call) alterQuota() error {
	const example = `{"user":"shop","limits":{"producer_byte_rate":1000000,"consumer_byte_rate":null}}`
	var body shownQuota
	if err := c.Decode(&body, example); err != nil {
		return err
	}
	if len(body.Limits) == 0 {
		return invalid("the body names no limit").WithHint("send one like %s", example)
	}
	change := access.QuotaChange{Set: map[string]float64{}, Entity: access.Entity{
		User:     access.Party{Name: body.User, Default: body.DefaultUser},
		ClientID: access.Party{Name: body.ClientID, Default: body.DefaultClientID},
	}}
	for _, key := range slices.Sorted(maps.Keys(body.Limits)) {
		if limit := body.Limits[key]; limit != nil {
			change.Set[key] = *limit
		} else {
			change.Remove = append(change.Remove, key)
		}
	}
	return c.doneUnless(awaitChanges(c.Context(), func(done func([]error)) {
		c.Port.AlterQuotas(c.Who, []access.QuotaChange{change}, false, c.by(), done)
	}))
}
