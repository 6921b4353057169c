//go:build integration && linux

package mirror

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/tests/harness"
)

// The exit codes of the command line.
const (
	exitFailure = 1
	exitPartial = 7
)

// nodes is a Millstream cluster, with the terminal of its operator. Its mirror is named old.
type nodes struct {
	*side
	servers []*harness.Server
	via     int // the node that commands use
	env     []string
}

func newNodes(t *testing.T, servers []*harness.Server, login ...kgo.Opt) *nodes {
	var brokers []string
	for _, s := range servers {
		brokers = append(brokers, s.Kafka())
	}
	n := &nodes{side: newSide(t, strings.Join(brokers, ","), login...), servers: servers, env: []string{"XDG_CONFIG_HOME=" + t.TempDir()}}
	t.Cleanup(n.explainFailure)
	return n
}

func oneNode(t *testing.T, options ...string) *nodes {
	return newNodes(t, []*harness.Server{harness.StartServer(t, t.TempDir(), options...)})
}

func (n *nodes) explainFailure() {
	if !n.t.Failed() {
		return
	}
	if n.servers[n.via].Running() {
		n.t.Log(n.try("mirror", "ls", "--timeout", "5s").text, n.try("mirror", "status", "old", "--all", "--timeout", "5s").text)
	}
	for i, s := range n.servers {
		lines := slices.DeleteFunc(strings.Split(s.Log(), "\n"), func(line string) bool { return strings.Contains(line, `"level":"INFO"`) })
		n.t.Logf("the last warnings of node %d:\n%s", i, strings.Join(lines[max(0, len(lines)-15):], "\n"))
	}
}

func (n *nodes) environ() []string {
	s := n.servers[n.via]
	return slices.Concat(os.Environ(), n.env, []string{"MILLSTREAM_ADDR=" + s.GRPC(), "MILLSTREAM_HTTP_LISTEN=" + s.HTTP()})
}

// result is how a command has ended.
type result struct {
	code   int
	output []byte
	text   string // the command, its output and its notes
}

func resultOf(cmd *exec.Cmd) result {
	var notes strings.Builder
	cmd.Stderr = &notes
	out, err := cmd.Output()
	return result{cmd.ProcessState.ExitCode(), out, fmt.Sprintf("%s: %v\n%s%s", strings.Join(cmd.Args[1:], " "), err, out, &notes)}
}

func (r result) err() error {
	if r.code != 0 {
		return errors.New(r.text)
	}
	return nil
}

// try also works in a cleanup.
func (n *nodes) try(words ...string) result {
	ctx, cancel := context.WithTimeout(context.Background(), 2*limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, harness.Binary(n.t), words...)
	cmd.Env = n.environ()
	return resultOf(cmd)
}

// run returns all that a successful command prints.
func (n *nodes) run(words ...string) string {
	n.t.Helper()
	r := n.try(words...)
	check(n.t, r.err())
	return r.text
}

// refuses runs a command that must fail, and say why.
func (n *nodes) refuses(why string, words ...string) {
	n.t.Helper()
	r := n.try(words...)
	if err := lacks(r.text, why); err != nil || r.code == 0 {
		n.t.Fatalf("the exit code is %d: %v", r.code, errors.Join(err, errors.New(r.text)))
	}
}

// parse runs a command that must end with a code, and decodes its JSON.
func parse[T any](n *nodes, code int, words ...string) (value T) {
	n.t.Helper()
	r := n.try(append(words, "--output", "json")...)
	if err := json.Unmarshal(r.output, &value); err != nil || r.code != code {
		n.t.Fatalf("want JSON and the exit code %d: %s", code, r.text)
	}
	return value
}

// awaitStatus returns the first status in which fact finds no fault.
func (n *nodes) awaitStatus(fact func(mirror.Status) error) (s mirror.Status) {
	n.t.Helper()
	eventually(n.t, func() error {
		r := n.try("mirror", "status", "old", "--output", "json")
		if s = (mirror.Status{}); r.code != 0 {
			return r.err()
		}
		return errors.Join(json.Unmarshal(r.output, &s), fact(s))
	})
	return s
}

