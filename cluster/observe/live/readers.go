package live

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/cluster/app"

	"github.com/millstream-io/millstream/cluster/observe/traffic"
)

// The states of applications and connectors that this package derives. They are spelled as in their own HTTP routes.
const (
	appRunning = "running"
	appPaused  = "paused"

	connectorRunning = "RUNNING"
	connectorPaused  = "PAUSED"
	connectorFailed  = "FAILED"
)

// addGroups returns the committed offsets of each group. If two nodes have a group, the one that still reports wins.
func (c *Core) addGroups(is *State, leaving, reporting []*rates) map[string][]Positions {
	positions := map[string][]Positions{}
	for i, r := range slices.Concat(leaving, reporting) {
		for _, part := range r.part.Groups {
			g := Group{
				Kind: cmp.Or(part.Kind, "classic"), State: part.State, Members: part.Members, Topics: make(map[string]Reading, len(part.Topics)),
			}
			for _, t := range part.Topics {
				e := c.logs.topics[t.Topic]
				if e == nil { // the topic is deleted, and the group does not know yet
					continue
				}
				read := Reading{Lag: e.lag(t.At)}
				if i >= len(leaving) {
					read.Rate = add(0, r.reading(part.Name, t.Topic))
				}
				g.Topics[t.Topic], g.Lag, g.Rate = read, g.Lag+read.Lag, g.Rate+read.Rate
			}
			g.Rate = add(0, g.Rate)
			is.Groups[part.Name], positions[part.Name] = g, part.Topics
		}
	}
	return positions
}

// own marks the group of an application or a sink. Those count each record, which is more exact than their commits.
func (s *State) own(group, owner string, rate float64, topics map[string]Edge) {
	g, ok := s.Groups[group]
	if !ok {
		return
	}
	g.Owner, g.Rate = owner, rate
	for name, t := range g.Topics {
		t.Rate = topics[name].Rate
		g.Topics[name] = t
	}
	s.Groups[group] = g
}

func newApp() App {
	return App{State: appRunning, Inputs: map[string]Edge{}, Outputs: map[string]Edge{}, Operators: map[string]Operator{}}
}

func (c *Core) addApps(is *State, placed map[string]Placed, reporting []*rates, groups map[string][]Positions) {
	degraded := map[string]app.Degraded{}
	for _, r := range reporting {
		for _, part := range r.part.Apps {
			a, known := is.Apps[part.Name]
			if !known {
				a = newApp()
			}
			a.add(part, r)
			a.addJob(part.Job)
			d := degraded[part.Name].Plus(part.Degraded)
			degraded[part.Name], a.Degraded, a.DegradedReason = d, d.Records, d.Reason
			c.addInputs(&a, part, r, groups[part.Name])
			is.Apps[part.Name] = a
		}
	}
	for name, p := range placed {
		a, known := is.Apps[name]
		if !known {
			a = newApp()
		}
		a.Tasks = max(int64(p.Tasks), a.Running+a.Failed)
		if p.Paused {
			a.State = appPaused
		}
		is.Apps[name] = a
	}
	for name, a := range is.Apps {
		is.own(name, "app:"+name, a.Rate, a.Inputs)
	}
}

func (a *App) add(p AppPart, r *rates) {
	if p.Paused {
		a.State = appPaused
	}
	a.Tasks, a.Running, a.Failed = a.Tasks+p.Tasks, a.Running+p.Running, a.Failed+p.Failed
	a.CPU, a.MemoryBytes, a.DiskBytes = add(a.CPU, r.of(appCPU, p.Name, "")), a.MemoryBytes+p.MemoryBytes, a.DiskBytes+p.DiskBytes
	for _, t := range p.Outputs {
		a.Outputs[t.Topic] = Edge{Rate: add(a.Outputs[t.Topic].Rate, r.of(appOutput, p.Name, t.Topic)), Internal: t.Internal}
	}
	for _, o := range p.Operators {
		sum := a.Operators[o.Node]
		a.Operators[o.Node] = Operator{
			In: add(sum.In, r.of(operatorIn, p.Name, o.Node)), Out: add(sum.Out, r.of(operatorOut, p.Name, o.Node)), Records: sum.Records + o.In,
		}
	}
}

func (c *Core) addInputs(a *App, p AppPart, r *rates, positions []Positions) {
	sum := 0.0
	for _, t := range p.Inputs {
		in, known := a.Inputs[t.Topic]
		if !known {
			at, _ := find(&positions, t.Topic, func(p Positions) string { return p.Topic })
			in = Edge{Lag: new(c.logs.topics[t.Topic].unread(at.At)), Internal: t.Internal}
			a.Lag += *in.Lag
		}
		rate := r.of(appInput, p.Name, t.Topic)
		in.Rate = add(in.Rate, rate)
		if !t.Internal {
			sum += rate
		}
		a.Inputs[t.Topic] = in
	}
	a.Rate = add(a.Rate, sum)
}

func addConnectors(is *State, reporting []*rates) {
	groups, held, degraded := map[string]string{}, map[string]bool{}, map[string]app.Degraded{}
	for _, r := range reporting {
		for _, part := range r.part.Connectors {
			c, known := is.Connectors[part.Name]
			if !known {
				c = Connector{Type: part.Type, Class: part.Class, State: part.Wish, Tasks: part.Tasks, Topics: map[string]Edge{}}
			}
			c.Failed, c.Error = c.Failed+part.Failed, cmp.Or(c.Error, part.Error)
			d := degraded[part.Name].Plus(part.Degraded)
			degraded[part.Name], c.Degraded, c.DegradedReason, c.Warnings = d, d.Records, d.Reason, d.Warnings
			sum := 0.0
			for topic := range part.Records {
				rate := r.of(connectorRecords, part.Name, topic)
				c.Topics[topic], sum = Edge{Rate: add(c.Topics[topic].Rate, rate)}, sum+rate
			}
			c.Rate = add(c.Rate, sum)
			is.Connectors[part.Name], groups[part.Name], held[part.Name] = c, part.Group, held[part.Name] || part.Held > 0
		}
	}
	for name, c := range is.Connectors {
		switch {
		case c.State != connectorRunning:
		case c.Failed > 0 && c.Failed >= c.Tasks:
			c.State = connectorFailed
		case held[name]:
			c.State = connectorPaused
		}
		if group := groups[name]; group != "" {
			for topic, read := range is.Groups[group].Topics {
				c.Topics[topic] = Edge{Rate: c.Topics[topic].Rate, Lag: &read.Lag}
			}
			is.own(group, "connector:"+name, c.Rate, c.Topics)
		}
		is.Connectors[name] = c
	}
}

func addClients(is *State, reporting []*rates) {
	for _, r := range reporting {
		for _, f := range r.part.Flows {
			if _, exists := is.Topics[f.Topic]; !exists && f.Topic != traffic.Other { // the topic is deleted
				continue
			}
			c, known := is.Clients[f.Client]
			if !known {
				c = Client{Writes: map[string]Transfer{}, Reads: map[string]Transfer{}}
				is.Clients[f.Client] = c
			}
			topics := c.Writes
			if f.Reads {
				topics = c.Reads
			}
			topics[f.Topic] = Transfer{
				Rate:      add(topics[f.Topic].Rate, r.rates[counter{what: flowRecords, serial: f.Serial}]),
				BytesRate: add(topics[f.Topic].BytesRate, r.rates[counter{what: flowBytes, serial: f.Serial}]),
			}
		}
	}
}
