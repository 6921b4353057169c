//go:build integration && linux

package matrix

import (
	"path/filepath"

	"github.com/millstream-io/millstream/tests/harness"
)

var _ = addRow(row{
	name: "pyactors", title: "Actors in Python", group: actors,
	new: func(p *place) feature {
		a := &pythonActors{clerks: clerks{place: p}, library: harness.CurrentPython()}
		if p.commit != "" {
			a.library = harness.EarlierPython(p.t, p.commit)
		}
		harness.Python(p.t) // only the test's own goroutine may skip
		return a
	},
	reactions: []reaction{missedInput, inputRecreated, resetRefused, stateInDoubt, {
		to: at("incompatible-schema"), says: `described: .*millstream app skip`, also: `dead-letter`, lasts: true, after: hasDeadLetter,
		effect: "That record's actor is blocked, and all others go on.",
		remedy: "Start a fixed version, or run the `millstream app skip … --execute` of `app describe`.",
		fix:    fixOf(func(a *pythonActors) error { return a.typeCommand("app skip", "--execute") }),
	}},
})

// pythonActors is programs.Actors in a worker, which keeps the package with which it began.
type pythonActors struct {
	clerks
	process
	library harness.PythonPackage
}

func (a *pythonActors) startClients() error {
	a.startWorker(a.addresses((*node).address, grpcPort))
	return nil
}

func (a *pythonActors) startWorker(addresses string) {
	cmd := a.library.Command(a.t, filepath.Join(harness.Root(), programsFolder, "clerks.py"), a.name)
	cmd.Env = append(cmd.Env, "MILLSTREAM_USER="+a.name, "MILLSTREAM_PASSWORD="+a.secret(), "MILLSTREAM_ADDR="+addresses)
	a.launch(a.place, cmd)
}

func (a *pythonActors) stopClients() {
	a.clerks.stopClients()
	a.terminate()
}

func (a *pythonActors) rebuild() error {
	a.stopClients()
	return inOrder(a.resetActors, a.startClients)
}

func (a *pythonActors) complaints() []string { return append(a.place.complaints(), a.lastWords()...) }
func (a *pythonActors) pause() error         { return a.admin.insist("app", "pause", a.name) }
func (a *pythonActors) resume() error        { return a.admin.insist("app", "resume", a.name) }