func (n *nodes) awaitHealthy() mirror.Status {
	n.t.Helper()
	return n.awaitStatus(func(s mirror.Status) error {
		if !s.Healthy || !s.CaughtUp {
			return fmt.Errorf("the mirror is %s, with the problems %+v", s.State, s.Problems)
		}
		return nil
	})
}

// awaitProblem waits until the mirror's problems match the patterns, and the cluster's health names it.
func (n *nodes) awaitProblem(patterns ...string) mirror.Status {
	n.t.Helper()
	s := n.awaitStatus(func(s mirror.Status) error {
		return errors.Join(lacks(fmt.Sprintf("%+v", s.Problems), patterns...), differ("healthy", s.Healthy, false))
	})
	eventually(n.t, func() error { return lacks(n.try("cluster", "health").text, "mirror old") })
	return s
}

func topicIn(s mirror.Status, name string) mirror.TopicStatus {
	if i := slices.IndexFunc(s.Topics, func(t mirror.TopicStatus) bool { return t.Name == name }); i >= 0 {
		return s.Topics[i]
	}
	return mirror.TopicStatus{}
}

func (n *nodes) awaitState(topic string, want mirror.State) mirror.TopicStatus {
	n.t.Helper()
	return topicIn(n.awaitStatus(func(s mirror.Status) error { return differ("the state of "+topic, topicIn(s, topic).State, want) }), topic)
}

// promote returns the results by topic.
func (n *nodes) promote(words ...string) map[string]mirror.PromotedTopic {
	n.t.Helper()
	all := map[string]mirror.PromotedTopic{}
	for _, t := range parse[mirror.Promoted](n, 0, append([]string{"mirror", "promote", "old"}, words...)...).Topics {
		all[t.Name] = t
	}
	return all
}

// endReverse repeats the command until the source has everything.
func (n *nodes) endReverse() {
	n.t.Helper()
	eventually(n.t, func() error { return n.try("mirror", "promote", "old", "--end-reverse").err() })
}

func (n *nodes) rejectsWrites(topic string) {
	n.t.Helper()
	check(n.t, lacks(fmt.Sprint(n.tryProduce(records(topic, 1))), "POLICY_VIOLATION"))
}

// world is a Kafka, and a node that is to mirror the topics and groups with a prefix.
type world struct {
	*nodes
	kafka  *kafka
	source *side
	prefix string
}

func newPrefix() string { return fmt.Sprintf("t%d-", numbered.Add(1)) }

// newWorld runs the test in parallel, on the shared Kafka.
func newWorld(t *testing.T, options ...string) *world {
	t.Parallel()
	return worldOf(sharedKafka(t), oneNode(t, options...))
}

func worldOf(k *kafka, n *nodes) *world {
	return &world{nodes: n, kafka: k, source: newSide(n.t, k.Address), prefix: newPrefix()}
}

// topic creates one in the source, with ten records in each partition.
func (w *world) topic(name string, settings ...string) string {
	w.t.Helper()
	topic := w.source.create(w.prefix+name, settings...)
	w.source.write(10, topic)
	return topic
}

func (w *world) addCommand(words ...string) []string {
	return append([]string{"mirror", "add", "old", "--topics", w.prefix + ".*", "--groups", w.prefix + ".*"}, words...)
}

// add adds a mirror that may only read. The test fails if it has tried more.
func (w *world) add(words ...string) {
	w.t.Helper()
	w.run(w.addCommand(append(w.kafka.readOnly(), words...)...)...)
	w.t.Cleanup(func() {
		if denied := w.kafka.denials(w.prefix); len(denied) > 0 {
			w.t.Errorf("the mirror has tried to do more than read:\n%s", strings.Join(denied, "\n"))
		}
	})
}

// addTwoWay adds a mirror that may write to its source.
func (w *world) addTwoWay() {
	w.t.Helper()
	w.run(w.addCommand("--from", "kafka://"+w.kafka.Address)...)
}

func (w *world) allowWrites() {
	w.t.Helper()
	w.run("mirror", "alter", "old", "--from", "kafka://"+w.kafka.Address, "security.protocol=", "username=", "password=")
}

// follows checks that new records of the topics arrive.
func (w *world) follows(topics ...string) {
	w.t.Helper()
	w.source.write(5, topics...)
	w.awaitEqual(w.source, topics...)
}
