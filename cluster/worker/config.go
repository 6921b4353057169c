package worker

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/millstream-io/millstream/state/serde/registered"
	"github.com/millstream-io/millstream/topology/connect"
)

// Config is what connectors on a member can be told. Members may differ: a task runs where its plugin is.
type Config struct {
	Plugins []connect.Plugin
	// Transforms adds to those that are built in.
	Transforms []connect.Transform
	// Formats adds to the converters that are built in, such as schemaconvert.All. It gets the registry with the rights of a
	// connector's owner. A later one replaces an earlier one of its name.
	Formats func(registered.Registry) []connect.Format
	// Elsewhere has, by the name of a plugin or a transform that is not linked, the program that has it. It is for the refusal.
	//
	// Deprecated: the millstream binary links every connector. The field still works.
	Elsewhere map[string]string

	// Files is the folder below which connectors have their files; "": there is none. It is made at its first use, and must not
	// contain the data directory or Secrets.
	Files string
	// Secrets is the folder that ${file:NAME} and ${file:NAME:key} read from; "": there is none.
	Secrets string
	// Env answers ${env:NAME}; nil: there is none. Whoever may make a connector can send what it gives to a server of their own.
	Env func(name string) (string, bool)
	// Programs are those that connectors may start, by the name that their settings give.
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
