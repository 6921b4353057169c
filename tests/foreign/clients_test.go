//go:build integration

package foreign

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
)

// client is one library that is run against a member.
type client struct {
	name     string
	codecs   []string
	balancer []string // names of assignment strategies, as the library spells them
	admin    []string // the steps that its administrator must say ok to; an old release lacks most of them
	command  func(t *testing.T, c *client) func(args ...string) *exec.Cmd
}

var everyCodec = []string{"none", "gzip", "snappy", "lz4", "zstd"}

var everyStep = []string{"create", "describe", "configs", "offsets", "groups", "delete"}

// javaStrategies are the classes of assignors, without their package.
var javaStrategies = []string{"CooperativeStickyAssignor", "RangeAssignor"}

// clients are the newest release of each library and the oldest that many still run. Faults hide behind either alone.
func clients() []client {
	return []client{
		{"java-3.9.1", everyCodec, javaStrategies, everyStep, javaOf("3.9.1")},
		{"java-4.4.0", everyCodec, javaStrategies, everyStep, javaOf("4.4.0")},
		{"kafkajs-2.2.4", []string{"none", "gzip", "snappy", "lz4"}, []string{"RoundRobinAssigner"}, everyStep,
			node("kafkajs.js")},
		{"platformatic-2.20.0", everyCodec, nil, everyStep, node("platformatic.js")}, // for groups see doc.go
		{
			"confluent-kafka-2.16.2", everyCodec, []string{"cooperative-sticky", "range"}, everyStep,
			python("python", "confluent.py"),
		},
		{"confluent-kafka-2.0.2", everyCodec, []string{"range"}, nil, python("python-old", "confluent.py")}, // see doc.go
		{"kafka-python-3.0.13", everyCodec, []string{"roundrobin"}, everyStep, python("python", "kafkapython.py")},
		{"kafka-python-2.0.2", everyCodec, []string{"roundrobin"}, nil, python("python-old", "kafkapython.py")},
		{"aiokafka-0.15.0", everyCodec, []string{"roundrobin"}, everyStep, python("python", "aio.py")},
	}
}

// onEach runs a test with each client as a sub-test, each on a member of its own.
func onEach(t *testing.T, f func(t *testing.T, c *client, run func(args ...string) *exec.Cmd)) {
	for _, c := range clients() {
		t.Run(c.name, func(t *testing.T) { f(t, &c, c.command(t, &c)) })
	}
}

// library returns the folder of a library, or skips the test.
func library(t *testing.T, name ...string) string {
	t.Helper()
	base := os.Getenv("FOREIGN_CLIENTS")
	if base == "" {
		t.Skip("FOREIGN_CLIENTS is not set: it names the folder that tests/foreign/fetch prints")
	}
	dir := filepath.Join(append([]string{base}, name...)...)
	if _, err := os.Stat(dir); err != nil {
		t.Skipf("%s is not in $FOREIGN_CLIENTS: tests/foreign/fetch puts it there", filepath.Join(name...))
	}
	return dir
}

func program(t *testing.T, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		t.Skipf("%s is not installed", name)
	}
	return path
}

func script(t *testing.T, name ...string) string {
	t.Helper()
	return filepath.Join(append([]string{harness.Root(), "tests", "foreign"}, name...)...)
}

func node(file string) func(*testing.T, *client) func(...string) *exec.Cmd {
	return func(t *testing.T, _ *client) func(...string) *exec.Cmd {
		path, modules := program(t, "node"), library(t, "node", "node_modules")
		return func(args ...string) *exec.Cmd {
			cmd := exec.Command(path, append([]string{script(t, "node", file)}, args...)...)
			cmd.Env = append(os.Environ(), "NODE_PATH="+modules, "KAFKAJS_NO_PARTITIONER_WARNING=1")
			return cmd
		}
	}
}

func python(folder, file string) func(*testing.T, *client) func(...string) *exec.Cmd {
	return func(t *testing.T, c *client) func(...string) *exec.Cmd {
		packages := library(t, folder)
		path := filepath.Join(packages, "bin", "python3")
		module := map[string]string{
			"confluent.py": "confluent_kafka", "kafkapython.py": "kafka", "aio.py": "aiokafka", "nats_steps.py": "nats",
			"confluent_secured.py": "confluent_kafka", "aio_secured.py": "aiokafka", "nats_secured.py": "nats",
			"confluent_schemas.py": "confluent_kafka", "connect.py": "kafka_connect", "converters.py": "fastavro",
			"rest_proxy.py": "kafka_rest", "postgres.py": "psycopg",
		}[file]
		env := append(os.Environ(), "PYTHONPATH="+packages, "PYTHONDONTWRITEBYTECODE=1", "PYTHONWARNINGS=ignore")
		try := exec.Command(path, "-c", "import "+module)
		try.Env = env
		if out, err := try.CombinedOutput(); err != nil {
			t.Skipf("python3 cannot load %s: %s", module, out[max(0, len(out)-500):])
		}
		return func(args ...string) *exec.Cmd {
			cmd := exec.Command(path, append([]string{script(t, "python", file)}, args...)...)
			cmd.Env = env
			return cmd
		}
	}
}

// compiled has the folder of the classes for each version of the libraries.
var compiled = struct {
	sync.Mutex
	classes map[string]string
}{classes: map[string]string{}}

// classesFor compiles the classes against a version of the libraries, once for all tests.
func classesFor(t *testing.T, version string) string {
	compiler, jars := program(t, "javac"), library(t, "java", version)
	compiled.Lock()
	defer compiled.Unlock()
	if classes, ok := compiled.classes[version]; ok {
		return classes
	}
	sources, err := filepath.Glob(script(t, "java", "*.java"))
	if err != nil || len(sources) == 0 {
		t.Fatalf("no sources: %v", err)
	}
	classes, err := os.MkdirTemp("", "millstream-classes-")
	if err != nil {
		t.Fatal(err)
	}
	args := append([]string{"-nowarn", "-d", classes, "-cp", filepath.Join(jars, "*")}, sources...)
	if out, err := exec.Command(compiler, args...).CombinedOutput(); err != nil {
		_ = os.RemoveAll(classes)
		t.Fatalf("javac: %v\n%s", err, out)
	}
	compiled.classes[version] = classes
	return classes
}

func removeClasses() {
	for _, classes := range compiled.classes {
		_ = os.RemoveAll(classes)
	}
}

// javaOf runs the classes with a version of the libraries.
func javaOf(version string) func(*testing.T, *client) func(...string) *exec.Cmd {
	return func(t *testing.T, _ *client) func(...string) *exec.Cmd {
		path, jars := program(t, "java"), library(t, "java", version)
		classPath := strings.Join([]string{classesFor(t, version), filepath.Join(jars, "*")}, string(os.PathListSeparator))
		return func(args ...string) *exec.Cmd {
			return exec.Command(path, append([]string{"-XX:TieredStopAtLevel=1", "-Xmx256m", "-XX:+UseSerialGC",
				"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", classPath, "Client"}, args...)...)
		}
	}
}
