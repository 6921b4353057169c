//go:build integration

package foreign

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/millstream-io/millstream/cluster/security/certs"
	"github.com/millstream-io/millstream/tests/harness"
)

// tools is one JVM that runs Kafka's scripts. kafka-acls.sh and kafka-configs.sh are those of 3.9.1, the last that the server's jars have.
type tools struct {
	*child
	address  string
	settings string // the file of --command-config
	read     int    // lines
}

// run returns what a command prints, which has to end with that status and to have all those words.
func (k *tools) run(status int, command string, says ...string) string {
	k.t.Helper()
	at := 1
	if strings.HasPrefix(command, "cluster ") { // kafka-cluster.sh takes the options after its subcommand
		at = 2
	}
	words := slices.Insert(strings.Fields(command), at, "--bootstrap-server", k.address, "--command-config", k.settings)
	ran := len(k.facts("exit"))
	if _, err := fmt.Fprintln(k.stdin, strings.Join(words, "\t")); err != nil {
		k.t.Fatal(err)
	}
	harness.Await(k.t, limit, func() bool { return len(k.facts("exit")) > ran || !k.running() }, "the end of %s", command)
	k.mu.Lock()
	out := strings.Join(k.lines[k.read:], "\n")
	k.read = len(k.lines)
	k.mu.Unlock()
	if slices.ContainsFunc(append(says, fmt.Sprint("\nexit ", status)), func(w string) bool { return !strings.Contains(out, w) }) {
		k.t.Fatalf("%s: want status %d and %q:\n%s\n%s", command, status, says, out, k.log())
	}
	return out
}

// Goal: Kafka's own tools manage users, ACLs and quotas, with the file that --secure writes, and their changes take effect.
// Method: the life cycle of one user; between the commands she tries to write.
func TestKafkaTools(t *testing.T) {
	t.Parallel()
	java, dir := javaSource("kafka", "3.9.1", "Tools.java")(t, nil), t.TempDir()
	k := &tools{child: play(t, "tools", java(), nil), settings: filepath.Join(dir, "security", "client.properties")}
	k.address = harness.StartServer(t, dir, "--secure", "--topics-auto-create").Kafka()
	harness.Await(t, limit, func() bool { _, err := os.Stat(k.settings); return err == nil }, "the file for clients")
	writes := annWrites(t, k.address, filepath.Join(dir, "security", "ca.pem"))
	const ann, producer = " --entity-type users --entity-name ann", " --allow-principal User:ann --producer --topic orders"

	writes(kerr.SaslAuthenticationFailed)
	k.run(0, "configs --alter --add-config SCRAM-SHA-256=[iterations=8192,password=hers]"+ann, "Completed updating config for user ann")
	k.run(0, "configs --alter --add-config SCRAM-SHA-512=[password=hers]"+ann)
	k.run(0, "configs --describe"+ann, "SCRAM-SHA-256=iterations=8192", "SCRAM-SHA-512=iterations=4096")
	writes(kerr.TopicAuthorizationFailed)

	k.run(0, "acls --add"+producer)
	writes(nil)
	k.run(0, "acls --add --allow-principal User:ann --consumer --topic ord --group shop- --resource-pattern-type prefixed")
	k.run(0, "acls --add --allow-principal User:ann --operation Describe --transactional-id t --cluster")
	k.run(0, "acls --list --topic orders --resource-pattern-type match", "name=orders, patternType=LITERAL", "name=ord, patternType=PREFIXED",
		"(principal=User:ann, host=*, operation=WRITE, permissionType=ALLOW)")
	const deny = " --deny-principal User:ann --deny-host 127.0.0.1 --operation Write --topic *"
	k.run(0, "acls --add"+deny)
	writes(kerr.TopicAuthorizationFailed)
	k.run(0, "acls --remove --force"+deny)
	writes(nil)
	k.run(0, "acls --list --principal User:ann", "resourceType=GROUP, name=shop-", "resourceType=CLUSTER")

	k.run(0, "configs --alter --add-config producer_byte_rate=1048576,request_percentage=200"+ann)
	k.run(0, "configs --alter --add-config consumer_byte_rate=2097152 --entity-type clients --entity-default")
	k.run(0, "configs --describe --entity-type users", "'ann'", "producer_byte_rate=1048576", "request_percentage=200", "SCRAM-SHA-256")
	k.run(0, "configs --describe --entity-type clients --entity-default", "consumer_byte_rate=2097152")
	k.run(0, "configs --alter --delete-config producer_byte_rate,request_percentage"+ann)
	if out := k.run(0, "configs --describe"+ann); strings.Contains(out, "byte_rate") {
		t.Errorf("the quota is still there:\n%s", out)
	}

	admins := k.settings
	k.settings = settingsOfAnn(t, admins)
	k.run(1, "acls --add --allow-principal User:ann --operation All --topic *", "ClusterAuthorizationException")
	k.settings = admins
	k.run(0, "acls --remove --force"+producer)
	writes(kerr.TopicAuthorizationFailed)
	k.run(0, "configs --alter --delete-config SCRAM-SHA-256"+ann)
	writes(kerr.SaslAuthenticationFailed)
	k.stop()
}

// annWrites returns what tries a write on a new connection, and wants it to end in that way.
func annWrites(t *testing.T, address, ca string) func(want error) {
	trust, err := certs.Client(certs.ClientFiles{CA: ca})
	if err != nil {
		t.Fatal(err)
	}
	return func(want error) {
		t.Helper()
		c := kafkaClient(t, address, kgo.DialTLSConfig(trust), kgo.SASL(scram.Auth{User: "ann", Pass: "hers"}.AsSha256Mechanism()),
			kgo.AllowAutoTopicCreation(), kgo.DisableIdempotentWrite()) // a user without write permission is denied a producer id first
		err := c.Ping(withLimit(t))
		if err == nil {
			err = c.ProduceSync(withLimit(t), &kgo.Record{Topic: "orders"}).FirstErr()
		}
		if !errors.Is(err, want) {
			t.Fatalf("the write: %v, want %v", err, want)
		}
	}
}

// settingsOfAnn is a copy of the admin's file with her credentials; the last line of a key counts.
func settingsOfAnn(t *testing.T, admins string) string {
	text, err := os.ReadFile(admins)
	path := filepath.Join(t.TempDir(), "ann.properties")
	const login = `sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="ann" password="hers";`
	if err = errors.Join(err, os.WriteFile(path, append(text, "\n"+login+"\n"...), 0o600)); err != nil {
		t.Fatal(err)
	}
	return path
}
