package workerapps

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/millstream-io/millstream/cluster/internal/workerapps/dispatch"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// How applications are stored in the metadata.
const (
	definitionKind = "workers"
	formatVersion  = 1
	optionsVersion = 2 // a type has methods, or options of its topics, which release 0.3.0 would ignore
)

// Defined reports whether workers have registered an application of this name, even if no node runs it now.
func Defined(t *placement.Table, name string) bool {
	_, found := t.Definition(definitionKind, name)
	return found
}

// The limits of a registration.
const (
	maxApps       = 256
	maxTypes      = 64
	maxTopics     = 100 // inputs or outputs of a type
	maxMethods    = 256
	maxTextBytes  = 128
	maxBatch      = 10_000
	maxPartitions = 1024
	maxAttempts   = 1000
	maxTimeout    = time.Hour
	maxExpiry     = 100 * 365 * 24 * time.Hour
	maxReplaced   = 32 // versions that are remembered
)

// The error policies, as they are stored.
const (
	policyFail       = "fail"
	policySkip       = "skip"
	policyDeadLetter = "dead-letter"
	policyRetry      = "retry"
)

var policies = map[apiv1.WorkerErrorPolicy]string{
	apiv1.WorkerErrorPolicy_WORKER_ERROR_POLICY_UNSPECIFIED: policyFail,
	apiv1.WorkerErrorPolicy_WORKER_ERROR_POLICY_FAIL:        policyFail,
	apiv1.WorkerErrorPolicy_WORKER_ERROR_POLICY_SKIP:        policySkip,
	apiv1.WorkerErrorPolicy_WORKER_ERROR_POLICY_DEAD_LETTER: policyDeadLetter,
	apiv1.WorkerErrorPolicy_WORKER_ERROR_POLICY_RETRY:       policyRetry,
}

// spec is the body of a definition. Its JSON is a stored format.
type spec struct {
	Format     int         `json:"format"`
	Version    string      `json:"version"`
	Generation uint64      `json:"generation"`         // random, and new with each version
	Types      []actorType `json:"types"`              // by name
	Replaced   []string    `json:"replaced,omitempty"` // earlier versions, oldest first
	Paused     bool        `json:"paused,omitempty"`
	Resumes    int         `json:"resumes,omitempty"` // each one retries the blocked actors

	// FormerIDs has where the ids came from for the inputs that earlier versions had and this one lacks, by "TYPE TOPIC".
	FormerIDs map[string]string `json:"former_ids,omitempty"`

	// StoppedUntilMs keeps the tasks from running during a reset. It expires in case the resetting node dies.
	StoppedUntilMs int64 `json:"stopped_until_ms,omitempty"`
}

// actorType has its defaults filled in.
type actorType struct {
	Name          string   `json:"name"`
	Inputs        []string `json:"inputs,omitempty"`
	Outputs       []string `json:"outputs,omitempty"`
	StateFormat   string   `json:"state_format"`
	ExpireAfterMs int64    `json:"expire_after_ms,omitempty"`
	OnError       string   `json:"on_error"`
	FailCalls     bool     `json:"fail_calls,omitempty"`
	Attempts      int      `json:"attempts"`
	TimeoutMs     int64    `json:"timeout_ms"`
	MaxBatch      int      `json:"max_batch"`
	Partitions    int      `json:"partitions,omitempty"`

	Methods       []string                 `json:"methods,omitempty"`        // sorted
	InputOptions  map[string]inputOptions  `json:"input_options,omitempty"`  // by topic
	OutputOptions map[string]outputOptions `json:"output_options,omitempty"` // by topic
}

func (t actorType) timeout() time.Duration { return time.Duration(t.TimeoutMs) * time.Millisecond }

func decodeSpec(d definition.Definition) (s spec, err error) {
	if err := json.Unmarshal(d.Body, &s); err != nil || s.Format < formatVersion || s.Format > optionsVersion {
		return spec{}, fault.New(fault.UnsupportedVersion, "this build cannot read the definition of application %q", d.Name).
			WithHint("upgrade the node, or remove the application")
	}
	return s, nil
}

func invalid(format string, args ...any) *fault.Error {
	return fault.New(fault.InvalidRequest, format, args...)
}

// parseRegistration validates a registration, and returns its types by name.
func parseRegistration(r *apiv1.WorkerRegister) ([]actorType, error) {
	unfit := func(text string) bool {
		return len(text) > maxTextBytes || strings.ContainsFunc(text, unicode.IsControl)
	}
	switch {
	case config.CheckName(r.App) != nil || len(r.App) > maxTextBytes || strings.HasPrefix(r.App, "_"):
		return nil, invalid("%.140q is not a valid name for an application", r.App).
			WithHint("use 1 to %d letters, digits, '.', '_' and '-', and do not begin with '_'", maxTextBytes)
	case r.Version == "":
		return nil, invalid("the worker has no version")
	case unfit(r.Version) || unfit(r.WorkerName) || unfit(r.Runtime):
		return nil, invalid("the version, name and runtime of a worker are lines of at most %d bytes", maxTextBytes)
	case r.MaxInFlight > dispatch.MaxInFlight:
		return nil, invalid("max_in_flight is %d, and the limit is %d", r.MaxInFlight, dispatch.MaxInFlight)
	case len(r.Types) == 0 || len(r.Types) > maxTypes:
		return nil, invalid("the application has %d actor types, and must have 1 to %d", len(r.Types), maxTypes)
	}
	var types []actorType
	for _, t := range r.Types {
		if err := mailbox.CheckType(t.Name); err != nil {
			return nil, err
		}
		if _, twice := findType(types, t.Name); twice {
			return nil, invalid("actor type %s is registered twice", t.Name)
		}
		parsed, err := parseType(t)
		if err != nil {
			return nil, invalid("actor type %s: %v", t.Name, err)
		}
		types = append(types, parsed)
	}
	slices.SortFunc(types, func(a, b actorType) int { return cmp.Compare(a.Name, b.Name) })
	return types, nil
}

