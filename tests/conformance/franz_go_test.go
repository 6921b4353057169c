//go:build node || integration

package conformance

import (
	"bytes"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/integration"
)

var franzGo = flag.String("franz-go", "", "run franz-go's own tests against members, each with so many records; 50000 is enough")

// transactions is franz-go's test of a chain of GroupTransactSessions. It fails at any error, and where members die without end
// one of its many clients nearly always gives up as gaveUp says. So it runs apart from the others.
const transactions = "^TestTxnEtl$"

// killEvery is the time between two deaths of a member of a cluster.
const killEvery = 20 * time.Second

// killTransactionsEvery is that time for the test of transactions, which takes 5 s at least.
const killTransactionsEvery = 4 * time.Second

// Goal: franz-go's own tests of producing, consuming, groups and transactions pass against a member. Method: they are
// built from the module cache and get the member's address in their environment; only with the option -franz-go, because it
// takes a minute.
func TestFranzGoSuite(t *testing.T) {
	integration.Only(t)
	runSuite(t, franzGoSuite(t), startMember(t), 1, nil)
}

// Goal: what passes on one member passes on three while they are killed in turns, with three replicas of everything.
// Method: the same tests; every 20 s the next member is killed and started again on its directory, with a pause after each round.
// As in Kafka, a new coordinator starts all sessions anew, so without the pause a static member that has left would keep its partitions.
func TestFranzGoSuiteWhileMembersDie(t *testing.T) {
	integration.Only(t)
	suite, kills := franzGoSuite(t), 0
	c := harness.StartCluster(t)
	runSuite(t, suite, c.Brokers(), 3, func() {
		c.Servers[kills%3].Kill()
		c.Start(kills % 3)
		kills++
	})
	t.Logf("%d members were killed", kills)
	c.Stop()
}

// Goal: franz-go's chain of transactions reads every record once although members die. Method: each is killed once, and started
// again. Then they are left alone: a session begins anew with each coordinator, so that of a client which has vanished would never end.
func TestFranzGoTransactionsWhileMembersDie(t *testing.T) {
	integration.Only(t)
	suite := franzGoSuite(t)
	c := harness.StartCluster(t)
	for tries := 1; ; tries++ {
		kills := 0
		out, err := runWhile(t, against(suite("-test.run", transactions), c.Brokers(), 3), killTransactionsEvery, func() {
			if kills < len(c.Servers) {
				c.Servers[kills].Kill()
				c.Start(kills)
				kills++
			}
		})
		if tries < 5 && onlyLostSessions(out) {
			t.Log("franz-go gave up a session, so its test runs again")
			continue
		}
		if err != nil || kills == 0 || !bytes.Contains(out, []byte("--- PASS: TestTxnEtl/")) {
			t.Fatalf("%v with %d members killed:\n%s", err, kills, excerpt(out))
		}
		c.Stop()
		return
	}
}

// against tells franz-go's tests where the members are.
func against(cmd *exec.Cmd, addresses string, replicas int) *exec.Cmd {
	cmd.Env = append(os.Environ(), "KGO_SEEDS="+addresses, "KGO_TEST_RF="+strconv.Itoa(replicas), "KGO_TEST_RECORDS="+*franzGo)
	return cmd
}

// franzGoSuite builds franz-go's tests and returns what makes a command of them, or skips the test.
func franzGoSuite(t *testing.T) func(args ...string) *exec.Cmd {
	t.Helper()
	if *franzGo == "" {
		t.Skip("only with -franz-go RECORDS")
	}
	dir, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/twmb/franz-go").Output()
	if err != nil {
		t.Skipf("the module cache is not there: %v", err)
	}
	folder, binary := filepath.Join(strings.TrimSpace(string(dir)), "pkg", "kgo"), filepath.Join(t.TempDir(), "kgo.test")
	build := exec.Command("go", "test", "-c", "-o", binary, ".")
	build.Dir = folder
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build franz-go's tests: %v\n%s", err, out)
	}
	return func(args ...string) *exec.Cmd {
		timeout := time.Hour
		if deadline, ok := t.Deadline(); ok {
			timeout = time.Until(deadline) - 10*time.Second // so that it says where it stands
		}
		suite := exec.CommandContext(t.Context(), binary, append(args, "-test.v", "-test.timeout", timeout.String())...)
		suite.Dir = folder
		return suite
	}
}

