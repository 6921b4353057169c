package worker

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/millstream-io/millstream/state/serde/registered"
	"github.com/millstream-io/millstream/topology/connect"
)

// Config configures connectors on a node. Nodes may differ: a task runs on a node that has its plugin.
type Config struct {
	Plugins []connect.Plugin
	// Transforms adds to those that are built in.
	Transforms []connect.Transform
	// Formats adds to the converters that are built in, such as schemaconvert.All. It gets the registry with the permissions of a
	// connector's owner. A later converter replaces an earlier one of the same name.
	Formats func(registered.Registry) []connect.Format
	// Elsewhere maps the name of a plugin or transform that is not linked to the program that has it, for the error message.
	//
	// Deprecated: the millstream binary links every connector. The field still works.
	Elsewhere map[string]string

	// Files is the root folder for the files of connectors; "" means none. It is created on first use, and must not contain the
	// data directory or Secrets.
	Files string
	// Secrets is the folder that ${file:NAME} and ${file:NAME:key} read from; "": there is none.
	Secrets string
	// Env resolves ${env:NAME}; nil means none. Any user who may create a connector can send these values to a server of their
	// own.
	Env func(name string) (string, bool)
	// Programs lists the programs that connectors may start, by the name that their settings use.
	Programs map[string]connect.Program

	Limits Limits
}

// Limits bound connectors. 0 stands for the default.
type Limits struct {
	Connectors int // in the cluster: connect.max_connectors
	Tasks      int // of one connector: connect.max_tasks
}

// The defaults of Limits.
const (
	DefaultConnectors = 1000
	DefaultTasks      = 256
)

func (l Limits) withDefaults() Limits {
	return Limits{Connectors: cmp.Or(l.Connectors, DefaultConnectors), Tasks: cmp.Or(l.Tasks, DefaultTasks)}
}

// Validate reports every fault of the configuration at once.
func (c *Config) Validate() error {
	var faults []error
	if c.Limits.Connectors < 0 || c.Limits.Tasks < 0 {
		faults = append(faults, errors.New("a limit is negative"))
	}
	taken := map[string]bool{}
	for _, p := range c.Plugins {
		ways := 0
		for _, has := range []bool{p.Source != nil, p.Receive != nil, p.Sink != nil} {
			if has {
				ways++
			}
		}
		if p.Name == "" || ways != 1 {
			faults = append(faults, fmt.Errorf("the plugin %q needs a name, and one of Source, Receive and Sink", p.Name))
		}
		if taken[p.Name] {
			faults = append(faults, fmt.Errorf("two plugins are called %q", p.Name))
		}
		taken[p.Name] = true
	}
	for name, p := range c.Programs {
		if len(p.Command) == 0 {
			faults = append(faults, fmt.Errorf("the program %q has no command", name))
		}
	}
	return errors.Join(faults...)
}
