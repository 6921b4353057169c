package main

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Tools that several suites need.
var (
	diskTools  = []string{"root", "mkfs.ext4", "strace"}
	java       = []string{"javac", "mvn", "clients/java/3.9.1", "clients/java/4.4.0", "clients/kafka/3.9.1", "clients/kafka/4.4.0"}
	connectJVM = slices.Concat(java, []string{"clients/connect/4.4.0", "clients/connect-file/4.3.1"})
	python     = []string{"python-venv", "debian-python", "clients/python", "clients/python-old"}
	clients    = slices.Concat(java, python, []string{"kcat", "npm", "clients/node"})
	databases  = []string{"postgres", "mariadbd", "mysql-server"}
	servers    = slices.Concat(databases, []string{"pgbouncer", "redis-server", "mosquitto", "mongod", "influxd", "carbon-cache", "python3"})
)

// Folders that several suites depend on.
const (
	core    = "partition/... actors/... "
	storage = "state state/engine/... "
	// nodeParts is package cluster with the parts that it wires, which its tests cover.
	nodeParts = "cluster cluster/internal/appstatus cluster/internal/clocks cluster/internal/coordinators cluster/internal/damage " +
		"cluster/internal/datadir cluster/internal/directory cluster/internal/inprocess cluster/internal/linksecret " +
		"cluster/internal/listeners cluster/internal/logfold cluster/internal/metadata cluster/internal/offline cluster/internal/own " +
		"cluster/internal/peers cluster/internal/protection cluster/internal/schemaaccess cluster/internal/status " +
		"cluster/internal/storage cluster/internal/tieredstore "
	node     = nodeParts + "cluster/broker/... cluster/internal/relay/... cluster/internal/membership/... "
	kafkaAPI = "cluster/gateway/kafka/... actors/group/... actors/txn/... partition/machine/group/... partition/machine/txn/... "
	natsAPI  = "cluster/gateway/nats/... proto/nats/... partition/stream/... partition/queue/... actors/stream/... " +
		"cluster/internal/queues/... "
	tasks = "cluster/app/... cluster/host/... topology/task/... actors/task/... actors/standby/... partition/placement/... " +
		"topology/watermark actors/survey "
	security    = "cluster/security/... cluster/gateway/listener/... partition/permit/... "
	tieredReads = "cluster/internal/remotelog cluster/broker cluster/internal/relay partition/segment partition/tiered " +
		"partition/offload actors/tiering " +
		"state/objectstore/... "
	connectAPI = "cluster/worker/... actors/connector/... topology/connect/... "
)

// suite makes a step. seconds is what it takes; folders are separated by spaces.
func suite(name string, seconds int, folders string, needs []string, tests ...goTest) step {
	return step{name: name, takes: time.Duration(seconds) * time.Second, folders: strings.Fields(folders), needs: needs, tests: tests}
}

// onlyFull gives a suite the long timeout also when it is named without `full`.
func onlyFull(s step) step {
	s.when = inFull
	for i := range s.tests {
		s.tests[i].flags = append(slices.Clip(s.tests[i].flags), "-timeout="+longTimeout)
	}
	return s
}

// names is the pattern for tests that begin with one of these words, after Test.
func names(words ...string) string { return "^Test(" + strings.Join(words, "|") + ")" }

// allSuites has every test that go test ./... leaves out, and the simulations with more seeds.
func allSuites(z *sizes) []step {
	return slices.Concat(simulationSuites(z), slowSuites(), faultSuites(z), oddStoreSuites(z),
		protocolSuites(z), groupSuites(), actorCallSuites(z), answerSuites(z),
		connectorSuites(z), programSuites(z), browserSuites(), pythonSuites(z), releasedClientSuites(z), overloadSuites(), handoverSuites(),
		matrixSuites(z), mirrorSuites(z), postgresToolSuites(), icebergSuites(), chartSuites())
}

// inFakeTime runs tests of whole clusters in one process. No power is cut there, and their many fsyncs take most of the time on some
// virtual disks, so they write to memory where they can. Else more of them run at a time than there are CPUs.
func inFakeTime(t goTest) goTest {
	t.packages = "./cluster"
	if dir := memoryFolder(); dir != "" {
		t.testEnv = append(t.testEnv, "TMPDIR="+dir) // not for go test: programs may not be run from there
	} else {
		t.flags = append(t.flags, "-parallel="+strconv.Itoa(3*runtime.NumCPU()))
	}
	return t
}

