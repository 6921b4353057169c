package broker

import (
	"slices"

	"github.com/millstream-io/millstream/cluster/internal/saslprep"
	"github.com/millstream-io/millstream/partition/permit"
	"github.com/millstream-io/millstream/proto/access"
)

// withCompanions makes companions (see package saslprep) follow their users. errs has the result of validating each change. A new
// companion fails with its user. The removal of one that a change makes obsolete is appended to both lists.
func withCompanions(t *permit.Table, changes []access.UserChange, errs []error) ([]access.UserChange, []error) {
	index := make(map[string]int, len(changes))
	for i, c := range changes {
		index[c.Name] = i
	}
	all := slices.Clip(changes)
	for i, c := range changes {
		name := saslprep.CompanionName(c.Name)
		at, requested := index[name]
		changesKeys := slices.Contains(c.Remove, access.ScramSHA256) ||
			slices.ContainsFunc(c.Set, func(set access.Credential) bool { return set.Mechanism == access.ScramSHA256 })
		switch {
		case requested && errs[i] != nil:
			errs[at] = errs[i]
		case !requested && errs[i] == nil && changesKeys && t.User(name) != nil:
			all = append(all, access.UserChange{Name: name, Remove: []access.Mechanism{access.ScramSHA256}})
			errs = append(errs, nil)
		}
	}
	return all, errs
}
