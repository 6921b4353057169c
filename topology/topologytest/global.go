package topologytest

import (
	"fmt"

	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// startGlobals starts maintaining the global tables, from their existing rows.
func (d *Driver) startGlobals() {
	d.t.Helper()
	d.copies = task.NewGlobalCopies(d.topo.Graph())
	for _, s := range d.topo.Graph().Globals {
		partitions := d.log.partitions(s.Node.Topic)
		if partitions == 0 {
			d.t.Fatalf("topologytest: topic %s of %s does not exist", s.Node.Topic, s.Node)
		}
		g := task.NewGlobal(task.GlobalConfig{
			App: d.topo.App(), Store: s, Copy: d.copies[s.Name], States: d.states, Retried: d.fail, Wiped: func(error) {},
		})
		d.globals = append(d.globals, g)
		d.tellGlobal(g, d.copies[s.Name], task.Described{Partitions: partitions})
	}
}

// tellGlobal queues an input for a global table. Tasks that wait for the table continue at once, without the clock advancing.
func (d *Driver) tellGlobal(g *task.Global, kept *task.GlobalCopy, in task.Input) {
	d.later(func() {
		before := kept.View()
		e, err := g.Step(d.now, in)
		if err != nil {
			d.fail(err)
			return
		}
		e.Carry(ports{d: d}, d.topo.App(), func(a task.Input) { d.tellGlobal(g, kept, a) })
		if kept.View() != before {
			for _, r := range d.tasks {
				d.deliver(r, task.Tick{})
			}
		}
	})
}

func (d *Driver) closeGlobals() {
	for _, g := range d.globals {
		if err := g.Close(); err != nil {
			d.fail(fmt.Errorf("close a global table: %w", err))
		}
	}
	d.globals = nil
}

// globalRows returns the rows of a global table, if there is one of that name.
func (d *Driver) globalRows(name string) (plan.Rows, bool) {
	for _, s := range d.topo.Graph().Globals {
		if s.Name == name && d.copies != nil {
			return d.copies[name].Rows(s), true
		}
	}
	return nil, false
}
