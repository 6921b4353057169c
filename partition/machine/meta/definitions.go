package meta

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
)

// keptRequests is how many requests for definitions the machine remembers, to detect retries. It is part of the format: with
// another number, the same log gives another state.
const keptRequests = 1024

// definitionKey identifies a definition.
type definitionKey struct{ kind, name string }

// DefinitionBytes is the size of changes as counted against definition.MaxRequestBytes: an upper bound on their size in the log.
func DefinitionBytes(changes []definition.Change) (n int) {
	for _, c := range changes {
		n += written(c).Bytes()
	}
	return n
}

// written is what the log keeps of a change.
func written(c definition.Change) definition.Definition {
	if c.Drop {
		return definition.Definition{Kind: c.Kind, Name: c.Name}
	}
	return definition.Definition{Kind: c.Kind, Name: c.Name, Body: c.Body, Owner: c.Owner}
}

// CheckDefinitions rejects a request that no table would accept. Errors: fault.InvalidRequest, fault.PolicyViolation for a limit.
func CheckDefinitions(changes []definition.Change) error {
	seen := make(map[definitionKey]bool, len(changes))
	for _, c := range changes {
		d := written(c)
		for _, text := range [...]string{d.Kind, d.Name, d.Owner.Name, d.Owner.Host} {
			if len(text) > definition.MaxNameBytes || !utf8.ValidString(text) {
				return fault.New(fault.InvalidRequest, "%.80q cannot be a name in a definition", text).
					WithHint("a name is UTF-8 of at most %d bytes", definition.MaxNameBytes)
			}
		}
		switch key := (definitionKey{d.Kind, d.Name}); {
		case d.Kind == "" || d.Name == "":
			return fault.New(fault.InvalidRequest, "a definition has no kind or no name")
		case seen[key]:
			return fault.New(fault.InvalidRequest, "%q occurs in the request twice", d.Name).WithHint("name each definition once")
		case len(d.Body) > definition.MaxBytes:
			return fault.New(fault.PolicyViolation, "the definition of %q has %d bytes, and one may have %d KiB",
				d.Name, len(d.Body), definition.MaxBytes>>10).WithHint("make it shorter, or make several of it")
		default:
			seen[key] = true
		}
	}
	if n := DefinitionBytes(changes); n > definition.MaxRequestBytes {
		return fault.New(fault.PolicyViolation, "%d definitions have %d bytes, and one request may have %d MiB",
			len(changes), n, definition.MaxRequestBytes>>20).WithHint("ask for fewer at a time")
	}
	return nil
}

// ChangeDefinitions builds one command from all changes, or none if there is no change. request is a random number that stays the
// same across retries. Apply checks Expect, because only Apply knows whether the request was applied before. A change that does
// not enlarge the definitions is accepted even in a full table. Errors: those of CheckDefinitions and KnowDefinitions.
func (p Policy) ChangeDefinitions(t *placement.Table, request uint64, changes []definition.Change) (Command, error) {
	if err := cmp.Or(KnowDefinitions(t), CheckDefinitions(changes)); err != nil || len(changes) == 0 {
		return Command{}, err
	}
	if request == 0 {
		return Command{}, fault.New(fault.InvalidRequest, "a change of definitions has no number")
	}
	s, total, grows := &diskv1.ChangeDefinitions{Request: request}, 0, 0
	for _, c := range changes {
		s.Changes = append(s.Changes, &diskv1.DefinitionChange{Definition: storedDefinition(written(c)), Drop: c.Drop, Expect: c.Expect})
		if was, ok := t.Definition(c.Kind, c.Name); ok {
			grows -= was.Bytes()
		}
		if !c.Drop {
			grows += c.Bytes()
		}
	}
	for _, all := range t.Definitions {
		for _, d := range all {
			total += d.Bytes()
		}
	}
	if grows > 0 && total+grows > definition.MaxTotalBytes {
		return Command{}, fault.New(fault.PolicyViolation, "the definitions of the cluster would have %d bytes, and may have %d MiB",
			total+grows, definition.MaxTotalBytes>>20).WithHint("drop those that are not needed")
	}
	change := &diskv1.MetadataCommand_ChangeDefinitions{ChangeDefinitions: s}
	if slices.ContainsFunc(changes, beginsEncryption) {
		return Command{&diskv1.MetadataCommand{Version: versionOfProtection, Change: change}}, KnowEncryption(t)
	}
	if slices.ContainsFunc(changes, changesLosses) {
		return Command{&diskv1.MetadataCommand{Version: versionOfProtection, Change: change}}, KnowLosses(t)
	}
	return Command{&diskv1.MetadataCommand{Version: versionOfDefinitions, Change: change}}, nil
}

