package kafkaserver

import (
	"cmp"
	"context"
	_ "embed" // the launcher
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/tests/integration"
)

// startLimit is how long Kafka may take to be ready; generous, because the machine may be busy.
const startLimit = 3 * time.Minute

// ErrMissing says that Java or the jars are not there. A test skips then.
var ErrMissing = errors.New("no Apache Kafka here")

// ErrSlowStart says that a server of Apache Kafka was not ready in time.
var ErrSlowStart = errors.New("it was not ready in time")

//go:embed Server.java
var launcher []byte

// properties takes the broker's address and the controller's. Delays are minimal, and topics are created only on request.
const properties = `process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://%[1]s,CONTROLLER://%[2]s
advertised.listeners=PLAINTEXT://%[1]s
controller.quorum.voters=1@%[2]s
controller.listener.names=CONTROLLER
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT
log.dirs=data
auto.create.topics.enable=false
offsets.topic.replication.factor=1
offsets.topic.num.partitions=2
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=2
transaction.abort.timed.out.transaction.cleanup.interval.ms=1000
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
share.coordinator.state.topic.num.partitions=2
group.initial.rebalance.delay.ms=0
group.min.session.timeout.ms=500
broker.session.timeout.ms=120000
log.cleaner.dedupe.buffer.size=8388608
log.index.size.max.bytes=1048576
`

// Options choose a Kafka. The zero value is what tests use.
type Options struct {
	// Version is one that tests/foreign/fetch gets. The default is $KAFKA_VERSION, or else 4.4.0.
	Version string
	// Fast gives the JVM its optimizing compiler and its usual collector: for benchmarks. It starts more slowly.
	Fast bool
	// Dir is where its folder is made. The default is the place for temporary files.
	Dir string
	// JVM are options of the JVM, and Properties lines KEY=VALUE of the broker. They override this package's own.
	JVM, Properties []string
	// Listeners are further listeners, each as NAME://host:port. Properties must then have listener.security.protocol.map.
	Listeners []string
}

// Server is a running Kafka.
type Server struct {
	// Address is where clients reach it.
	Address string
	// Ready is how long it took from the start of the process, on an empty folder, to its first response. Without Fast that
	// includes compiling its launcher.
	Ready time.Duration

	dir  string
	java *Java // nil for an external server
	run  func() (*Java, error)
}

// Start returns the address of a Kafka that ends with the test. It skips the test, with the reason, if no Kafka is available.
func Start(t testing.TB) (address string) {
	t.Helper()
	integration.Only(t)
	s, err := Launch(Options{})
	Require(t, err)
	t.Cleanup(s.Stop)
	return s.Address
}

// Require ends the test if a launch has failed: as a skip for ErrMissing, as a time-out of its set-up for ErrSlowStart.
func Require(t testing.TB, err error) {
	t.Helper()
	switch {
	case errors.Is(err, ErrMissing):
		t.Skip(err)
	case errors.Is(err, ErrSlowStart):
		integration.SetupTimedOut(t, "%v", err)
	case err != nil:
		t.Fatal(err)
	}
}

// Launch starts a Kafka on a new folder and waits until it serves; the caller stops it. Errors: ErrMissing, or one that includes
// the broker's log.
func Launch(o Options) (*Server, error) {
	if address := os.Getenv("KAFKA_ADDRESS"); address != "" {
		return &Server{Address: address}, nil
	}
	jars, err := Jars("kafka", o.Version)
	if err != nil {
		return nil, err
	}
	s := &Server{}
	if s.dir, err = os.MkdirTemp(o.Dir, "millstream-kafka-"); err != nil {
		return nil, err
	}
	if err = s.launch(jars, o); err == nil {
		err = s.await()
	}
	if err != nil {
		err = fmt.Errorf("start Apache Kafka: %w\n%s", err, s.Log())
		s.Stop()
		return nil, err
	}
	return s, nil
}