// runSuite runs the tests against members. It calls kill, unless that is nil, every killEvery until they have ended: three times, and then
// three times not. Each run begins with kills, so that one that is repeated does not pass in a pause.
func runSuite(t *testing.T, suite func(args ...string) *exec.Cmd, addresses string, replicas int, kill func()) {
	t.Helper()
	run := func(kill func(), args ...string) ([]byte, error) {
		cmd, turns := against(suite(args...), addresses, replicas), 0
		if kill == nil {
			return runWhile(t, cmd, killEvery, nil)
		}
		out, err := runWhile(t, cmd, killEvery, func() {
			if isPause := turns/3%2 == 1; !isPause {
				kill()
			}
			turns++
		})
		if turns == 0 {
			t.Error("the tests ended before a member was killed")
		}
		return out, err
	}
	began := time.Now()
	if out, err := run(nil, "-test.run", transactions); err != nil || !bytes.Contains(out, []byte("--- PASS: TestTxnEtl/sticky/848")) {
		t.Fatalf("transactions: %v\n%s", err, excerpt(out))
	}
	t.Logf("transactions passed in %s", time.Since(began).Round(time.Second))
	out, err := run(kill, "-test.skip", transactions)
	passed := bytes.Count(out, []byte("--- PASS"))
	if skipped := skippedGroups.FindAll(out, -1); len(skipped) > 0 {
		t.Errorf("franz-go skipped tests of groups: %s", skipped)
	}
	for tries := 0; tries < 5 && onlyGaveUp(out); tries++ {
		t.Log("franz-go gave up a session, so its test of groups runs again")
		out, err = run(kill, "-test.run", "^TestGroupETL$")
	}
	if err != nil || passed < 100 {
		t.Fatalf("%v with %d tests passed:\n%s", err, passed, excerpt(out))
	}
	t.Logf("%d tests passed", passed)
}

// excerpt is what tells why tests failed.
func excerpt(out []byte) []byte {
	return bytes.Join(append(faults.FindAll(out, 40), []byte("It ends with"), out[max(0, len(out)-4000):]), []byte("\n"))
}

// runWhile returns what a command says.
func runWhile(t *testing.T, cmd *exec.Cmd, every time.Duration, kill func()) ([]byte, error) {
	t.Helper()
	var said bytes.Buffer
	cmd.Stdout, cmd.Stderr = &said, &said
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	next := time.NewTicker(every)
	defer next.Stop()
	for {
		select {
		case err := <-ended:
			return said.Bytes(), err
		case <-next.C:
			if kill != nil {
				kill()
			}
		}
	}
}

// notJoined is a join that meets a dead member, or whose time is over when it hears that the coordinator has moved. What a member
// answers begins with its code, in capitals.
const notJoined = `poll got unexpected errs: .* unable to join group session: ([a-z]|EOF|NOT_COORDINATOR)`

var (
	// faults are the lines that say which tests failed, and why; some of them say more.
	faults = regexp.MustCompile(`(?m)^ *(--- FAIL|\w+_test\.go:\d+: [^d]).*$`) // not "deleting group"
	// skippedGroups matches tests and checks that franz-go leaves out for a broker without KIP-848, KIP-932 or KIP-1251.
	skippedGroups = regexp.MustCompile(`--- SKIP: Test(GroupETL|ShareGroup|848)\S*|stale commit encountered, skipping validation`)
	// failed is the test of groups with a way to share partitions.
	failed = regexp.MustCompile(`(?m)^ +--- FAIL: TestGroupETL/`)
	// gaveUp is how such a test fails when franz-go asks who coordinates the group, and meets the member that just died twice
	// in a row, to join or to commit. It joins again by itself, but the test does not wait for that.
	gaveUp = regexp.MustCompile(`(?m)^ +helpers_test\.go:\d+: (` + notJoined + `|unable to commit in revoked: unable to dial)`)
)

