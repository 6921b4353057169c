package lint

import (
	"fmt"
	"slices"
	"strings"
)

// doors is what each door knows of this module: the port, the words that its intents are made of, and where connections
// come from. Whatever else there is lies behind the port, where a door has no way to ask who may see it.
var doors = map[string][]string{
	"cluster/gateway/http/api": {
		"cluster/app/rows", "cluster/broker", "cluster/gateway/http/router", "cluster/seek", "partition/config", "partition/machine/group",
		"cluster/health", // judges what the port has told
		"proto/access", "proto/fault", "proto/record", "topology", "topology/query",
		"cluster/registry", "state/schema", // the schemas of records, which it shows to who may know their subjects
		"topology/connect", "topology/connect/data", // what a filter sees
		"cluster/observe/fanout", "cluster/observe/logbuffer", // the log lines of all nodes, which it filters by the port's ACLs
		"cluster/observe/live", "cluster/app", "cluster/app/trace", "topology/plan", // the live feed, traces and graphs
	},
	"cluster/gateway/budget":       {},
	"cluster/gateway/listener":     {"cluster/caller", "proto/fault"},
	"cluster/gateway/http":         {"cluster/broker", "cluster/gateway/http/router", "cluster/gateway/listener", "proto/access", "proto/fault"},
	"cluster/gateway/http/console": {"cluster/broker", "cluster/gateway/http/router", "proto/fault"},
	"cluster/gateway/http/router":  {"cluster/broker", "cluster/gateway/listener", "proto/access", "proto/fault"},
	"cluster/gateway/kafka": {
		"cluster/broker", "cluster/caller", "cluster/gateway/budget", "cluster/gateway/listener",
		"partition/config", "partition/machine/group", "proto/access", "proto/fault", "proto/record", "proto/uncleared",
		"cluster/observe/jobreport", // what jobs tell with their heartbeats, which it takes from those whom the port allows
	},
	"cluster/gateway/nats": {
		"cluster/caller", "cluster/gateway/budget", "cluster/gateway/listener", "cluster/gateway/nats/router",
		"proto/access", "proto/fault", "proto/nats", "proto/record",
	},
	"cluster/gateway/http/restproxy": {
		"cluster/broker", "cluster/gateway/http/router", "partition/config", "proto/access", "proto/fault", "proto/pattern", "proto/record",
		"cluster/client", "state/schema", "state/serde/registered", // clients of the guarded port and of the registry, as who asks
	},
	"cluster/gateway/http/internal/confluent": {"cluster/gateway/http/router", "state/schema"},
	"cluster/gateway/http/registry": {
		"cluster/broker", "cluster/gateway/http/internal/confluent", "cluster/gateway/http/router", "cluster/security/audit", "proto/access",
		"proto/fault", "state/schema",
		"cluster/registry", // the schemas, which it reads and writes as a client
	},
	"cluster/gateway/http/ksql": {
		"cluster/broker", "cluster/gateway/http/internal/confluent", "cluster/gateway/http/router", "proto/fault", "state/schema",
		"cluster/statements", "cluster/client/ksql", "topology/sql", "topology/sql/row", "topology/sql/syntax", // SQL, and its JSON
	},
	"cluster/gateway/http/connect": {
		"cluster/gateway/http/internal/confluent", "cluster/gateway/http/router", "proto/fault", "state/schema",
		"cluster/worker", "cluster/worker/report", "topology/connect", // connectors, their JSON, and the request to a webhook
	},
	"cluster/gateway/nats/router": {"cluster/caller", "proto/fault", "proto/nats", "proto/record"},
	"cluster/gateway/nats/jetstream": {
		"cluster/broker", "cluster/caller", "cluster/gateway/budget", "cluster/gateway/listener", "cluster/gateway/nats/router",
		"partition/config", "partition/queue", "partition/stream", "proto/access", "proto/fault", "proto/nats", "proto/nats/jsapi",
		"proto/record",
	},
	"cluster/gateway/grpc": {
		"cluster/app", "cluster/broker", "cluster/client", "cluster/gateway/budget", "cluster/gateway/listener",
		"cluster/caller",
		"cluster/health",       // judges what the port has told
		"cluster/queues",       // makes one queue of those of a topic's partitions, and asks the port
		"cluster/subscription", // the memberships behind Consume, which ask the port
		"partition/config", "partition/machine/group", "proto/access", "proto/api/v1", "proto/api/wire", "proto/fault", "proto/record",
		"topology/plan", "topology/query",
	},
}

// anyDoor knows nothing of a member, like the standard library.
const anyDoor = "proto/backoff"

// doorsApart keeps doors from what is behind the port and from each other. Tests are free: they play what is behind.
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
