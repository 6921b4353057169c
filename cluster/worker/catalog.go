package worker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/actors/connector"
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/connect"
)

// The kinds of definitions: connectors, and what deleted ones have left.
const (
	definitionKind = "connector"
	leftoversKind  = "connector-left"
)

// bodyVersion rises when earlier builds must not run a definition that they only partly understand.
const bodyVersion = 1

// currentRules rises when validation becomes stricter for new connectors, while stored ones must keep running.
const currentRules = 1

// The kinds of plugins.
const (
	waySource  = "source"
	waySink    = "sink"
	wayWebhook = "webhook"
)

// stored is the body of a definition. It has everything that a node without the plugin needs to describe the connector.
type stored struct {
	Form       int            `json:"form"`
	ID         uint64         `json:"id"`         // constant from its creation to its deletion
	Generation uint64         `json:"generation"` // changes with the settings and the owner
	Plugin     string         `json:"plugin"`
	Way        string         `json:"way"`
	Guarantee  string         `json:"guarantee"`
	Tasks      int            `json:"tasks"`
	Config     connect.Config `json:"config"`           // as it was given
	Secret     []string       `json:"secret,omitempty"` // the keys of Config that are not shown
	Target     report.State   `json:"wish"`
	Deleting   bool           `json:"deleting,omitempty"`

	// Release 0.2.0 neither writes nor reads the following fields.
	Rules     int                         `json:"rules,omitempty"` // the currentRules that the settings were accepted under
	Snapshots map[string]connect.Snapshot `json:"snapshots,omitempty"`

	Skips []runner.Skip `json:"skips,omitempty"` // release 0.3.0 ignores them, and stops at their records

	Compares capturestate.ComparisonRequests `json:"compares,omitempty"` // release 0.3.0 ignores them

	// Restored is when a source or a webhook was resumed after a restore of the cluster, in Unix seconds, or notResumed. 0.3.0 ignores it.
	Restored int64 `json:"restored,omitempty"`

	Routes routes `json:"routes,omitempty"` // release 0.3.0 ignores them
	// Unrouted has prefixes of the topics for whose routes there was no room. Release 0.3.0 ignores it.
	Unrouted []string `json:"unrouted,omitempty"`

	// Copied has the topicDigest of each topic that a sink has copied. Package statements reads it too, and 0.3.0 ignores it.
	Copied map[string]uint32 `json:"copied,omitempty"`
	// Tracked means that Copied is complete; see adoptSinks.
	Tracked bool `json:"tracked,omitempty"`
	// Inputs has the topics that a sink has opened, by name, unless Copied has them. Release 0.3.0 ignores it.
	Inputs map[string]input `json:"inputs,omitempty"`
}

// defined is a connector as it is stored in the metadata. It is immutable.
type defined struct {
	stored
	name    string
	owner   definition.Owner
	version uint64
	notes   []string // of a draft
}

// catalog holds the connectors of one metadata table. It is immutable.
type catalog struct {
	from    []definition.Definition
	byName  map[string]*defined
	desired map[string]connector.DesiredState // of the connectors that this node can run
}

// catalog returns the catalog of this node's newest table. It does not block.
func (w *Worker) catalog() *catalog {
	all, was := w.ports.Port.Table().Definitions[definitionKind], w.read.Load()
	if was != nil && len(was.from) == len(all) && (len(all) == 0 || &was.from[0] == &all[0]) {
		return was
	}
	c := &catalog{from: all, byName: map[string]*defined{}, desired: map[string]connector.DesiredState{}}
	for _, raw := range all {
		var d *defined
		if was != nil {
			d = was.byName[raw.Name]
		}
		if d == nil || d.version != raw.Version {
			d = readDefinition(raw)
		}
		c.byName[d.name] = d
		if _, linked := w.plugin(d.Plugin); linked && d.Form == bodyVersion && d.Target == report.Running && d.Way != wayWebhook {
			c.desired[d.name] = connector.DesiredState{Generation: d.Generation, Tasks: d.Tasks, Fenced: d.Way == waySource, Spec: d}
		}
	}
	w.read.Store(c)
	return c
}

