package stateful

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/harness"
)

// The variables that make a test binary the member under test: its directory, whether it runs nothing, and in a
// cluster its Kafka door, its link and the links of all, with spaces between them.
const (
	dirVariable       = "MILLSTREAM_TEST_STATEFUL"
	idleVariable      = "MILLSTREAM_TEST_STATEFUL_IDLE"
	addressesVariable = "MILLSTREAM_TEST_STATEFUL_ADDRESSES"
)

// Child is called first by TestMain. Where this process was started as the member under test it is that member, and
// ends with it.
func Child() {
	dir := os.Getenv(dirVariable)
	if dir == "" {
		return
	}
	if err := serve(dir, os.Getenv(idleVariable) != ""); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// serve runs until SIGTERM, or until it is killed.
func serve(dir string, idle bool) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	topo, err := build(os.Getenv(addressesVariable) != "")
	if err != nil {
		return err
	}
	c := cluster.Config{
		DataDir: dir, Kafka: "127.0.0.1:0", HTTP: "127.0.0.1:0", AutoCreateTopics: true, DefaultPartitions: Partitions,
		Logger: slog.New(slog.NewJSONHandler(os.Stderr, nil)),
	}
	if at := strings.Fields(os.Getenv(addressesVariable)); len(at) > 0 {
		c.Kafka, c.Link, c.Join = at[0], at[1], at[2:]
	}
	m, err := cluster.Start(ctx, c)
	if err != nil {
		return err
	}
	if idle {
		<-ctx.Done()
	} else {
		err = m.Run(ctx, topo)
	}
	return errors.Join(err, m.Close())
}

// Start runs the application on a data directory, in a process of its own that ends with the test.
func Start(t testing.TB, dir string) *harness.Server { return start(t, dirVariable+"="+dir) }

// StartIdle runs the same member without the application, to look at what that has left.
func StartIdle(t testing.TB, dir string) *harness.Server {
	return start(t, dirVariable+"="+dir, idleVariable+"=1")
}

// StartCluster runs the application on three members.
func StartCluster(t testing.TB) *harness.Cluster {
	t.Helper()
	return StartBuilds(t, func(int) string { return os.Args[0] })
}

// StartBuilds is StartCluster with a test binary for each member, which is asked for at each of its starts. That may be one of
// an earlier commit.
func StartBuilds(t testing.TB, binary func(i int) string) *harness.Cluster {
	t.Helper()
	c := harness.NewCluster(t)
	c.Program = func(i int, dir string) *exec.Cmd {
		addresses := fmt.Sprint(c.Kafka[i], " ", c.Link[i], " ", strings.Join(c.Link[:], " "))
		return command(binary(i), dirVariable+"="+dir, addressesVariable+"="+addresses)
	}
	c.Found()
	return c
}

// AwaitRunning waits until every task of the application has its rows back and processes records: before that a stop
// leaves no more than the task has come to.
func AwaitRunning(t testing.TB, s *harness.Server) {
	t.Helper()
	awaitTasks(t, s, func(int) bool { return true })
}

// AwaitShared is AwaitRunning until the tasks are on so many members, and none is about to move.
func AwaitShared(t testing.TB, s *harness.Server, members int) {
	t.Helper()
	awaitTasks(t, s, func(n int) bool { return n == members })
}

func awaitTasks(t testing.TB, s *harness.Server, enough func(members int) bool) {
	t.Helper()
	harness.Await(t, limit, func() bool {
		resp, err := http.Get("http://" + s.HTTP() + "/apps/" + appName)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		var a app.Report
		if resp.StatusCode != http.StatusOK || json.NewDecoder(resp.Body).Decode(&a) != nil {
			return false // it is starting
		}
		running, on := 0, map[record.MemberID]bool{}
		for _, task := range a.Tasks {
			if on[task.Member] = true; task.State == app.TaskRunning && task.MovesTo == 0 {
				running++
			}
		}
		return running == subs*Partitions && enough(len(on))
	}, "all tasks to run")
}

func start(t testing.TB, variables ...string) *harness.Server {
	t.Helper()
	s, err := harness.TryProgram(t, command(os.Args[0], variables...))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func command(binary string, variables ...string) *exec.Cmd {
	cmd := exec.Command(binary)
	cmd.Env = append(os.Environ(), variables...)
	return cmd
}
