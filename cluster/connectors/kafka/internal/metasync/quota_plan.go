package metasync

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/partition/permit"
	"github.com/millstream-io/millstream/proto/access"
)

// Each limit of each entity is the mirror's or a local one. Before it sets a limit, the mirror stores the old value and the new one.
// The limit is its own for as long as it has one of those, so also after a crash between the two steps, and no longer once a user has
// changed it here.

type limit struct {
	entity access.Entity
	name   string
}

func (l limit) key() string {
	user, client := l.entity.User, l.entity.ClientID
	return prefixQuota + digest(fmt.Sprintf("%q %t %q %t %q", user.Name, user.Default, client.Name, client.Default, l.name))
}

// quotaPlan is the difference between the quotas of the two clusters.
type quotaPlan struct {
	changes []access.QuotaChange
	claims  map[string]string // the notes to store first, by key
	kept    map[string]bool   // the keys of the limits that the mirror owns afterwards
	copied  int64             // entities
}

var localQuota = issue{
	kind: kindQuota, what: "it was set to another value here, which stays",
	remedy: "to follow the other cluster, remove it with `millstream quota rm`",
}

// planQuotas takes the quotas of both clusters. note returns what was stored under a key.
func planQuotas(there, here []access.Quota, note func(key string) string, found issues) quotaPlan {
	plan := quotaPlan{claims: map[string]string{}, kept: map[string]bool{}}
	wanted, current := wantedLimits(there, found), limitsOf(here)
	owns := func(l limit) bool { return slices.Contains(strings.Fields(note(l.key())), rate(current[l])) }
	changes, inStep := map[access.Entity]access.QuotaChange{}, map[access.Entity]bool{}
	changeOf := func(e access.Entity) access.QuotaChange {
		if c, ok := changes[e]; ok {
			return c
		}
		return access.QuotaChange{Entity: e, Set: map[string]float64{}}
	}
	for l, value := range wanted {
		was, isSet := current[l]
		switch local := isSet && !owns(l); {
		case local && was != value:
			found.addShown(localQuota, limitName(l))
			continue
		case local:
		case isSet && was == value:
			plan.claims[l.key()], plan.kept[l.key()] = rate(value), true
		default:
			plan.claims[l.key()], plan.kept[l.key()] = rate(value), true
			if isSet {
				plan.claims[l.key()] += " " + rate(was)
			}
			c := changeOf(l.entity)
			c.Set[l.name], changes[l.entity] = value, c
		}
		inStep[l.entity] = true
	}
	for l := range current {
		if _, stays := wanted[l]; !stays && owns(l) {
			c := changeOf(l.entity)
			c.Remove = append(c.Remove, l.name)
			slices.Sort(c.Remove)
			changes[l.entity] = c
		}
	}
	plan.copied = int64(len(inStep))
	plan.changes = slices.SortedFunc(maps.Values(changes), func(a, b access.QuotaChange) int {
		return cmp.Compare(entityName(a.Entity), entityName(b.Entity))
	})
	return plan
}

func limitsOf(quotas []access.Quota) map[limit]float64 {
	limits := map[limit]float64{}
	for _, q := range quotas {
		for name, value := range q.Limits {
			limits[limit{q.Entity, name}] = value
		}
	}
	return limits
}

func wantedLimits(there []access.Quota, found issues) map[limit]float64 {
	limits := limitsOf(there)
	maps.DeleteFunc(limits, func(l limit, value float64) bool {
		err := permit.CheckQuota(access.QuotaChange{Entity: l.entity, Set: map[string]float64{l.name: value}})
		if err != nil {
			found.addShown(inexpressibleQuota(err.Error()), limitName(l))
		}
		return err != nil
	})
	return limits
}

func inexpressibleQuota(why string) issue {
	return issue{
		kind: kindQuota, what: "it cannot be expressed here, and is not copied (" + why + ")",
		remedy: "if you can do without it, remove it in the other cluster",
	}
}

func rate(value float64) string { return strconv.FormatFloat(value, 'f', -1, 64) }

func limitName(l limit) string { return "(" + shown(l.name) + " of " + entityName(l.entity) + ")" }

func entityName(e access.Entity) string {
	var words []string
	for _, part := range []struct {
		kind string
		access.Party
	}{{"user", e.User}, {"client ID", e.ClientID}} {
		if part.Default {
			words = append(words, "the default "+part.kind)
		} else if part.Name != "" {
			words = append(words, part.kind+" "+shown(part.Name))
		}
	}
	return strings.Join(words, " with ")
}
