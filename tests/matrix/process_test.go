//go:build integration && linux

package matrix

import (
	"os/exec"
	"strings"

	"github.com/millstream-io/millstream/tests/harness"
)

// process is a job or a worker. Nothing restarts it but a remedy.
type process struct{ server *harness.Server }

func (p *process) launch(at *place, cmd *exec.Cmd) {
	p.terminate()
	p.server = harness.LaunchProgram(at.t, cmd)
	at.keepLog(at.name, p.server)
}

func (p *process) terminate() {
	if p.server != nil {
		p.server.Stop()
		p.server = nil
	}
}

// lastWords returns a complaint if it has ended by itself.
func (p *process) lastWords() []string {
	if p.server == nil || p.server.Running() {
		return nil
	}
	log := p.server.Log()
	return []string{"ended: " + oneLine(log[strings.LastIndex(log, "\n")+1:])}
}