func (m *Machine) changeDefinitions(s *diskv1.ChangeDefinitions) error {
	if slices.Contains(m.requests, s.Request) {
		return nil // a retry after a lost response
	}
	touched, added := make(map[definitionKey]bool, len(s.Changes)), map[string][]definition.Definition{}
	for _, c := range s.Changes {
		d := c.Definition
		if was, _ := m.table.Definition(d.Kind, d.Name); was.Version != c.Expect {
			return otherVersion(d.Name, was.Version, c.Expect)
		}
		touched[definitionKey{d.Kind, d.Name}], added[d.Kind] = true, nil
	}
	for _, c := range s.Changes {
		if d := definitionOf(c.Definition); !c.Drop {
			m.lastDefinition++
			d.Version = m.lastDefinition
			added[d.Kind] = append(added[d.Kind], d)
		}
	}
	kinds := map[string][]definition.Definition{}
	maps.Copy(kinds, m.table.Definitions)
	for kind, all := range added {
		for _, d := range kinds[kind] {
			if !touched[definitionKey{kind, d.Name}] {
				all = append(all, d)
			}
		}
		slices.SortFunc(all, func(a, b definition.Definition) int { return strings.Compare(a.Name, b.Name) })
		kinds[kind] = all
		if len(all) == 0 {
			delete(kinds, kind)
		}
	}
	last, t := lastLoss(m.table), m.edit()
	t.Definitions = kinds
	t.HeldAt = heldAt(t)
	m.noteReusedOffsets(s, last)
	m.requests = append(m.requests[max(0, len(m.requests)+1-keptRequests):], s.Request)
	return nil
}

func otherVersion(name string, is, expected uint64) error {
	what := "changed"
	switch {
	case is == 0:
		what = "dropped"
	case expected == 0:
		what = "defined"
	}
	return fault.New(fault.ConditionFailed, "another request has %s %q in the meantime", what, name).WithHint("check, and retry")
}

func wellFormedDefinitions(s *diskv1.ChangeDefinitions) bool {
	seen := make(map[definitionKey]bool, len(s.GetChanges()))
	for _, c := range s.GetChanges() {
		key := definitionKey{c.GetDefinition().GetKind(), c.GetDefinition().GetName()}
		if key.kind == "" || key.name == "" || seen[key] {
			return false
		}
		seen[key] = true
	}
	return s.GetRequest() != 0 && len(seen) > 0
}

// storedDefinitions returns a value even after all definitions were dropped, so that versions never go back.
func (m *Machine) storedDefinitions() *diskv1.StoredDefinitions {
	s := &diskv1.StoredDefinitions{Version: m.lastDefinition, Requests: m.requests}
	for _, kind := range slices.Sorted(maps.Keys(m.table.Definitions)) {
		for _, d := range m.table.Definitions[kind] {
			s.Definitions = append(s.Definitions, storedDefinition(d))
		}
	}
	return s
}

func (m *Machine) restoreDefinitions(snapshot *diskv1.MetadataSnapshot) error {
	s := snapshot.Definitions
	if s == nil {
		return nil
	}
	if snapshot.Version < snapshotOfDefinitions || len(s.Requests) == 0 {
		return damaged("it has definitions without a request")
	}
	kinds, last := map[string][]definition.Definition{}, definition.Definition{}
	for _, stored := range s.Definitions {
		d := definitionOf(stored)
		ascends := cmp.Or(strings.Compare(last.Kind, d.Kind), strings.Compare(last.Name, d.Name)) < 0
		if !ascends || d.Kind == "" || d.Name == "" || d.Version == 0 || d.Version > s.Version {
			return damaged("definition %.80q of version %d is out of order or not whole", d.Name, d.Version)
		}
		kinds[d.Kind], last = append(kinds[d.Kind], d), d
	}
	m.table.Definitions, m.lastDefinition, m.requests = kinds, s.Version, s.Requests
	m.table.HeldAt = heldAt(m.table)
	return nil
}

func storedDefinition(d definition.Definition) *diskv1.StoredDefinition {
	return &diskv1.StoredDefinition{
		Kind: d.Kind, Name: d.Name, Version: d.Version, Body: d.Body,
		Owner: d.Owner.Name, OwnerHost: d.Owner.Host, OwnerLife: d.Owner.Life, OwnerSuper: d.Owner.Super,
	}
}

func definitionOf(s *diskv1.StoredDefinition) definition.Definition {
	return definition.Definition{
		Kind: s.GetKind(), Name: s.GetName(), Version: s.GetVersion(), Body: s.GetBody(),
		Owner: definition.Owner{Name: s.GetOwner(), Host: s.GetOwnerHost(), Life: s.GetOwnerLife(), Super: s.GetOwnerSuper()},
	}
}
