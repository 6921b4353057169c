package lint

import (
	"fmt"
	"slices"
	"sort"
	"strings"
)

// layer gives every top-level folder its height. A package imports lower folders and its own; partition and
// topology stand side by side and never meet.
var layer = map[string]int{
	"proto": 0, "state": 1, "partition": 2, "topology": 2, "actors": 3, "cluster": 4, "cmd": 5,
	"benchmarks": 6, "tests": 6,
}

// testPackages are imported by tests, by the folders tests and benchmarks, and by each other.
var testPackages = []string{
	"state/engine/enginetest", "state/statetest", "partition/partitiontest", "topology/topologytest", "tests/harness",
	"tests/stateful", "proto/promise", "actors/link/linktest", "actors/link/mem", "topology/batchtest",
	"tests/connectworker",
	"tests/kafkaserver", "cluster/security/login/logintest", "topology/connect/connecttest", "tests/servers",
	"cluster/gateway/http/router/routertest",
	"state/objectstore/objectstoretest", "cluster/clustertest", "tests/reference", mirrorSiteTest,
}

// realServers start the real binary and other systems, and check what those hold. Any test and any benchmark may use them.
var realServers = []string{
	"tests/harness", "tests/servers", "tests/kafkaserver", "tests/connectworker", "tests/capturing", "tests/integration",
	"tests/counter", "tests/servers/mongoserver", "tests/servers/seaweedfs", "tests/sql/tpch", "tests/lakereaders",
	"tests/reference", // it starts nothing, but the tests of every layer use it
}

// clientState is what topology may know of state: it links no engine.
var clientState = []string{"state", "state/serde", "state/mem"}

// kinds are the folders of actors that hold one actor kind each.
var kinds = []string{
	"actors/replica", "actors/group", "actors/txn", "actors/controller", "actors/task", "actors/standby",
	"actors/global", "actors/stream", "actors/connector", "actors/query", "actors/registry",
}

// owner says which folders may import what. A pattern ends in /... when it covers the folders below.
type owner struct {
	what  string   // import path, it and everything below it
	may   []string // folders
	tests bool     // any *_test.go too
}

const (
	kafkaConnector = "cluster/connectors/kafka/..."
	mirrorSiteTest = "cluster/connectors/kafka/internal/sitetest"
)

// owners is checked in order: the first row that covers an import decides.
var owners = []owner{
	{what: "github.com/asynkron/protoactor-go", may: []string{"actors"}},
	{what: "github.com/dgraph-io/badger", may: []string{"state/engine/...", "benchmarks/statestore"}},
	{what: "go.etcd.io/raft/v3/raftpb", may: []string{"partition/...", "actors/link/..."}},
	{what: "go.etcd.io/raft", may: []string{"partition/..."}},
	{what: "github.com/twmb/franz-go/pkg/kmsg", tests: true,
		may: []string{"cluster/gateway/kafka/...", "cluster/host/...", kafkaConnector, "cmd/examples/...", "tests/...", "benchmarks/..."}},
	{what: "github.com/twmb/franz-go/pkg/kfake", tests: true,
		may: []string{mirrorSiteTest, "tests/...", "benchmarks/..."}},
	{what: "github.com/twmb/franz-go", tests: true,
		may: []string{"cluster/host/...", kafkaConnector, "cmd/...", "tests/...", "benchmarks/..."}},
	{what: "github.com/nats-io/nats-server", may: []string{"benchmarks/peers/...", "tests/connect", "tests/nats"}},
	{what: "github.com/nats-io", tests: true, may: []string{
		"cluster/connectors/nats", "cmd/...", "tests/...", "benchmarks/...",
	}},
	{what: "github.com/gobwas/ws", may: []string{"cluster/gateway/nats", "tests/..."}},
	{what: "github.com/jackc", tests: true, may: []string{
		"cluster/connectors/postgres", "cluster/connectors/sql/...", "cluster/gateway/postgres/...",
		"cmd/examples/...", "tests/...", "benchmarks/...",
	}},
	{what: "github.com/go-sql-driver/mysql", tests: true, may: []string{
		"cluster/connectors/sql/...", "cluster/connectors/mysql", "tests/...",
	}},
	{what: "github.com/go-mysql-org/go-mysql", may: []string{"cluster/connectors/mysql"}},
	{what: "modernc.org", tests: true, may: []string{"cluster/connectors/sql/...", "cmd/examples/..."}},
	{what: "go.mongodb.org", tests: true, may: []string{"cluster/connectors/mongodb", "tests/servers/mongoserver"}},
	{what: "github.com/minio/minio-go", tests: true, may: []string{
		"cluster/connectors/s3", "state/objectstore/s3", "state/objectstore/s3client", "tests/servers/seaweedfs",
	}},
	{what: "github.com/johannesboyne/gofakes3", tests: true, may: []string{"tests/..."}},
	{what: "github.com/eclipse/paho.golang", tests: true, may: []string{"cluster/connectors/mqtt"}},
	{what: "github.com/gomodule/redigo", tests: true, may: []string{"cluster/connectors/redis"}},
	{what: "github.com/expr-lang/expr", may: []string{"topology/connect/transform/expression"}},
	{what: "github.com/anishathalye/porcupine", tests: true, may: []string{"tests/..."}},
	{what: "github.com/coreos/go-oidc", may: []string{"cluster/security/login"}},
	{what: "github.com/go-jose/go-jose", may: []string{"cluster/security/login/..."}},
	{what: "github.com/xdg-go/scram", tests: true, may: []string{"tests/...", "benchmarks/..."}},
	{what: "github.com/twmb/avro", may: []string{"state/schema/avro", "state/serde/avro", "cluster/connectors/iceberg/internal/manifest"}},
	{what: "github.com/bufbuild/protocompile", may: []string{"state/schema/protobuf"}},
	{what: "github.com/santhosh-tekuri/jsonschema", may: []string{
		"state/schema/jsonschema", "state/serde/jsonschema", "cluster/statements/schemaformat", "cluster/gateway/http/router/routertest",
	}},
	{what: "github.com/prometheus/common", tests: true, may: []string{"cluster/observe/..."}}, // its parser checks what is served
	{what: "github.com/prometheus", may: []string{"cluster/observe/..."}},
	{what: "go.opentelemetry.io", may: []string{"cluster/observe/..."}},
	{what: "google.golang.org/grpc", tests: true, may: []string{
		"proto/api/...", "cluster/gateway/grpc/...", "cluster/client/remote/...", "tests/...", "benchmarks/...",
		"proto/peer/...", "actors/link/...", // what members say to each other
	}},
	{what: "google.golang.org/genproto", tests: true, may: []string{
		"proto/api/...", "cluster/gateway/grpc/...", "cluster/client/remote/...",
	}},
	{what: "github.com/HdrHistogram/hdrhistogram-go", may: []string{"benchmarks/...", "cmd/..."}},
	{what: "github.com/vbauerster/mpb", may: []string{"cmd/..."}},
	{what: "github.com/urfave/cli", may: []string{"cmd/..."}},
	{what: "github.com/knadh/koanf", may: []string{"cmd/..."}},
	{what: "github.com/goccy/go-yaml", may: []string{"cmd/..."}},
	{what: module + "/state/engine", tests: true, may: []string{
		"state/engine/...", "cluster/...", "benchmarks/...", "tests/...", "partition/partitiontest/...",
	}},
}

