//go:build integration

package foreign

import (
	"cmp"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/tests/harness"
)

// A script for a secured listener gets the address, the files of the CA, of a certificate and of its key, a user and a password.
// For each of the mechanisms it makes the topic USER.WAY, writes the word WAY, reads that in the group USER.WAY and commits. Its
// lines:
//
//	ok <what was read>
//	wrong <way> <error>   with another password
//	denied <error>        of a write to the topic vault
//	plaintext <error>     without TLS
var ways = []string{"SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN", "certificate"}

// secured is a node with TLS and authentication.
type secured struct {
	*harness.Server
	keys  *harness.Keys
	admin *kgo.Client
}

// securedClient runs that script, and has its own error texts.
type securedClient struct {
	name, wrong, denied string
	play                func(t *testing.T) func(args ...string) (lines []string)
}

func securedClients() []securedClient {
	const librdkafkaWrong, librdkafkaDenied = "SASL authentication error", "Topic authorization failed"
	return []securedClient{
		{"java-3.9.1", "SaslAuthenticationException", "TopicAuthorizationException", scripted(javaSource("java", "3.9.1", "Logins.java"))},
		{"java-4.4.0", "SaslAuthenticationException", "TopicAuthorizationException", scripted(javaSource("java", "4.4.0", "Logins.java"))},
		{"kafkajs-2.2.4", "KafkaJSSASLAuthenticationError", "Topic authorization failed", scripted(node("kafkajs_secured.js"))},
		{"aiokafka-0.15.0", "SaslAuthenticationFailed", "TopicAuthorizationFailed", scripted(python("python", "aio_secured.py"))},
		{"confluent-kafka-2.16.2", librdkafkaWrong, librdkafkaDenied, scripted(python("python", "confluent_secured.py"))},
		{"kcat", librdkafkaWrong, librdkafkaDenied, securedKcat},
	}
}

// Goal: each client authenticates with each mechanism and works with minimal ACLs; a wrong password and a missing ACL are
// reported as such; without TLS it fails, and the node logs why. Method: one node for all, a user for each client; the admin
// checks the groups' committed offsets.
func TestSecuredClients(t *testing.T) {
	library(t)
	s := secured{keys: harness.NewKeys(t)}
	s.Server = harness.StartServer(t, t.TempDir(), append(s.keys.Options(), "--groups-rebalance-delay", "0s", "--topics-auto-create")...)
	s.admin = kafkaClient(t, s.Kafka(), s.keys.As("admin", s.keys.Admin)...)
	if _, err := kadm.NewClient(s.admin).CreateTopic(withLimit(t), 1, 1, nil, "vault"); err != nil || s.namesPlainText() {
		t.Fatalf("%v:\n%s", err, s.Log())
	}
	for _, c := range securedClients() {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			s.try(t, c)
		})
	}
}

func (s secured) try(t *testing.T, c securedClient) {
	const password = "a_secret-4,you=" // SCRAM has a meaning for commas and equals signs
	play := c.play(t)
	rules := slices.Concat(harness.Rules(c.name, access.Topic, c.name+".*", access.Create, access.Write, access.Read),
		harness.Rules(c.name, access.Group, c.name+".*", access.Read))
	if err := cmp.Or(harness.AddUser(withLimit(t), s.admin, c.name, password), harness.AddRules(withLimit(t), s.admin, rules)); err != nil {
		t.Fatal(err)
	}
	cert, key := s.keys.Client(c.name)
	lines := play(s.Kafka(), s.keys.CA, cert, key, c.name, password)
	if lacks := c.lacks(lines); len(lacks) > 0 {
		t.Fatalf("it has not said %q:\n%s", lacks, strings.Join(lines, "\n"))
	}
	admin := kadm.NewClient(s.admin)
	for _, way := range ways {
		name := c.name + "." + way
		positions, err := admin.FetchOffsets(withLimit(t), name)
		if at, _ := positions.Lookup(name, 0); err != nil || at.At != 1 {
			t.Errorf("group %s is at %d: %v", name, at.At, err)
		}
	}
	ends, err := admin.ListEndOffsets(withLimit(t), "vault")
	if end, ok := ends.Lookup("vault", 0); err != nil || !ok || end.Offset != 0 {
		t.Errorf("the denied topic ends at %+v: %v", end, err)
	}
	harness.Await(t, limit, s.namesPlainText, "the node to name a client without TLS")
}