// memoryFolder is a folder in memory with 4 GB of room, or empty.
func memoryFolder() string {
	const dir = "/dev/shm"
	report, _ := output(".", "df", "-Pk", dir) // without it there is no such folder
	if fields := strings.Fields(report); len(fields) > 3 {
		if free, _ := strconv.Atoi(fields[len(fields)-3]); free > 4_000_000 {
			return dir
		}
	}
	return ""
}

func simulationSuites(z *sizes) []step {
	first, sqlSeeds := "-first-seed="+strconv.Itoa(z.seed), "-seeds="+z.count("SQL_SEEDS", 6, 30)
	return []step{
		suite("sim/log", 80, "partition/... proto/record/...", nil, goTest{
			packages: "./partition/partitiontest", run: "^Test(Transaction|Erasure)?Seeds$",
			args: []string{first, "-seeds=" + z.count("SEEDS", 1000, 10_000), "-txn-seeds=" + z.count("TXN_SEEDS", 200, 1000)},
		}),
		suite("sim/tiering", 30, "partition/... state/objectstore/...", nil, goTest{
			packages: "./partition/partitiontest", run: "^TestTieredSeeds",
			args: []string{first, "-tier-seeds=" + z.count("TIER_SEEDS", 500, 10_000)},
		}),
		suite("sim/streams", 5, natsAPI, nil, goTest{
			packages: "./partition/queue ./partition/stream", run: "^Test(Share|Publishing|Copying)?Seeds$",
			args: []string{first, "-seeds=" + z.count("STREAM_SEEDS", 250, 2500)},
		}),
		suite("sim/groups", 15, "partition/machine/group/... partition/assign", nil, goTest{
			packages: "./partition/machine/group", run: "^TestManagedGroupsSimulated$",
			args: []string{"-group-first-seed=" + strconv.Itoa(z.seed), "-group-seeds=" + z.count("GROUP_SEEDS", 1500, 50_000)},
		}),
		suite("sim/rewrite", 15, "topology/sql/...", nil, goTest{
			packages: "./topology/sql/rewrite", run: "^TestRewritesKeepRows$",
			args: []string{first, "-seeds=" + z.count("REWRITE_SEEDS", 3000, 50_000)},
		}),
		suite("sim/sql", 20, "topology/... cluster/statements/... tests/sql", nil,
			goTest{packages: "./tests/sql", run: "^TestBatch$", args: []string{first, sqlSeeds}}),
		suite("sim/dataflow", 50, "topology/...", nil, goTest{
			packages: "./topology/sql/dataflow", run: "^Test(ResultEqualsSelect|CombinedWindows)",
			args: []string{"-first-view-seed=" + strconv.Itoa(z.seed), "-view-seeds=" + z.count("DATAFLOW_SEEDS", 15, 300)},
		}),
		suite("sql/fan-out", 25, "topology/sql/dataflow/... cluster/statements/...", nil,
			goTest{packages: "./topology/sql/dataflow ./cluster/statements", run: "^TestViewLimitsFanOut$"}),
		suite("sim/sql-time", 40, "topology/...", nil,
			goTest{packages: "./topology/sql/dataflow", run: "^TestMany(Statements|TimedViews)"}),
		suite("sql/queries", 10, "topology/sql/...", []string{"postgres"},
			goTest{packages: "./topology/sql/bind"}),
		suite("sim/sql-views", 40, "topology/... tests/sql/random", []string{"postgres"},
			goTest{packages: "./topology/sql/batch"}, goTest{packages: "./tests/sql/random", skip: "WithPostgres$"},
			goTest{packages: "./tests/sql/random", run: "WithPostgres$", args: []string{first, "-seeds=" + z.count("VIEW_SEEDS", 30, 500)}}),
		suite("sql/expressions", 20, "topology/sql/... tests/sqlexpr", []string{"postgres"}, goTest{
			packages: "./tests/sqlexpr", args: []string{first, "-seeds=" + z.count("EXPRESSION_SEEDS", 6, 100)},
		}),
		suite("sim/event-time", 45, tasks+"topology/... cluster/statements/...", nil, inFakeTime(goTest{
			run: "^TestEventTime", args: []string{first, "-event-time-seeds=" + z.count("EVENT_TIME_SEEDS", 20, 400)},
		})),
		suite("chaos", 60, core+node, nil, inFakeTime(goTest{
			run:  "^Test(Chaos|TransactionsUnderFaults)$",
			args: []string{first, "-chaos-seeds=" + z.count("CHAOS", 60, 2000), "-transaction-seeds=" + z.count("TXN_CHAOS", 4, 100)},
		})),
		suite("sim/balancer", 30, "partition/placement actors/controller", nil,
			goTest{packages: "./partition/placement", run: "^TestBalancerComesToRest$",
				args: []string{"-balance-seeds=" + z.count("BALANCE_SEEDS", 300, 5000)}},
			inFakeTime(goTest{run: "^TestQuietHour$"})),
		suite("sim/actors", 20, "topology/...", nil, goTest{
			packages: "./topology/actor", run: "^TestRandom", args: []string{first, "-seeds=" + z.count("ACTOR_SEEDS", 100, 3000)},
		}),
		suite("sim/lease", 20, "partition/placement/... actors/controller", nil, goTest{
			packages: "./partition/placement/lease", run: "^TestSeeds$", args: []string{first, "-seeds=" + z.count("LEASE_SEEDS", 500, 10_000)},
		}),
		suite("moves", 30, tasks, nil, inFakeTime(goTest{
			run: "^Test(RandomMoves|HostsComeAndGo)$",
			args: []string{
				first, "-move-seeds=" + z.count("MOVES", 30, 200), "-coming-and-going=" + z.duration("COMING_AND_GOING", "1m", "10m"),
			},
		})),
	}
}

