package worker

import (
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/proto/definition"
)

// audited returns runner.Attempt.Audited. Attempt.Allow decides about the owner's permissions, so the guard has only to write the audit
// log, which names the owner as the user and the mirror as the client.
func (w *Worker) audited(owner definition.Owner, name string) runner.Audited {
	who := caller.Local(runner.Group(name))
	who.Principal = &caller.Principal{Name: owner.Name, Host: owner.Host, Life: owner.Life, Super: true}
	return runner.Audited{Port: w.ports.Guarded, Who: who}
}
