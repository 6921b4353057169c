package config

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/spelling"
)

// key is one row of the table. A key takes one of `oneOf`, or a list of some of `parts` or of `replicas`, or a number: in
// [0, 1] for TypeDouble, else a whole one in [min, max].
type key struct {
	scope    string // whose key it is; empty for a topic's
	name     string
	kind     ValueType
	preset   string // the default
	oneOf    []string
	parts    []string
	replicas bool // "partition:member" each, or "*" for all
	min, max int64
	idle     string   // why values have no effect; empty where all have one
	does     []string // values that say what is done anyway, where idle is not empty
	tiered   bool     // it has an effect only on a tiered topic
	doc      string
	set      func(t *Topic, value string)
	spell    func(value string) (string, error) // accept, for a key with a syntax of its own
}

// The resources that have keys, as errors name them.
const (
	scopeTopic  = "topic"
	scopeGroup  = "group"
	scopeBroker = "broker"
)

func (k *key) label() string { return cmp.Or(k.scope, scopeTopic) + " key " + k.name }

// entry describes the key of a resource. A value among the overrides has the source own.
func (k *key) entry(overrides, inherited map[string]string, own Source) Entry {
	e := Entry{Key: k.name, Value: k.preset, Default: k.preset, Source: SourceDefault, Type: k.kind, Doc: k.doc}
	if v, ok := inherited[k.name]; ok {
		e.Value, e.Inherited, e.Source = v, v, SourceCluster
	}
	if v, ok := overrides[k.name]; ok {
		e.Value, e.Source = v, own
	}
	return e
}

// accept returns the one spelling of a value that the key takes, or refuses it.
func (k *key) accept(value string) (string, error) {
	switch {
	case k.spell != nil:
		return k.spell(value)
	case k.oneOf != nil:
		if slices.Contains(k.oneOf, value) {
			return value, nil
		}
		return "", fault.New(fault.InvalidConfig, "%s=%q is none of %s",
			k.label(), clip(value), strings.Join(k.oneOf, ", ")).WithHint("nearest is %s", spelling.Nearest(value, k.oneOf))
	case k.parts != nil:
		return k.acceptList(value)
	case k.replicas:
		return k.acceptReplicas(value)
	case k.kind == TypeDouble:
		f, ok := asRatio(value)
		if !ok {
			return "", fault.New(fault.InvalidConfig, "%s=%q is not a number from 0 to 1",
				k.label(), clip(value)).WithHint("the default is %s", k.preset)
		}
		return ratio(f), nil
	}
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil || n < k.min || n > k.max || value != strconv.FormatInt(n, 10) {
		return "", fault.New(fault.InvalidConfig,
			"%s=%q is not a whole number from %d to %d, this version's bounds",
			k.label(), clip(value), k.min, k.max).WithHint("the default is %s", k.preset)
	}
	return value, nil
}

// acceptList puts the parts of a list into the order of the table, each of them once.
func (k *key) acceptList(value string) (string, error) {
	have := split(value)
	for _, part := range have {
		if !slices.Contains(k.parts, part) {
			return "", fault.New(fault.InvalidConfig, "%s=%q: %q is none of %s", k.label(), clip(value),
				clip(part), strings.Join(k.parts, ", ")).WithHint("nearest is %s", spelling.Nearest(part, k.parts))
		}
	}
	if len(have) == 0 {
		return "", fault.New(fault.InvalidConfig, "%s=%q is empty, it takes one or more of %s", k.label(),
			clip(value), strings.Join(k.parts, ", ")).WithHint("the default is %s", k.preset)
	}
	var list []string
	for _, part := range k.parts {
		if slices.Contains(have, part) {
			list = append(list, part)
		}
	}
	return strings.Join(list, ","), nil
}

// acceptReplicas takes what Kafka's tools set while they move replicas.
func (k *key) acceptReplicas(value string) (string, error) {
	have := split(value)
	if len(have) == 1 && have[0] == "*" {
		return "*", nil
	}
	for _, replica := range have {
		partition, member, _ := strings.Cut(replica, ":")
		_, perr := strconv.ParseUint(partition, 10, 31)
		_, merr := strconv.ParseUint(member, 10, 31)
		if perr != nil || merr != nil {
			return "", fault.New(fault.InvalidConfig, "%s=%q: %q is no replica", k.label(), clip(value),
				clip(replica)).WithHint("give each replica as partition:node, as in 0:1,1:1, or * for all")
		}
	}
	return strings.Join(have, ","), nil
}

// note says why a value has no effect, nothing where it has one.
func (k *key) note(value string) string {
	if k.idle == "" || slices.Contains(k.does, value) {
		return ""
	}
	return noEffect + k.idle
}

// noEffect begins a note.
const noEffect = "no effect, "

// asRatio reads a number from 0 to 1.
func asRatio(value string) (float64, bool) {
	f, err := strconv.ParseFloat(value, 64)
	return f + 0, err == nil && f >= 0 && f <= 1 // + 0 makes a zero of minus zero
}

func ratio(f float64) string { return strconv.FormatFloat(f, 'f', -1, 64) }

// atLeast0 reads a number of milliseconds; what cannot be read is the default.
func atLeast0(value string, preset int64) int64 {
	if n, err := strconv.ParseInt(value, 10, 64); err == nil && n >= 0 {
		return n
	}
	return preset
}