// slowSuites have the tests that begin with integration.Only, in packages whose other tests are part of go test ./....
func slowSuites() []step {
	const gateways = "cluster/gateway/grpc cluster/gateway/http/restproxy cluster/gateway/kafka cluster/client/remote actors/link"
	return []step{
		suite("slow/engine", 25, storage, nil, goTest{packages: "./state/engine/...", onlyMarked: true}),
		suite("slow/gateways", 40, gateways+" cluster/client", []string{"kcat"},
			goTest{packages: "./" + strings.ReplaceAll(gateways, " ", " ./"), onlyMarked: true}),
		suite("slow/http-api", 30, "cluster/gateway/http/api cluster/gateway/http/backups cluster/security", nil,
			goTest{packages: "./cluster/gateway/http/api", onlyMarked: true}),
		suite("slow/cli", 40, "cmd/millstream cmd/millstream/cli", nil,
			goTest{packages: "./cmd/millstream ./cmd/millstream/cli", onlyMarked: true}),
		suite("objectstore", 40, "state/objectstore/... tests/servers/...", []string{"weed"}, goTest{packages: "./state/objectstore/s3"}),
		suite("encryption", 70, "state/objectstore/... cluster/backup/... actors/tiering tests/encryption/...",
			[]string{"weed", "kcat", "python3-cryptography", "commit/6a023fc3"},
			goTest{packages: "./tests/encryption", flags: []string{"-parallel=5"}}),
		suite("slow/gate", 15, "tests/gate tests/integration .ci", []string{"gcc"}, goTest{packages: "./tests/gate", onlyMarked: true}),
		suite("race/cluster", 240, nodeParts, []string{"gcc"}, underRace(inFakeTime(goTest{onlyMarked: true}))),
		onlyFull(suite("race/suites", 0, "", slices.Concat(diskTools, servers, []string{"gcc", "kcat"}), underRace(goTest{
			packages: "./...", skip: names("Python"), env: []string{"FOREIGN_CLIENTS="}, // programs in other languages show the detector nothing
		}))),
	}
}