// covers reports whether an import path is what or lies below it, also in another major version.
func covers(what, to string) bool { return to == what || strings.HasPrefix(to, what+"/") }

func mayImport(dir string, may []string) bool {
	for _, m := range may {
		below, wide := strings.CutSuffix(m, "/...")
		if dir == m || wide && inFolders(dir, []string{below}) {
			return true
		}
	}
	return false
}

// local returns the folder of an import of this module.
func local(to string) (dir string, ok bool) {
	if to == module {
		return ".", true
	}
	return strings.CutPrefix(to, module+"/")
}

func top(dir string) string {
	t, _, _ := strings.Cut(dir, "/")
	return t
}

func sortedImports(s *source) []string {
	var to []string
	for _, p := range s.imports {
		to = append(to, p)
	}
	sort.Strings(to)
	return to
}

func importOrder(s *source) []finding {
	var out []finding
	for _, to := range sortedImports(s) {
		dir, ok := local(to)
		if !ok || (s.test || s.under("benchmarks")) && slices.Contains(realServers, dir) {
			continue
		}
		if why := wrongWay(s.dir, dir); why != "" {
			out = append(out, finding{"import-order", s.path, dir, "imports " + dir + ": " + why})
		}
	}
	return out
}

// wrongWay says why a package in folder from must not import a package in folder to; "" if it may.
func wrongWay(from, to string) string {
	a, b := top(from), top(to)
	la, known := layer[a]
	if !known {
		return fmt.Sprintf("%s is no top-level folder of the layout", a)
	}
	lb, known := layer[b]
	if !known {
		return fmt.Sprintf("%s is no top-level folder of the layout", b)
	}
	switch {
	case a == b:
		return ""
	case a == "topology" && b == "state" && !slices.Contains(clientState, to):
		return "topology imports only proto, itself and what links no engine of state"
	case lb > la:
		return "it lies above"
	case lb == la:
		return "it stands beside, they never meet"
	}
	return ""
}

func onlyImporter(s *source) []finding {
	var out []finding
	for _, to := range sortedImports(s) {
		if dir, ok := local(to); ok && inFolders(dir, testPackages) {
			mine := s.test || s.under("tests", "benchmarks") || s.under(testPackages...)
			if !mine {
				out = append(out, finding{"only-importer", s.path, dir, "imports " + dir + ", which is for tests"})
			}
			continue
		}
		for _, o := range owners {
			if !covers(o.what, to) {
				continue
			}
			if !mayImport(s.dir, o.may) && !(s.test && o.tests) {
				out = append(out, finding{"only-importer", s.path, to,
					fmt.Sprintf("imports %s, only %s may", to, strings.Join(o.may, ", "))})
			}
			break
		}
	}
	return out
}

func kindsApart(s *source) []finding {
	var out []finding
	if !s.under(kinds...) {
		return nil
	}
	for _, to := range sortedImports(s) {
		dir, ok := local(to)
		if ok && inFolders(dir, kinds) && kindOf(dir) != kindOf(s.dir) {
			out = append(out, finding{"kinds-apart", s.path, dir, "imports the kind " + dir})
		}
	}
	return out
}

// kindOf returns actors/<kind> of a folder at or below it.
func kindOf(dir string) string {
	for _, k := range kinds {
		if inFolders(dir, []string{k}) {
			return k
		}
	}
	return ""
}