// namesPlainText reports whether the log mentions any such client: it does not repeat itself for each.
func (s secured) namesPlainText() bool { return strings.Contains(s.Log(), "without TLS") }

// lacks lists what a client should have said.
func (c securedClient) lacks(lines []string) (lacks []string) {
	want := map[string]string{"denied ": c.denied, "plaintext ": ""}
	for _, way := range ways {
		if want["ok "+way] = ""; way != "certificate" {
			want["wrong "+way+" "] = c.wrong
		}
	}
	for begins, has := range want {
		if !slices.ContainsFunc(lines, func(l string) bool { return strings.HasPrefix(l, begins) && strings.Contains(l, has) }) {
			lacks = append(lacks, begins+has)
		}
	}
	return lacks
}

// Goal: an error for another reason is not taken for the right one. Method: lines of which one is a timeout and one is missing.
func TestLacksFindsFaults(t *testing.T) {
	lines := []string{"denied no rule", "ok SCRAM-SHA-256", "ok SCRAM-SHA-512", "ok PLAIN", "ok certificate",
		"wrong SCRAM-SHA-256 password", "wrong SCRAM-SHA-512 password", "wrong PLAIN timeout"}
	lacks := securedClient{wrong: "password", denied: "rule"}.lacks(lines)
	if slices.Sort(lacks); !slices.Equal(lacks, []string{"plaintext ", "wrong PLAIN password"}) {
		t.Errorf("%q", lacks)
	}
}

func scripted(command func(*testing.T, *client) func(...string) *exec.Cmd) func(*testing.T) func(...string) []string {
	return func(t *testing.T) func(...string) []string {
		run := command(t, nil)
		return func(args ...string) []string {
			c := play(t, "script", run(args...), nil)
			c.end()
			return c.lines
		}
	}
}

// javaSource runs one file of java/secured with the jars of a part of $FOREIGN_CLIENTS: the same JVM compiles it.
func javaSource(part, version, file string) func(*testing.T, *client) func(...string) *exec.Cmd {
	return func(t *testing.T, _ *client) func(...string) *exec.Cmd {
		program(t, "javac")
		path, jars := program(t, "java"), library(t, part, version)
		return func(args ...string) *exec.Cmd {
			return exec.Command(path, append([]string{"-XX:TieredStopAtLevel=1", "-Xmx256m", "-XX:+UseSerialGC",
				"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", jars + "/*", script(t, "java", "secured", file)}, args...)...)
		}
	}
}

// securedKcat runs that script with one process for each step. Its topics are made by the first write.
func securedKcat(t *testing.T) func(...string) []string {
	path := harness.Kcat(t)
	return func(args ...string) (lines []string) {
		address, ca, cert, key, user, password := args[0], args[1], args[2], args[3], args[4], args[5]
		as := func(way, password string) []string {
			if way == "certificate" {
				return []string{"security.protocol=SSL", "ssl.ca.location=" + ca, "ssl.certificate.location=" + cert, "ssl.key.location=" + key}
			}
			return []string{
				"security.protocol=SASL_SSL", "ssl.ca.location=" + ca, "sasl.mechanism=" + way, "sasl.username=" + user, "sasl.password=" + password,
			}
		}
		run := func(settings []string, in string, words ...string) (string, error) {
			cmd := exec.CommandContext(withLimit(t), path, "-b", address)
			for _, s := range settings {
				cmd.Args = append(cmd.Args, "-X", s)
			}
			cmd.Args, cmd.Stdin = append(cmd.Args, words...), strings.NewReader(in+"\n")
			out, err := cmd.CombinedOutput()
			return strings.Join(strings.Fields(string(out)), " "), err
		}
		refused := func(what string, settings []string) {
			if out, err := run(settings, "x", "-P", "-t", "vault"); err != nil {
				lines = append(lines, what+" "+out)
			}
		}
		for _, way := range ways {
			name := user + "." + way
			out, err := run(as(way, password), way, "-P", "-t", name)
			if err == nil {
				out, err = run(append(as(way, password), "auto.offset.reset=earliest", "fetch.wait.max.ms=20"), "", "-q", "-c", "1", "-G", name, name)
			}
			if err != nil {
				out = fmt.Sprintf("not: %v: %s", err, out)
			}
			lines = append(lines, "ok "+out)
			if way != "certificate" {
				refused("wrong "+way, as(way, "not-"+password))
			}
		}
		refused("denied", as("PLAIN", password))
		refused("plaintext", []string{"message.timeout.ms=1000"})
		return lines
	}
}
