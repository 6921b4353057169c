//go:build integration && linux

package matrix

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/matrix/programs"
)

var _ = addRow(row{
	name: "application", title: "Go applications on nodes", group: applications,
	new:       func(p *place) feature { return &application{windowedSums{p}, onNodes{p, programs.Windows}} },
	reactions: []reaction{missedInput, inputRecreated, resetRefused, endsAtRecord, pausesAtGrowth, splitByGrowth, stateInDoubt},
})

type application struct {
	windowedSums
	program onNodes
}

func (a *application) create() error        { return a.program.run() }
func (a *application) complaints() []string { return a.program.complaints() }
func (a *application) pause() error         { return a.program.halt() }
func (a *application) resume() error        { return a.program.run() }
func (a *application) rebuild() error       { return resetProgram(a) }
func (a *application) addRepartition()      { a.program.kind = programs.RepartitionedWindows }

// windowedSums is the input and the output of programs.Windows.
type windowedSums struct{ *place }

func (p windowedSums) inputs() []string { return []string{p.name, p.name + ".paid"} }

func (p windowedSums) createInputs() error {
	return errors.Join(p.createTopic(p.name), p.createTopic(p.name+".paid"))
}

func (p windowedSums) send(ctx context.Context, i item) error {
	key, value := []byte(i.key()), jsonOf(i)
	return p.produce(ctx, &kgo.Record{Topic: p.name, Key: key, Value: value}, &kgo.Record{Topic: p.name + ".paid", Key: key, Value: value})
}

func (p windowedSums) held(ctx context.Context) (tally, error) {
	ordered, err := p.itemsOf(ctx, p.name)
	paid, err2 := p.itemsOf(ctx, p.name+".paid")
	maps.DeleteFunc(ordered, func(id int64, _ int) bool { return paid[id] == 0 })
	return ordered, errors.Join(err, err2)
}

func (p windowedSums) read(ctx context.Context) (tally, error) {
	records, err := p.admin.records(ctx, p.name+".sums")
	t := tally{}
	for _, value := range lastValues(records) {
		t.addSumText(value)
	}
	return t, err
}

func (p *place) resetGroup() error {
	return p.admin.do("group", "reset", p.name, "--to-start", "--execute")
}

func (p windowedSums) resetOffsets() error { return p.resetGroup() }

// onNodes is a topology that every node runs.
type onNodes struct {
	*place
	kind string
}

func (a onNodes) run() error {
	a.change(func() { a.applications[a.name] = a.kind })
	return nil
}

func (a onNodes) halt() error {
	a.change(func() { delete(a.applications, a.name) })
	return retry(a.ctx, func() error {
		for _, n := range a.all() {
			for _, file := range []string{programs.RunningFile(n.folder, a.name), programs.ErrorFile(n.folder, a.name)} {
				if _, err := os.Stat(file); err == nil {
					return fmt.Errorf("it does not stop on %s", n.name())
				}
			}
		}
		return nil
	})
}

func (a onNodes) complaints() []string {
	all := a.place.complaints()
	for _, n := range a.all() {
		if text, err := os.ReadFile(programs.ErrorFile(n.folder, a.name)); err == nil {
			all = append(all, "ended: "+oneLine(string(text)))
		}
	}
	return all
}
