package config

import (
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/fault"
)

// Verb says what an Op does to its key; numbers as in Kafka's IncrementalAlterConfigs.
type Verb int8

// The verbs. Append and Subtract are for keys that hold a list: they add the parts of a value that are not
// in it yet, or take those away that are.
const (
	Set      Verb = 0
	Delete   Verb = 1
	Append   Verb = 2
	Subtract Verb = 3
)

// Op changes one key of a topic. Value is not read by Delete, and must be there for all others.
type Op struct {
	Key   string
	Verb  Verb
	Value *string
}

// Change is what operations come to on one topic. Replace says that what was set before goes, whatever its
// key. Set and Delete never name the same key; Delete is sorted.
type Change struct {
	Replace bool
	Set     map[string]string
	Delete  []string
}

// Plan makes the change that ops ask of a topic, or refuses all of them. With replace, what is not set again
// goes back to its default. Keys that ops do not name are not judged: a value of another build stays. It
// reports all faults at once, up to 20 in the order of ops. Errors: fault.InvalidConfig; fault.InvalidRequest
// for a key that stands in it twice, a value that is missing, and a verb that there is not.
func Plan(t Topic, ops []Op, replace bool) (Change, error) {
	keys := keySet{scope: scopeTopic, named: keyNamed, unknown: unknownKey}
	return keys.plan(merged(t.Inherited, t.Overrides), ops, replace, func(c Change) error { return c.check(t) })
}

// keySet is the keys of one type of resource.
type keySet struct {
	scope   string
	named   func(name string) (*key, bool)
	unknown func(name string) error
}

// plan is Plan for a resource whose current settings are given. check validates the change as a whole.
func (s keySet) plan(current map[string]string, ops []Op, replace bool, check func(Change) error) (Change, error) {
	c := Change{Replace: replace, Set: map[string]string{}}
	seen := make(map[string]bool, len(ops))
	var faults []error
	for _, op := range ops {
		if len(faults) == mostFaults {
			break
		}
		if seen[op.Key] {
			return Change{}, fault.New(fault.InvalidRequest, "%s key %q stands in the request twice", s.scope, clip(op.Key)).
				WithHint("name each key once")
		}
		seen[op.Key] = true
		value, err := s.result(op, current)
		switch {
		case fault.CodeOf(err) == fault.InvalidRequest:
			return Change{}, err
		case err != nil:
			faults = append(faults, err)
		case op.Verb == Delete:
			c.Delete = append(c.Delete, op.Key)
		default:
			c.Set[op.Key] = value
		}
	}
	if err := check(c); err != nil && len(faults) == 0 {
		faults = append(faults, err)
	}
	if len(faults) > 0 {
		return Change{}, joined(faults)
	}
	slices.Sort(c.Delete)
	return c, nil
}

// check refuses a change after which settings do not go together, where it is about one of them.
func (c Change) check(t Topic) error {
	about := c.Replace
	for _, key := range []string{
		KeyFlushPolicy, KeyFlushMs, KeyFlushMessages, KeyCleanupPolicy, KeyMinCompactionLag, KeyMaxCompactionLag,
	} {
		_, set := c.Set[key]
		about = about || set || slices.Contains(c.Delete, key)
	}
	after := Stored(c.Apply(t.Overrides))
	if !about {
		return after.checkTiering()
	}
	return after.check()
}

// Apply returns the settings that a change makes of those before, nil for none. It refuses nothing, and
// leaves both as they are.
func (c Change) Apply(before map[string]string) map[string]string {
	after := make(map[string]string, len(before)+len(c.Set))
	if !c.Replace {
		maps.Copy(after, before)
	}
	for _, key := range c.Delete {
		delete(after, key)
	}
	maps.Copy(after, c.Set)
	if len(after) == 0 {
		return nil
	}
	return after
}

// result is the value that the key has after op; it means nothing for Delete.
func (s keySet) result(op Op, current map[string]string) (string, error) {
	k, known := s.named(op.Key)
	_, set := current[op.Key]
	switch {
	case op.Verb < Set || op.Verb > Subtract:
		return "", fault.New(fault.InvalidRequest, "operation %d on %s key %q is unknown", op.Verb, s.scope, clip(op.Key)).
			WithHint("0 sets, 1 deletes, 2 appends, 3 subtracts")
	case op.Verb != Delete && op.Value == nil:
		return "", fault.New(fault.InvalidRequest, "%s key %q has no value in the request", s.scope, clip(op.Key)).
			WithHint("give it one, or delete the key to get its default")
	case op.Verb == Delete && (known || set): // also a key that only another build knows
		return "", nil
	case !known:
		return "", s.unknown(op.Key)
	case op.Verb == Set:
		return k.accept(*op.Value)
	case k.kind != TypeList:
		return "", fault.New(fault.InvalidConfig, "%s holds no list, so nothing can be appended to it or "+
			"subtracted from it", k.label()).WithHint("set it instead")
	}
	return k.accept(k.edited(current, op))
}

// edited is the list that Append or Subtract makes of what the topic has.
func (k *key) edited(current map[string]string, op Op) string {
	is := k.preset
	if v, ok := current[k.name]; ok {
		is = v
	}
	have, change := split(is), split(*op.Value)
	if op.Verb == Subtract {
		have = slices.DeleteFunc(have, func(s string) bool { return slices.Contains(change, s) })
		return strings.Join(have, ",")
	}
	for _, s := range change {
		if !slices.Contains(have, s) {
			have = append(have, s)
		}
	}
	return strings.Join(have, ",")
}

// split takes a list apart: parts between commas, without what is empty.
func split(list string) []string {
	var parts []string
	for s := range strings.SplitSeq(list, ",") {
		if s = strings.TrimSpace(s); s != "" {
			parts = append(parts, s)
		}
	}
	return parts
}
