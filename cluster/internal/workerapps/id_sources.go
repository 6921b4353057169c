package workerapps

// If two versions take an input's ids from different places, one entity gets two actors. So the source of each input's ids is remembered
// for as long as the states exist: in the definition, and after a removal that keeps the state in a definition of keptKind. Only a worker
// that declares the ids to be the same, with WorkerInput.same_ids_as, changes it.

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// keptKind is the kind of what a removed application leaves with its state. The body is a spec that has only FormerIDs.
const keptKind = "workers-kept"

// The texts of idSource are stored.
const rawKey = "the key as it is"

// idSource says where the ids come from. Two inputs of one topic give the same ids if it is equal.
func (o inputOptions) idSource() string {
	switch {
	case o.KeyField != "":
		return fmt.Sprintf("the field %q of the key", o.KeyField)
	case o.ValueField != "":
		return fmt.Sprintf("the field %q of the value", o.ValueField)
	case o.DecodeKey:
		return "the decoded key"
	}
	return rawKey
}

// idSources returns the idSource of each input that this or an earlier version has, by "TYPE TOPIC".
func (s *spec) idSources() map[string]string {
	all := map[string]string{}
	maps.Copy(all, s.FormerIDs)
	for _, t := range s.Types {
		for _, topic := range t.Inputs {
			all[t.Name+" "+topic] = t.InputOptions[topic].idSource()
		}
	}
	return all
}

// declaredSources returns the idSource of each same_ids_as, by "TYPE TOPIC".
func declaredSources(r *apiv1.WorkerRegister) map[string]string {
	sameAs := map[string]string{}
	for _, t := range r.Types {
		for _, in := range t.InputOptions {
			if in.SameIdsAs != nil {
				sameAs[t.Name+" "+in.Topic] = inputOptionsOf(in.SameIdsAs).idSource()
			}
		}
	}
	return sameAs
}

// formerIDsAfter returns FormerIDs for a registration with these types. It refuses one that changes the source of an input's ids.
func (s *spec) formerIDsAfter(r *apiv1.WorkerRegister, types []actorType) (map[string]string, error) {
	former, next, sameAs := s.idSources(), (&spec{Types: types}).idSources(), declaredSources(r)
	for _, input := range slices.Sorted(maps.Keys(next)) {
		if before, had := former[input]; had && before != next[input] && before != sameAs[input] {
			return nil, fault.New(fault.PolicyViolation, "the stored actors of the type and input %q have their ids from %s, not from %s",
				input, before, next[input]).
				WithHint("if all ids stay the same, give the earlier input as same_ids_as; "+
					"or start over with millstream app remove %s --delete-state", r.App)
		}
		delete(former, input)
	}
	if len(former) == 0 {
		return nil, nil
	}
	return former, nil
}

// keptSpec returns what a removed application has left. It leaves out the types whose state has been deleted since, as by a reset.
func keptSpec(t *placement.Table, app string) (kept spec, err error) {
	if d, found := t.Definition(keptKind, app); found {
		kept, err = decodeSpec(d)
	}
	maps.DeleteFunc(kept.FormerIDs, func(input, _ string) bool {
		actorType, _, _ := strings.Cut(input, " ")
		return t.Topics[mailbox.Topic(app, actorType)] == nil
	})
	return kept, err
}

// keepIDs returns the changes that replace what a removed application has left. Without sources it leaves nothing.
func keepIDs(t *placement.Table, app string, sources map[string]string) []definition.Change {
	was, found := t.Definition(keptKind, app)
	change := definition.Change{Definition: definition.Definition{Kind: keptKind, Name: app}, Expect: was.Version}
	switch {
	case len(sources) > 0 && meta.KnowWaitingMessages(t) == nil: // the gate of optionsVersion
		change.Body, _ = json.Marshal(spec{Format: optionsVersion, FormerIDs: sources}) // it has only strings and numbers
	case found:
		change.Drop = true
	default:
		return nil
	}
	return []definition.Change{change}
}

// knowsType reports whether this or an earlier version has recorded where the ids of a type come from.
func (s *spec) knowsType(name string) bool {
	for input := range s.FormerIDs {
		if strings.HasPrefix(input, name+" ") {
			return true
		}
	}
	_, found := findType(s.Types, name)
	return found
}

// checkUnrecordedIDs is for the types that have states, and that s does not know: a Go program has left them, or a removal before the
// end of the upgrade from 0.3.0. Their ids count as the keys of the records.
func (s *spec) checkUnrecordedIDs(t *placement.Table, r *apiv1.WorkerRegister, types []actorType) error {
	sameAs := declaredSources(r)
	for _, each := range types {
		if s.knowsType(each.Name) || t.Topics[mailbox.Topic(r.App, each.Name)] == nil {
			continue
		}
		for _, topic := range each.Inputs {
			if source := each.InputOptions[topic].idSource(); source != rawKey && sameAs[each.Name+" "+topic] != rawKey {
				return fault.New(fault.PolicyViolation,
					"an earlier program has left actors of the type %s, whose ids count as the keys of %s, not as %s",
					each.Name, topic, source).
					WithHint("if all ids stay the same, give the input without options as same_ids_as; "+
						"or start over with millstream app reset %s --execute", r.App)
			}
		}
	}
	return nil
}
