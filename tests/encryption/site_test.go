//go:build integration

package encryption

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
)

const limit = 2 * time.Minute

func TestMain(m *testing.M) {
	defer harness.Remove()
	defer servers.StopAll()
	m.Run()
}

// site is a prefix of the bucket with tiered segments and backups, a key file, and a node with the tiered topic t.
type site struct {
	*testing.T
	s3                           seaweedfs.S3
	raw                          objectstore.Store // the prefix as it is stored
	build, tiered, backups, keys string
	node                         *harness.Server
	records                      int
}

func newSite(t *testing.T) *site {
	t.Parallel()
	s3 := seaweedfs.Shared(t).S3
	url := s3.NewURL()
	return &site{
		T: t, s3: s3, raw: s3.Open(t, url), build: harness.Binary(t), tiered: url + "/t", backups: url + "/b",
		keys: filepath.Join(t.TempDir(), "keys"),
	}
}

func (s *site) ok(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// command has none of the settings of whoever runs the test.
func (s *site) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = append(s.s3.Environ(), "HOME="+filepath.Dir(s.keys))
	return cmd
}

// try returns the standard output. Its error has both outputs.
func (s *site) try(input, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(s.Context(), limit)
	defer cancel()
	var out, said strings.Builder
	cmd := s.command(ctx, program, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &out, &said
	if err := cmd.Run(); err != nil {
		return out.String(), fmt.Errorf("%q: %w\n%.2000s%s", args, err, &out, &said)
	}
	return out.String(), nil
}

func (s *site) pipe(input, program string, args ...string) string {
	s.Helper()
	out, err := s.try(input, program, args...)
	s.ok(err)
	return out
}

func (s *site) run(args ...string) string {
	s.Helper()
	return s.pipe("", s.build, args...)
}

var claimsLoss = regexp.MustCompile("damaged|does not exist|has no (complete )?backup|unused")

// refuses expects a command to fail for a reason, without claiming a loss.
func (s *site) refuses(reason string, args ...string) {
	s.Helper()
	if _, err := s.try("", s.build, args...); err == nil || !strings.Contains(err.Error(), reason) || claimsLoss.MatchString(err.Error()) {
		s.Errorf("%q must fail with %q: %v", args, reason, err)
	}
}

func (s *site) addKey() (id string) { return strings.Fields(s.run("secure", "key", s.keys))[2] }

// start replaces the node.
func (s *site) start(dir string, options ...string) {
	s.Helper()
	if s.node != nil {
		s.node.Stop()
	}
	args := []string{"server", "--data", dir, "--object-store-url", s.tiered, "--backup-url", s.backups}
	for _, listener := range []string{"kafka", "grpc", "nats", "http"} {
		args = append(args, "--"+listener+"-listen", "127.0.0.1:0")
	}
	var err error
	s.node, err = harness.TryProgram(s.T, s.command(context.Background(), s.build, append(args, options...)...))
	s.ok(err)
}

func (s *site) createTopic() {
	s.run("topic", "create", "t", "--addr", s.node.GRPC(), "--partitions", "1",
		"--config", "remote.storage.enable=true", "--config", "local.retention.ms=1000")
}

func line(n int) string { return fmt.Sprintf("marker-of-value %0200d\n", n) }

// produce writes several chunks' worth of records.
func (s *site) produce() {
	var lines strings.Builder
	for range 1000 {
		lines.WriteString(line(s.records))
		s.records++
	}
	s.pipe(lines.String(), harness.Kcat(s.T), "-P", "-b", s.node.Kafka(), "-t", "t", "-H", "h=marker-of-header", "-X", "linger.ms=200")
}

func (s *site) awaitTiered() {
	s.Helper()
	c, err := remote.Dial(s.Context(), s.node.GRPC())
	s.ok(err)
	defer func() { _ = c.Close() }()
	harness.Await(s.T, limit, func() bool {
		logs, err := c.DescribeLogs(s.Context(), "t")
		return err == nil && logs[0].Tiering != nil && int(logs[0].Tiering.LocalStart) == s.records
	}, "all records to be in the object store alone")
}

func (s *site) expectRecords() {
	s.Helper()
	var want strings.Builder
	for n := range s.records {
		fmt.Fprint(&want, n, " h=marker-of-header ", line(n))
	}
	if got := s.pipe("", harness.Kcat(s.T), "-C", "-e", "-b", s.node.Kafka(), "-t", "t", "-f", "%o %h %s\n"); got != want.String() {
		s.Fatalf("kcat prints %d bytes, which differ from the %d that were written", len(got), want.Len())
	}
}

func (s *site) backUp(options ...string) (made backup.Summary) {
	s.Helper()
	out := s.run(append([]string{"backup", "create", "--http", s.node.HTTP(), "--output", "json"}, options...)...)
	s.ok(json.Unmarshal([]byte(out), &made))
	return made
}

func (s *site) awaitHealth(part string) {
	s.Helper()
	deadline := time.Now().Add(limit)
	for range time.Tick(500 * time.Millisecond) {
		out, _ := s.try("", s.build, "cluster", "health", "--addr", s.node.GRPC())
		if claimsLoss.MatchString(out) || time.Now().After(deadline) {
			s.Fatalf("health must say %q:\n%s", part, out)
		}
		if strings.Contains(out, part) {
			return
		}
	}
}

// objects returns what is stored below a prefix, by name.
func (s *site) objects(prefix string) map[string]string {
	all := map[string]string{}
	for o, err := range s.raw.List(s.Context(), prefix) {
		s.ok(err)
		data, err := objectstore.GetBytes(s.Context(), s.raw, o.Key, 1<<30)
		s.ok(err)
		all[o.Key] = string(data)
	}
	return all
}