// faultSuites run the real binary on a real disk: killed, its power cut, its files damaged, its network cut.
func faultSuites(z *sizes) []step {
	const backups = "cluster/backup/... cluster/gateway/http/backups partition partition/machine/... state/objectstore/... tests/backups"
	kills, seed := "-kills="+z.count("KILLS", 8, 100), "-seed="+strconv.Itoa(z.seed)
	real := func(run, skip string, args ...string) goTest {
		return goTest{packages: "./tests/real", run: run, skip: skip, args: append(args, "-long", kills)}
	}
	disk := func(run, skip string) goTest {
		args := []string{kills, seed, "-cuts=" + z.count("CUTS", 8, 100), "-flips=" + z.count("FLIPS", 60, 1000)}
		return goTest{packages: "./tests/fault", run: run, skip: skip, args: args}
	}
	var (
		clusters = []string{"KillMembersOfCluster", "CutOffLeaders", "FrozenLeaders", "Embedded", "OlderCopy", "Strangers"}
		state    = []string{"Bank", "WordCount", "Sums", "State", "Transformer", "TasksMove", "SQL"}
		secured  = []string{"Certificate", "Crowd", "Secrets", "HasFinds", "Secured", "Storm"}
		upgrades = []string{"RollingUpgrade", "UpgradeFromRelease", "HeldUpgrade"}
		network  = []string{"root", "ip"}
		releases = []string{"commit/" + release2, "commit/" + release3}
	)
	victims := "-victims=" + z.count("VICTIMS", 1, 5)
	const real3 = " tests/real tests/harness tests/stateful tests/internal/writeload"
	const formats = core + node + "proto/disk/... state/... topology/... cluster/backup/... cluster/statements/... cluster/worker/... " +
		"cluster/internal/workerapps/... cluster/internal/registry/... cluster/internal/queues/... cluster/security/... cluster/internal/... " +
		"cluster/connectors/... cluster/app/... cluster/internal/jobs proto/record tests/stored"
	return []step{
		suite("tiering/reads", 60, tieredReads, []string{"weed"}, goTest{packages: "./tests/tiering", skip: names("Outage", "Damage")}),
		suite("tiering/faults", 55, tieredReads, []string{"weed"}, goTest{
			packages: "./tests/tiering", run: names("Outage", "Damage"), args: []string{"-outage=" + z.count("OUTAGE_SECONDS", 5, 600) + "s"},
		}),
		suite("backups/load", 50, backups, []string{"weed"}, goTest{
			packages: "./tests/backups", run: names("UnderLoad", "Cut"), args: []string{"-cuts=" + z.count("BACKUP_CUTS", 4, 50)},
		}),
		suite("backups/restores", 70, backups, []string{"weed"},
			goTest{packages: "./tests/backups", skip: names("UnderLoad", "Cut"), flags: []string{"-parallel=4"}},
			goTest{packages: "./tests/stored", run: names("StoredBackupContinues")}),
		suite("faults/kills", 20, storage+core+real3+" tests/smoke", nil,
			goTest{packages: "./tests/smoke", run: names("KillUnderLoad"), args: []string{kills}},
			real("", names(slices.Concat(clusters, state, secured, upgrades, []string{"Operator", "ManyPartitions"})...))),
		suite("faults/cluster", 60, core+node+real3, network, real(names(clusters...), "")),
		suite("faults/partitions", 50, core+node+real3, nil,
			real(names("ManyPartitions"), "", "-partitions="+z.count("PARTITIONS", 3000, 10_000))),
		suite("faults/state", 80, tasks+"state/engine/statedb cluster/statements/..."+real3, network, real(names(state...), "")),
		suite("faults/sql-views", 120, "topology/sql/... cluster/statements/... cluster/gateway/postgres/... tests/sql/...", []string{"postgres"},
			goTest{packages: "./tests/sql/node", args: []string{fmt.Sprint("-first-seed=", z.seed), "-seeds=" + z.count("NODE_VIEW_SEEDS", 1, 10)}}),
		suite("faults/security", 40, security+real3, nil, real(names(secured...), "")),
		suite("faults/power", 40, storage+"tests/fault", diskTools, disk(names("PowerCut", "KillWhile"), "")),
		suite("faults/bits", 40, storage+"tests/fault", diskTools, disk(names("BitFlips"), "")),
		suite("faults/disk", 50, storage+"tests/fault", diskTools, disk("", names("PowerCut", "KillWhile", "BitFlips"))),
		suite("upgrade/rolling", 60, core+node+"proto/peer/... cluster/worker/... cluster/statements/..."+real3, releases,
			real(names("UpgradeFromRelease"), "")),
		suite("upgrade/held", 80, natsAPI+formats+real3, releases, real(names("HeldUpgrade"), names("HeldUpgradeOfOneNode"))),
		suite("operator/runbooks", 150, core+node+"cmd/millstream/cli"+real3, nil, real(names("OperatorRe"), "", victims)),
		suite("operator/healing", 230, core+node+real3, append(network, "mkfs.ext4"), real(names("OperatorSees"), "", victims)),
		suite("operator/repair", 30, storage+core+node+"cluster/internal/repair"+real3, nil,
			real(names("OperatorNeedsNoRepair"), "", "-repair"+seed)),
		suite("upgrade/damage", 60, storage+"cluster/internal/repair"+real3, releases,
			real(names("DamageInMixedCluster", "LossInMixedCluster"), "")),
		suite("operator/growing", 170, core+node+real3, nil, real(names("OperatorGrows"), "", victims)),
		suite("operator/upgrade", 130, core+node+real3, []string{"commit/" + release2}, real(names("OperatorUpgrades"), "", victims)),
		// The last commit without transactions: its nodes must hold back what they do not know.
		onlyFull(suite("upgrade/no-transactions", 0, "", []string{"commit/8434e65"}, real(names("RollingUpgrade"), "", "-upgrade-from=8434e65"))),
	}
}