func parseType(from *apiv1.WorkerActorType) (actorType, error) {
	t := actorType{
		Name: from.Name, Inputs: sortedSet(from.Inputs), Outputs: sortedSet(from.Outputs), StateFormat: cmp.Or(from.StateFormat, "json"),
		ExpireAfterMs: from.ExpireAfterMs, OnError: policies[from.OnError], Attempts: int(cmp.Or(from.Attempts, 3)),
		TimeoutMs: cmp.Or(from.TimeoutMs, 30_000), MaxBatch: int(cmp.Or(from.MaxBatch, 1000)), Partitions: int(from.Partitions),
		FailCalls: from.FailCalls, Methods: sortedSet(from.Methods),
	}
	for _, f := range []struct {
		name               string
		value, least, most int64
	}{
		{"the number of inputs", int64(len(t.Inputs)), 0, maxTopics},
		{"the number of outputs", int64(len(t.Outputs)), 0, maxTopics},
		{"the number of methods", int64(len(t.Methods)), 0, maxMethods},
		{"expire_after_ms", cmp.Or(t.ExpireAfterMs, 1000), 1000, maxExpiry.Milliseconds()},
		{"attempts", int64(t.Attempts), 1, maxAttempts},
		{"timeout_ms", t.TimeoutMs, 100, maxTimeout.Milliseconds()},
		{"max_batch", int64(t.MaxBatch), 1, maxBatch},
		{"partitions", int64(t.Partitions), 0, maxPartitions},
	} {
		if f.value < f.least || f.value > f.most {
			return t, fmt.Errorf("%s is %d, and must be from %d to %d", f.name, f.value, f.least, f.most)
		}
	}
	if t.OnError == "" {
		return t, fmt.Errorf("there is no error policy %d", from.OnError)
	}
	if !slices.Contains([]string{"json", "string", "bytes"}, t.StateFormat) {
		return t, fmt.Errorf("the state format %.40q is not json, string or bytes", t.StateFormat)
	}
	for _, topic := range slices.Concat(t.Inputs, t.Outputs) {
		if err := config.CheckName(topic); err != nil {
			return t, err
		}
	}
	err := t.parseOptions(from)
	return t, err
}

func sortedSet(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

func findType(types []actorType, name string) (actorType, bool) {
	if i := slices.IndexFunc(types, func(t actorType) bool { return t.Name == name }); i >= 0 {
		return types[i], true
	}
	return actorType{}, false
}

// decide returns the definition after a registration. current is nil if there is none, and is itself the result if nothing changes.
func decide(current *spec, r *apiv1.WorkerRegister, types []actorType, generation uint64) (*spec, error) {
	switch {
	case current == nil && r.Reconnect:
		return nil, removed(r.App)
	case current == nil:
		return &spec{Format: formatOf(types), Version: r.Version, Generation: generation, Types: types}, nil
	case current.Version == r.Version && reflect.DeepEqual(current.Types, types):
		return current, nil
	case current.Version == r.Version:
		return nil, fault.New(fault.PolicyViolation, "version %q of application %q has other actor types or settings", r.Version, r.App).
			WithHint("give the changed program a new version")
	case r.Reconnect || slices.Contains(current.Replaced, r.Version) && !r.Rollback:
		return nil, replaced(r.App, r.Version, current.Version)
	}
	for _, before := range current.Types {
		switch after, kept := findType(types, before.Name); {
		case !kept && !slices.Contains(r.DroppedTypes, before.Name):
			return nil, fault.New(fault.PolicyViolation, "version %q lacks the actor type %s, whose messages and timers would never be handled",
				r.Version, before.Name).WithHint("keep the type, or list it among the dropped types")
		case kept && after.StateFormat != before.StateFormat:
			return nil, fault.New(fault.PolicyViolation, "the states of actor type %s are stored as %s, not as %s",
				before.Name, before.StateFormat, after.StateFormat).WithHint("keep the format, or give the type a new name")
		}
	}
	former, err := current.formerIDsAfter(r, types)
	if err != nil {
		return nil, err
	}
	next := *current
	next.Format, next.FormerIDs = formatOf(types), former
	earlier := append(slices.DeleteFunc(slices.Clone(current.Replaced), func(v string) bool { return v == r.Version }), current.Version)
	next.Version, next.Generation, next.Types, next.Replaced = r.Version, generation, types, earlier[max(0, len(earlier)-maxReplaced):]
	return &next, nil
}

func removed(app string) error {
	return fault.New(fault.UnknownApp, "application %q was removed", app).WithHint("a newly started worker defines it again")
}

func replaced(app, version, by string) error {
	return fault.New(fault.WorkerReplaced, "version %q of application %q was replaced by version %q", version, app, by).
		WithHint("to go back to it, start a worker with rollback")
}
