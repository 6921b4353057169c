//go:build integration && linux

package matrix

import (
	"os/exec"
	"path/filepath"

	"github.com/millstream-io/millstream/tests/matrix/programs"
)

var _ = addRow(row{
	name: "job", title: "Jobs", group: applications,
	new: func(p *place) feature { return &job{windowedSums: windowedSums{p}} },
	reactions: []reaction{missedInput, inputRecreated, resetRefused, endsAtRecord, pausesAtGrowth, splitByGrowth, stateInDoubt, {
		to: at("revoked-acl"), says: `ended: .*(authoriz|allow)`, fix: fixOf((*job).resume),
		effect: "`Run` returns an error with the resource.", remedy: "Start the program again.",
	}},
})

// job keeps the build with which it began.
type job struct {
	windowedSums
	process
	built string
	kind  string
}

func (j *job) create() error {
	j.built, j.kind = j.binary, programs.Windows
	return j.createTopic(j.name + ".sums")
}

func (j *job) rebuild() error  { return resetProgram(j) }
func (j *job) addRepartition() { j.kind = programs.RepartitionedWindows }

func (j *job) startClients() error { return j.resume() }

func (j *job) stopClients() {
	j.closeProducer()
	j.terminate()
}

func (j *job) pause() error {
	j.terminate()
	return nil
}

func (j *job) resume() error {
	cmd := exec.Command(j.built)
	cmd.Env = []string{programs.JobVariable + "=" + string(jsonOf(programs.Job{
		Name: j.name, Kind: j.kind, Password: j.secret(), Brokers: j.addresses((*node).name, kafkaPort), Dir: filepath.Join(j.dir, j.name),
	}))}
	j.launch(j.place, cmd)
	return nil
}

func (j *job) complaints() []string { return append(j.place.complaints(), j.lastWords()...) }