// actorCallSuites call virtual actors from outside, also while what runs them is killed.
func actorCallSuites(z *sizes) []step {
	const folders = "topology/actor/... cluster/internal/calls "
	const gateways = "cluster/gateway/http/actorapi cluster/gateway/nats/actorapi "
	bank := func(word string) goTest {
		args := []string{"-bank-seed=" + strconv.Itoa(z.seed), "-bank-crashes=" + z.count("BANK_CRASHES", 4, 40)}
		return goTest{packages: "./tests/bank", run: names(word), args: args}
	}
	return []step{
		suite("actors/calls", 50, folders+gateways+"tests/calls tests/counter", java,
			goTest{packages: "./tests/calls"}, goTest{packages: "./tests/security", run: names("ActorCalls")}),
		suite("actors/operations", 45, folders+tasks+"tests/actorops", nil,
			goTest{packages: "./tests/actorops", args: []string{"-waiting=" + z.count("WAITING", 50_000, 1_000_000)}}),
		suite("actors/workers", 45, folders+"cluster/internal/workerapps/... cluster/internal/reconcile tests/workers/...", nil,
			goTest{packages: "./tests/workers", skip: names("Released", "PublicNames", "Captured"), flags: []string{"-parallel=4"}}),
		suite("actors/captured", 20, "cluster/internal/workerapps cluster/internal/schemajson",
			[]string{"postgres", "python-venv", "python/newest"},
			goTest{packages: "./tests/workers", run: names("Captured")}),
		suite("actors/bank-nodes", 50, folders+tasks+"tests/bank", nil, bank("Nodes|Checker")),
		suite("actors/bank-jobs", 90, folders+tasks+"tests/bank", java, bank("JobOn")),
	}
}

// groupSuites test the groups of KIP-848 and KIP-932 from outside. Those on Apache Kafka check the tests, not Millstream.
func groupSuites() []step {
	const folders = kafkaAPI + "actors/wake partition/assign tests/groups/... "
	const queues = "partition/queue/... partition/stream/... actors/stream/... cluster/internal/queues/..."
	scenarios := func(words ...string) goTest { return goTest{packages: "./tests/groups", run: names(words...)} }
	workers := slices.Concat(java, python)
	return []step{
		suite("groups/protocol", 50, folders+queues, nil, goTest{packages: "./tests/groups/protocol", skip: names("ApacheKafka")}),
		suite("groups/acls", 10, folders+security+"tests/security", nil, goTest{packages: "./tests/security", run: names("KafkaPattern")}),
		suite("groups/consumer", 70, folders, workers, scenarios("MillstreamConsumerGroups", "Checkers")),
		suite("groups/migration", 80, folders, workers, scenarios("MillstreamMigration")),
		suite("groups/share", 30, folders+queues, workers, scenarios("MillstreamShareGroups")),
		onlyFull(suite("groups/apache-kafka", 0, "", workers, goTest{packages: "./tests/groups/...", run: names("ApacheKafka")})),
	}
}

