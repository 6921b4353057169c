package worker

import (
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
)

// schemaAccess returns runner.Attempt.Schemas. id is the connector's stored.ID, or 0 in a dry run and for a removed mirror. The
// permission is that of `millstream schema adopt`.
func (w *Worker) schemaAccess(owner definition.Owner, id uint64) runner.SchemaAccess {
	a := runner.SchemaAccess{Incarnation: id, Allowed: func() error { return w.ports.Allows(owner, access.Alter, theCluster) }}
	if w.ports.Schemas != nil {
		a.Registry = w.ports.Schemas()
	}
	return a
}