// Jars returns the class path of a part of $FOREIGN_CLIENTS: "kafka" is the server, "java" the clients with Kafka Streams, and
// "connect" Kafka Connect. The version is as in Options. Errors: ErrMissing, also where there is no Java to run them.
func Jars(part, version string) (string, error) {
	base := os.Getenv("FOREIGN_CLIENTS")
	if base == "" {
		return "", fmt.Errorf("%w: FOREIGN_CLIENTS is not set; it names the folder that tests/foreign/fetch prints", ErrMissing)
	}
	folder := filepath.Join(part, cmp.Or(version, os.Getenv("KAFKA_VERSION"), "4.4.0"))
	if _, err := os.Stat(filepath.Join(base, folder)); err != nil {
		return "", fmt.Errorf("%w: %s is not in $FOREIGN_CLIENTS; tests/foreign/fetch puts it there", ErrMissing, folder)
	}
	for _, program := range []string{"java", "javac"} {
		if _, err := exec.LookPath(program); err != nil {
			return "", fmt.Errorf("%w: %s is not installed", ErrMissing, program)
		}
	}
	return filepath.Join(base, folder, "*"), nil
}

// Stop ends the process, waits for its end and removes its folder. It is idempotent.
func (s *Server) Stop() {
	if s.java != nil {
		s.java.Kill()
	}
	if s.dir != "" {
		_ = os.RemoveAll(s.dir)
	}
}

// Pid is the id of its process; 0 for an external server.
func (s *Server) Pid() int {
	if s.java == nil {
		return 0
	}
	return s.java.Pid()
}

// Data is the folder of its partitions. It must be one that Launch has started.
func (s *Server) Data() string { return filepath.Join(s.dir, "data") }

// Log is the warnings and errors that Kafka has logged.
func (s *Server) Log() string {
	if s.dir == "" {
		return ""
	}
	text, _ := os.ReadFile(filepath.Join(s.dir, "log")) // a missing log reads as empty
	return string(text)
}

func (s *Server) launch(jars string, o Options) error {
	addresses, err := freeAddresses(2)
	if err != nil {
		return err
	}
	return s.launchAt(addresses[0], addresses[1], jars, o)
}

func (s *Server) launchAt(broker, controller, jars string, o Options) (err error) {
	s.Address = broker
	settings := fmt.Appendf(nil, properties, broker, controller)
	if more := strings.Join(o.Listeners, ","); more != "" {
		settings = fmt.Appendf(settings, "listeners=PLAINTEXT://%[1]s,CONTROLLER://%[2]s,%[3]s\nadvertised.listeners=PLAINTEXT://%[1]s,%[3]s\n",
			broker, controller, more)
	}
	settings = append(settings, strings.Join(o.Properties, "\n")...)
	s.run = func() (*Java, error) { return StartJava(s.dir, "Server", launcher, settings, jars, o) }
	s.java, err = s.run()
	return err
}

// Kill ends the process of a Kafka that Launch has started, and keeps its folder for Restart.
func (s *Server) Kill() { s.java.Kill() }

// Restart kills a Kafka that Launch has started, starts it on its folder again, and waits until it serves. That takes
// broker.session.timeout.ms at least.
func (s *Server) Restart() (err error) {
	s.java.Kill()
	if s.java, err = s.run(); err != nil {
		return err
	}
	return s.await()
}

// await waits until the broker reports group and transaction coordinators. Their topics are created on the first request, which
// no test should have to wait for.
func (s *Server) await() error {
	client, err := kgo.NewClient(kgo.SeedBrokers(s.Address), kgo.RequestRetries(0))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), startLimit)
	defer cancel()
	for kind := int8(0); kind <= 1; {
		q := kmsg.NewPtrFindCoordinatorRequest()
		q.CoordinatorType, q.CoordinatorKey = kind, "ready"
		answer, err := q.RequestWith(ctx, client)
		if err == nil && s.Ready == 0 {
			s.Ready = time.Since(s.java.begin)
		}
		if err == nil && answer.ErrorCode == 0 {
			kind++
			continue
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-s.java.Ended():
			return errors.New("it ended before it was ready")
		case <-ctx.Done():
			return fmt.Errorf("%w, after %s", ErrSlowStart, startLimit)
		}
	}
	return nil
}

// freeAddresses are ports of loopback that were free a moment ago.
func freeAddresses(n int) (addresses []string, err error) {
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer func() { _ = l.Close() }() // held until all are chosen, so that they differ
		addresses = append(addresses, l.Addr().String())
	}
	return addresses, nil
}