// protocolSuites run other teams' clients and tests, unmodified.
func protocolSuites(z *sizes) []step {
	foreign := func(run, skip string) goTest { return goTest{packages: "./tests/foreign", run: run, skip: skip} }
	franzGo := func(run string) goTest {
		return goTest{packages: "./tests/conformance", run: run, args: []string{"-franz-go=" + z.count("FRANZ_GO", 50_000, 500_000)}}
	}
	var (
		groups       = []string{"Groups", "MembersOfClusterDie"}
		transactions = []string{"Transactions", "AbandonedTransactions", "KcatTransactions", "Streams"}
		connect      = []string{"ApacheKafkaConnect", "KafkaConnectPy", "Consoles", "Envelopes", "Converted", "Transforms"}
		secured      = []string{"Secured", "KafkaTools"}
		operations   = []string{"AdminTools", "FalseDataLoss"}
		single       = []string{"OpenSearch", "PostgresClients", "Kafka4Tools"} // each has a suite of its own
	)
	const (
		own     = " tests/foreign/... tests/kafkaserver"
		restAPI = " cluster/gateway/http/restproxy/... cluster/gateway/http/registry/... cluster/gateway/http/ksql/..." +
			" cluster/gateway/http/internal/... cluster/gateway/grpc/... cluster/internal/registry/... state/schema/..."
	)
	return []step{
		suite("conformance/kafka", 45, kafkaAPI+"tests/conformance", []string{"kcat"},
			goTest{packages: "./tests/conformance", skip: names("FranzGo")}),
		suite("conformance/franz-go", 100, kafkaAPI+"tests/conformance", nil, franzGo("^TestFranzGoSuite$")),
		onlyFull(suite("conformance/franz-go-kills", 0, "", nil, franzGo("^TestFranzGo.*WhileMembersDie$"))),
		suite("foreign/go", 70, kafkaAPI+own, []string{"modules/tests/foreign/golang"}, goTest{dir: "tests/foreign/golang", packages: "./..."}),
		suite("foreign/records", 90, kafkaAPI+natsAPI+own+restAPI, clients,
			foreign("", names(slices.Concat(groups, transactions, connect, secured, operations, single)...))),
		suite("foreign/postgres", 40, "cluster/gateway/postgres/... cluster/statements/... topology/sql/..."+own,
			[]string{"postgres", "python-venv", "javac", "mvn", "clients/python-postgres", "clients/jdbc/42.7.13"},
			foreign(names("PostgresClients"), ""),
			goTest{packages: "./cluster/gateway/postgres/... ./topology/sql/pgcatalog"}),
		suite("foreign/groups", 130, kafkaAPI+own, clients, foreign(names(groups...), "")),
		suite("foreign/transactions", 80, kafkaAPI+own, clients, foreign(names(transactions...), "")),
		suite("foreign/secured", 60, kafkaAPI+security+own, clients, foreign(names(secured...), "")),
		suite("foreign/operations", 70, kafkaAPI+own, slices.Concat(java, []string{"clients/tools/4.4.0"}), foreign(names(operations...), "")),
		suite("foreign/tools", 70, kafkaAPI+own+" partition/config", slices.Concat(java, []string{"clients/tools/4.4.0"}),
			foreign(names("Kafka4Tools"), "")),
		suite("foreign/connect", 60, connectAPI+"cluster/gateway/http/connect/... cluster/gateway/http/internal/... tests/connectworker"+own,
			slices.Concat(clients, connectJVM, []string{"postgres"}), foreign(names(connect...), "")),
		{name: "fuzz/kafka", takes: 90 * time.Second, folders: []string{"cluster/gateway/kafka"}, run: func(g *gate) error {
			return g.fuzzFolders(z.duration("SERVED_FUZZTIME", "15s", "10m"), "cluster/gateway/kafka")
		}},
		suite("nats/faults", 110, natsAPI+"tests/nats", []string{"nats"}, goTest{
			packages: "./tests/nats", skip: "^Test(Suite$|Move|Backup)",
			args: []string{"-kills=" + z.count("KILLS", 8, 100), "-idle=10000", "-erase"},
		}),
		suite("nats/moves", 120, natsAPI+"tests/nats cluster/connectors/nats cluster/mirror cluster/worker/... cluster/internal/streamarchive",
			[]string{"nats"}, goTest{packages: "./tests/nats", run: "^Test(Move|Backup)"}),
		suite("nats/suite", 140, natsAPI+"tests/nats", nil, goTest{
			packages: "./tests/nats", run: "^TestSuite$", flags: []string{"-parallel=" + strconv.Itoa(3*runtime.NumCPU())},
			args: []string{"-suite", "-data-in=" + memoryFolder()},
		}),
		suite("nats/suite-three", 110, natsAPI+"tests/nats", nil, goTest{
			packages: "./tests/nats", args: []string{"-suite", "-suite-nodes=3"},
			run: "^TestSuite$//^Test(Consumer(Overflow|Pinned|Unpin|Prioritized)|KeyValueRePublish|.*(Schedule|Mirror|Source).*)$",
		}),
	}
}