// readDefinition keeps nothing of a definition with an unknown format, because it could not identify the secrets in it.
func readDefinition(raw definition.Definition) *defined {
	d := &defined{name: raw.Name, owner: raw.Owner, version: raw.Version}
	if json.Unmarshal(raw.Body, &d.stored) != nil || d.Form != bodyVersion {
		d.stored = stored{Target: report.Unassigned}
	}
	return d
}

func (c *catalog) sorted() []*defined {
	all := make([]*defined, len(c.from))
	for i, raw := range c.from {
		all[i] = c.byName[raw.Name]
	}
	return all
}

// change returns the conditional write that replaces the version from which d was derived.
func (d *defined) change() (definition.Change, error) {
	body, err := json.Marshal(d.stored)
	if err != nil {
		return definition.Change{}, fmt.Errorf("encode connector %s: %w", d.name, err)
	}
	if len(body) > definition.MaxBytes {
		return definition.Change{}, fault.New(fault.PolicyViolation, "the settings take %d bytes, and at most %d are kept",
			len(body), definition.MaxBytes).WithHint("put long values into files, and name them as ${file:NAME}")
	}
	return definition.Change{
		Definition: definition.Definition{Kind: definitionKind, Name: d.name, Body: body, Owner: d.owner}, Expect: d.version,
	}, nil
}

// store writes the definition that decide derives from the catalog, and calls decide again after a concurrent change. If decide
// returns nil, nothing is written.
func (w *Worker) store(ctx context.Context, decide func(*catalog) (*defined, error)) error {
	ctx, cancel := w.request(ctx, requestTime)
	defer cancel()
	if err := w.ports.CatchUp(ctx); err != nil {
		return err
	}
	for {
		d, err := decide(w.catalog())
		if err != nil || d == nil {
			return err
		}
		change, err := d.change()
		if err == nil && d.version == 0 && w.ports.Shortage != nil {
			err = w.ports.Shortage()
		}
		if err != nil {
			return err
		}
		if err = w.ports.Define(ctx, []definition.Change{change}); !errors.Is(err, fault.ConditionFailed) || ctx.Err() != nil {
			return err
		}
	}
}

// changeable rejects changes to a connector that is being deleted, or that this build cannot read.
func (d *defined) changeable() error {
	if d.Deleting {
		return fault.New(fault.RebalanceInProgress, "connector %s is being deleted", d.name).WithHint("if that does not end, delete it again")
	}
	return d.readable()
}

func (d *defined) readable() error {
	if d.Form != bodyVersion {
		return fault.New(fault.UnsupportedVersion, "connector %s was made by a later build", d.name).WithHint("ask a node that runs that one")
	}
	return nil
}

func (d *defined) kind() string {
	switch d.Way {
	case waySink:
		return report.Sink
	case waySource, wayWebhook:
		return report.Source
	}
	return report.Unknown
}

// shown returns the settings without their secrets.
func (d *defined) shown() map[string]string {
	all := maps.Clone(d.Config)
	if all == nil {
		return map[string]string{}
	}
	for key, v := range all {
		all[key] = show(v, slices.Contains(d.Secret, key))
	}
	return all
}

func (d *defined) info() report.Info {
	info := report.Info{Name: d.name, Config: d.shown(), Tasks: []report.TaskID{}, Type: d.kind(), Owner: d.owner.Name}
	for n := range d.taskCount() {
		info.Tasks = append(info.Tasks, report.TaskID{Connector: d.name, Task: n})
	}
	return info
}

// taskCount is 0 for a connector that is stopped, as in Kafka Connect.
func (d *defined) taskCount() int {
	if d.Target == report.Stopped {
		return 0
	}
	return d.Tasks
}