// onlyGaveUp reports whether tests failed, and all of them because franz-go gave up a session.
func onlyGaveUp(out []byte) bool {
	n := len(failed.FindAll(out, -1))
	return n > 0 && n == len(gaveUp.FindAll(out, -1)) && bytes.Count(out, []byte("\n--- FAIL")) == 1
}

var (
	// complaint is whatever the test of transactions or one of its clients finds wrong, and tidying what it says besides.
	complaint   = regexp.MustCompile(`(?m)^( +testConsumer sendErr|panic:| +\w+_test\.go:\d+:) .*$`)
	tidying     = regexp.MustCompile(`: (deleting|unable to delete|FAILED TESTING --|broker does not support|\S+ completed in) `)
	lostSession = regexp.MustCompile(notJoined)
)

// onlyLostSessions reports whether the test of transactions has complaints, and all are about sessions that franz-go gave up.
func onlyLostSessions(out []byte) bool {
	complaints := slices.DeleteFunc(complaint.FindAll(out, -1), tidying.Match)
	return len(complaints) > 0 && !slices.ContainsFunc(complaints, func(line []byte) bool { return !lostSession.Match(line) })
}

// Goal: the test of transactions is not run again when it has found something. Method: a lost session, alone and with more.
func TestOnlyLostSessions(t *testing.T) {
	const tidy = "    helpers_test.go:921: FAILED TESTING -- NOT DELETING GROUP g\n    helpers_test.go:855: TestTxnEtl/range completed in 4s\n"
	const lost = "    helpers_test.go:978: poll got unexpected errs: [{ 0 unable to join group session: NOT_COORDINATOR: This is not}]\n"
	for out, want := range map[string]bool{
		lost + tidy: true,
		tidy:        false,
		lost + "    testConsumer sendErr group=g: saw double offset t a p0o1\n": false,
		lost + "    helpers_test.go:996: consumers 1: got 3 keys != exp 4\n":    false,
		lost + "panic: invalid: consumed too much\n":                            false,
		strings.Replace(lost, "NOT_COORDINATOR", "UNKNOWN_MEMBER_ID", 1):        false,
	} {
		if onlyLostSessions([]byte(out)) != want {
			t.Errorf("%v for %q", !want, out)
		}
	}
}

// Goal: only tests that franz-go itself lets fail are run again. Method: such an output, and others with one fault more.
func TestOnlyGaveUp(t *testing.T) {
	const one = "\n--- FAIL: TestGroupETL (29.49s)\n    --- FAIL: TestGroupETL/range (29.45s)\n"
	const why = "    helpers_test.go:978: poll got unexpected errs: [{ 0 unable to join group session: unable to dial: dial tcp]\n"
	const commit = "    helpers_test.go:978: unable to commit in revoked: "
	for out, want := range map[string]bool{
		why + one:                             true,
		one:                                   false,
		"\n--- PASS: TestGroupETL (29.49s)\n": false,
		why + one + "\n--- FAIL: TestPauses (1s)\n":                          false,
		why + one + "    --- FAIL: TestGroupETL/sticky (29.45s)\n":           false,
		"    helpers_test.go:978: saw double offset t a p0o1\n" + one:        false,
		strings.Replace(why, "unable to dial", "UNKNOWN_MEMBER_ID", 1) + one: false,
		strings.Replace(why, "unable to dial", "NOT_COORDINATOR", 1) + one:   true,
		commit + "unable to dial: dial tcp\n" + one:                          true,
		commit + "ILLEGAL_GENERATION\n" + one:                                false,
	} {
		if onlyGaveUp([]byte(out)) != want {
			t.Errorf("%v for %q", !want, out)
		}
	}
}