// connectorSuites give each connector its own server only: its tests, and its scenario under kills of the node.
func connectorSuites(z *sizes) (suites []step) {
	const (
		pipelines = "tests/connect tests/servers/... tests/capturing cmd/millstream/plugins "
		copying   = "cluster/connectors/capture cluster/connectors/postgres cluster/connectors/mysql cluster/connectors/sql/..."
	)
	kills := []string{"-kills=" + z.count("CONNECT_KILLS", 8, 50)}
	for _, c := range []struct {
		name, scenarios, shared string
		needs                   []string
	}{
		{"postgres", "postgres", "capture", []string{"postgres"}},
		{"mysql", "mysql", "capture", []string{"mariadbd"}},
		{"sql", "sql", "", databases},
		{"mongodb", "mongodb", "", []string{"mongod"}},
		{"redis", "redis", "messages", []string{"redis-server"}},
		{"mqtt", "mqtt", "messages", []string{"mosquitto"}},
		{"nats", "nats", "messages", nil},
		{"kafka", "kafka", "", []string{"javac", "mvn", "apicurio"}},
		{"s3", "s3", "", nil},
		{"file", "file|generator", "generator", nil},
		{"exec", "exec", "", []string{"python3"}},
		{"http", "http|webhook", "web", nil},
		{"influxdb", "", "series", []string{"influxd"}},
		{"graphite", "", "series", []string{"carbon-cache"}},
	} {
		folder := "cluster/connectors/" + c.name + "/..."
		s := suite("connectors/"+c.name, 20, folder, c.needs, goTest{packages: "./" + folder})
		if c.shared != "" {
			s.folders = append(s.folders, "cluster/connectors/"+c.shared)
		}
		if c.scenarios != "" {
			s.tests = append(s.tests, goTest{packages: "./tests/connect", run: "^TestKills$/^(" + c.scenarios + ")$", args: kills})
		}
		suites = append(suites, s)
	}
	return append(suites,
		suite("connectors/opensearch", 30, "cluster/connectors/opensearch cluster/connectors/web",
			[]string{"javac", "mvn", "clients/opensearch/2.19.1"}, goTest{packages: "./tests/foreign", run: names("OpenSearch")}),
		suite("connectors/pipelines", 150, connectAPI+pipelines, servers,
			goTest{packages: "./tests/connect",
				skip: names("DatabaseTypes", "Copies", "RandomCopy", "StoredBy", "Captured", "History", "Compared",
					"TPCH", "Answers", "RandomAnswers", "ReleasedViews", "KafkaAuthentication"), args: kills}),
		suite("connectors/authentication", 60, "cluster/connectors/kafka tests/kafkaserver", []string{"javac", "mvn", "clients/kafka/4.4.0"},
			goTest{packages: "./tests/connect", run: names("KafkaAuthentication")}),
		suite("connectors/history", 320, connectAPI+pipelines+"cluster/connectors/... cluster/internal/history cluster/backup/...",
			append([]string{"commit/" + release3, "weed", "mongod", "redis-server"}, databases...),
			goTest{packages: "./tests/connect", run: names("History")}),
		suite("connectors/views", 240, "topology/sql/debezium cluster/statements cluster/connectors/capture tests/connect "+
			"cluster/worker cluster/connectors/sql cluster/connectors/mongodb", append([]string{"mongod"}, databases...),
			goTest{packages: "./tests/connect", run: names("Captured")}),
		suite("connectors/comparisons", 90, "tests/connect cluster/worker/... cluster/internal/capturestate "+copying, databases,
			goTest{packages: "./tests/connect", run: names("Compared")}),
		suite("sql/types", 60, "topology/sql/... cluster/connectors/capture cluster/connectors/postgres cluster/connectors/mysql",
			append([]string{"postgres-newest"}, databases...),
			goTest{packages: "./tests/connect", run: names("DatabaseTypes")}),
		suite("sql/tpch", 90, "topology/sql/... cluster/statements/... tests/sql/tpch", []string{"postgres"},
			goTest{packages: "./tests/connect", run: names("TPCH")}),
		suite("connectors/copies", 150, connectAPI+pipelines+copying,
			append([]string{"postgres-newest"}, databases...),
			goTest{packages: "./tests/connect", run: names("Copies", "RandomCopy"),
				args: []string{fmt.Sprint("-seed=", z.seed), "-steps=" + z.count("COPY_STEPS", 300, 5000)}}),
		suite("connectors/upgrade", 120, copying, append([]string{"commit/" + release2, "commit/" + release3}, databases...),
			goTest{packages: "./tests/connect", run: names("StoredBy")}))
}

