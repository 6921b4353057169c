package lint

import (
	"fmt"
	"slices"
	"strings"
)

// doors lists what each gateway package may import of this module: the port, the types of its requests, and the listener.
// Everything else lies behind the port, where a gateway would bypass authorization.
var doors = map[string][]string{
	"cluster/gateway/http/api": {
		"cluster/app/rows", "cluster/broker", "cluster/gateway/http/router", "cluster/seek", "partition/config", "partition/machine/group",
		"cluster/gateway/budget",
		"cluster/health",          // evaluates the port's reports
		"cluster/internal/memory", // the type of a node's report on its memory
		"proto/access", "proto/fault", "proto/record", "topology", "topology/query",
		"cluster/internal/saslprep",                 // derives the keys of a password
		"cluster/internal/registry", "state/schema", // the schemas of records, which it shows to callers that may describe their subjects
		"topology/connect", "topology/connect/data", // what a filter sees
		"cluster/readable",                                    // decodes the records that the port returned
		"cluster/observe/fanout", "cluster/observe/logbuffer", // the log lines of all nodes, which it filters by the port's ACLs
		"cluster/observe/live", "cluster/app", "cluster/app/drawing", "cluster/app/trace", "topology/plan", // the live feed, traces and graphs
		"cluster/internal/queues", "cluster/client", "partition/queue", "partition/stream", "proto/nats", // queues and streams, through the port
		"partition/permit", // validates ACLs, and predicts whether a change locks its caller out
		// It mounts the routes of Iceberg tables.
		"cluster/gateway/http/internal/icebergapi", "cluster/internal/lake", "cluster/security/audit",
	},
	"cluster/gateway/http/internal/icebergapi": {
		"cluster/gateway/http/router", "cluster/security/audit", "proto/access", "proto/fault", "state/objectstore",
		"cluster/internal/iceberg", "cluster/internal/lake", // the catalog, which it filters by the port's ACLs
	},
	"cluster/gateway/budget":          {},
	"cluster/gateway/listener":        {"cluster/caller", "proto/fault"},
	"cluster/gateway/internal/places": {"proto/fault"},
	"cluster/gateway/internal/unsent": {"cluster/broker", "cluster/gateway/budget", "proto/record"},
	"cluster/gateway/http": {
		"cluster/broker", "cluster/gateway/budget", "cluster/gateway/http/router", "cluster/gateway/listener", "proto/access", "proto/fault",
	},
	"cluster/gateway/http/console": {"cluster/broker", "cluster/gateway/http/router", "proto/fault"},
	"cluster/gateway/http/router": {
		"cluster/broker", "cluster/gateway/budget", "cluster/gateway/internal/unsent", "cluster/gateway/listener", "proto/access", "proto/fault",
		"cluster/gateway/internal/places",
	},
	"cluster/gateway/kafka": {
		"cluster/broker", "cluster/caller", "cluster/gateway/budget", "cluster/gateway/listener",
		"partition/config", "partition/machine/group", "proto/access", "proto/fault", "proto/record", "proto/uncleared",
		"cluster/observe/jobreport", // jobs' reports in their heartbeats, which it accepts if the port authorizes them
		"partition/queue",           // the ranges and outcomes of share groups
	},
	"cluster/gateway/nats": {
		"cluster/caller", "cluster/gateway/budget", "cluster/gateway/listener", "cluster/gateway/nats/router",
		"proto/access", "proto/fault", "proto/nats", "proto/record",
	},
	"cluster/gateway/postgres": {
		"cluster/caller", "cluster/gateway/budget", "cluster/gateway/listener", "cluster/gateway/postgres/codec", "proto/fault",
		"cluster/gateway/postgres/internal/copyformat", "cluster/internal/querymemory", "cluster/internal/tempfile",
		"cluster/statements", "topology/sql/pgcatalog", "topology/sql/pgtext", "topology/sql/row", "topology/sql/syntax",
	},
	"cluster/gateway/postgres/codec": {"topology/sql/pgcatalog", "topology/sql/pgtext", "topology/sql/row", "topology/sql/syntax"},
	"cluster/gateway/postgres/internal/copyformat": {
		"cluster/gateway/postgres/codec", "topology/sql/pgtext", "topology/sql/row", "topology/sql/syntax",
	},
	"cluster/gateway/http/restproxy": {
		"cluster/broker", "cluster/gateway/http/router", "partition/config", "proto/access", "proto/fault", "proto/pattern", "proto/record",
		"cluster/seek", "cluster/gateway/budget", "cluster/gateway/internal/unsent",
		"cluster/client", "state/schema", "state/serde/registered", // clients of the guarded port and of the registry, as the caller
	},
	"cluster/gateway/http/internal/confluent": {"cluster/gateway/http/router", "state/schema"},
	"cluster/gateway/http/registry": {
		"cluster/broker", "cluster/gateway/http/internal/confluent", "cluster/gateway/http/router", "cluster/security/audit", "proto/access",
		"proto/fault", "state/schema",
		"cluster/internal/registry", // the schemas, which it reads and writes as a client
	},
	"cluster/gateway/http/ksql": {
		"cluster/broker", "cluster/gateway/http/internal/confluent", "cluster/gateway/http/router", "proto/fault", "state/schema",
		"cluster/gateway/budget", "cluster/internal/querymemory",
		"cluster/statements", "cluster/client/ksql", "topology/sql", "topology/sql/row", "topology/sql/syntax", // SQL, and its JSON
	},
	"cluster/gateway/http/actorapi": {"cluster/gateway/http/router", "cluster/internal/calls", "proto/fault", "topology/actor/call"},
	"cluster/gateway/http/backups": {
		"cluster/gateway/http/router", "cluster/backup", "cluster/backup/service", "cluster/security/audit", "proto/access",
		"cluster/caller", "cluster/internal/redact", "proto/record",
	},
	"cluster/gateway/http/connect": {
		"cluster/gateway/http/internal/confluent", "cluster/gateway/http/router", "proto/fault", "state/schema",
		"cluster/worker", "cluster/worker/report", "topology/connect", // connectors, their JSON, and the request to a webhook
		"cluster/mirror",
	},
	"cluster/gateway/nats/router": {"cluster/caller", "proto/fault", "proto/nats", "proto/record"},
	"cluster/gateway/nats/actorapi": {
		"cluster/internal/calls", "cluster/gateway/listener", "cluster/gateway/nats/router", "proto/fault", "proto/nats", "proto/record",
		"topology/actor/call",
	},
	"cluster/gateway/nats/jetstream": {
		"cluster/broker", "cluster/caller", "cluster/gateway/budget", "cluster/gateway/listener", "cluster/gateway/nats/router",
		"partition/config", "partition/queue", "partition/stream", "proto/access", "proto/fault", "proto/nats", "proto/nats/jsapi",
		"proto/nats/mapping", "proto/nats/schedule", "proto/record",
		"cluster/internal/streamarchive", "cluster/mirror", "partition/placement", // a restore, which it authorizes by the port's ACLs
	},
	"cluster/gateway/grpc": {
		"cluster/gateway/internal/unsent", "cluster/gateway/internal/places",
		"cluster/internal/workerapps/dispatch",          // the stream of a worker
		"cluster/internal/calls", "topology/actor/call", // calls of virtual actors, which the port authorizes
		"cluster/app", "cluster/broker", "cluster/client", "cluster/gateway/budget", "cluster/gateway/listener",
		"cluster/caller", "cluster/seek",
		"cluster/health",                // evaluates the port's reports
		"cluster/internal/queues",       // presents the queues of a topic's partitions as one, through the port
		"cluster/internal/subscription", // the memberships behind Consume, which use the port
		"partition/config", "partition/machine/group", "proto/access", "proto/api/v1", "proto/api/wire", "proto/fault", "proto/record",
		"topology/plan", "topology/query",
	},
}

// anyDoor may be imported by every gateway: like the standard library, it knows nothing about a node.
const anyDoor = "proto/backoff"

// doorsApart keeps gateways from importing each other or what is behind the port. Tests are exempt, because they fake that.
func doorsApart(s *source) []finding {
	if s.test || !s.under("cluster/gateway") {
		return nil
	}
	var out []finding
	for _, to := range sortedImports(s) {
		if dir, ok := local(to); ok && dir != anyDoor && !slices.Contains(doors[s.dir], dir) {
			out = append(out, finding{"doors-apart", s.path, dir,
				fmt.Sprintf("imports %s, this door may import: %s", dir, strings.Join(doors[s.dir], ", "))})
		}
	}
	return out
}

// idle lists what a door may import and does not.
func idle(all []*source) (out []string) {
	for door, may := range doors {
		for _, dir := range may {
			if !slices.ContainsFunc(all, func(s *source) bool {
				return !s.test && s.dir == door && slices.Contains(sortedImports(s), module+"/"+dir)
			}) {
				out = append(out, door+" → "+dir)
			}
		}
	}
	slices.Sort(out)
	return out
}