// icebergSuites have other programs read Iceberg tables, and run the client of an external catalog.
func icebergSuites() []step {
	const folders = "cluster/connectors/iceberg/... cluster/internal/iceberg cluster/internal/lake/... tests/lakereaders/... tests/iceberg"
	const packages = "./tests/lakereaders ./tests/iceberg ./cluster/connectors/iceberg/internal/rest"
	needs := []string{"weed", "postgres", "python-venv", "python/lakereaders"}
	return []step{
		suite("iceberg/readers", 240, folders, append([]string{"mongod"}, needs...), goTest{packages: packages, skip: names("Spark")}),
		suite("iceberg/spark", 360, folders, append(needs, "java-17", "mvn", "python/spark"),
			goTest{packages: "./tests/lakereaders ./tests/iceberg", run: names("Spark")}),
	}
}

// programSuites run jobs, the console, what is deployed, and the smoke tests of examples and benchmarks.
func programSuites(z *sizes) []step {
	jobs := func(run, skip string, args ...string) goTest {
		return goTest{packages: "./tests/jobs", run: run, skip: skip, args: append(args, "-long",
			"-kills="+z.count("JOB_KILLS", 3, 10), "-scenarios="+z.count("JOB_SCENARIOS", 12, 100), "-scenario-seed="+strconv.Itoa(z.seed))}
	}
	cross := func(system, arch string) step {
		return step{name: "cross/" + system, takes: 4 * time.Minute, run: func(g *gate) error {
			return g.command(".", append(compilerMemory, "GOOS="+system, "GOARCH="+arch),
				"go", "build", "-o", os.DevNull, "./cmd/millstream", "./cluster/...", "./topology/...", "./state/...")
		}}
	}
	return []step{
		suite("jobs/programs", 140, tasks+"tests/jobs/...", slices.Concat(java, python),
			jobs("", "^Test(MemberIsLost|Application.*|Released.*)$")),
		suite("jobs/applications", 90, tasks+"cluster/internal/jobs cluster/observe/... tests/jobs/...",
			slices.Concat(java, []string{"clients/tools/4.4.0", "promtool"}), jobs("^TestApplication", "")),
		suite("jobs/kafka", 30, "cluster/host/... cmd/millstream/load", java, goTest{packages: "./cluster/host/kafka ./cmd/millstream/load"}),
		onlyFull(suite("jobs/lost-nodes", 0, "", nil, jobs(names("MemberIsLost"), "", "-lose-members"))),
		suite("release/deploy", 20, "cmd/millstream/deploy/... cluster/observe/...",
			[]string{"promtool", "docker-compose", "python-venv", "kubernetes-validate", "systemd-analyze"},
			goTest{packages: "./cmd/millstream/deploy"}),
		suite("release/packages", 150, "cmd/release/... cmd/millstream/deploy/... tests/release",
			[]string{"root", "modules/.", "modules/cmd/release", "helm", "python-venv", "python/newest"},
			goTest{packages: "./tests/release", skip: names("Workflows"), args: []string{"-release"}}),
		suite("release/workflows", 10, ".github/... tests/release", []string{"actionlint", "shellcheck"},
			goTest{packages: "./tests/release", run: names("Workflows")}),
		suite("examples", 120, "cmd/examples/...", []string{"python3", "postgres", "pgbouncer"},
			goTest{packages: "./cmd/examples/...", skip: names("Python")}),
		suite("tutorial", 30,
			"docs/start/tutorial.md tests/tutorial cmd/millstream/cli cluster/connectors/postgres cluster/statements/... cluster/host/... "+
				"cluster/connectors/iceberg/...",
			[]string{"postgres", "python-venv", "python/lakereaders"}, goTest{packages: "./tests/tutorial"}),
		suite("benchmarks/own", 210, "benchmarks/... cmd/millstream/load tests/harness",
			slices.Concat(connectJVM, []string{"root", "postgres", "weed", "duckdb", "clients/mirrormaker/4.3.1"},
				[]string{"python-venv", "python/lakereaders"}),
			goTest{packages: "./benchmarks/...", skip: names("Python")}),
		suite("benchmarks/peers", 270, "benchmarks/peers/... cmd/millstream/load tests/harness",
			slices.Concat(java, []string{"clients/tools/4.4.0", "modules/benchmarks/peers", "redis-server"}),
			goTest{dir: "benchmarks/peers", packages: "./..."}),
		cross("darwin", "arm64"), cross("windows", "amd64"),
	}
}
