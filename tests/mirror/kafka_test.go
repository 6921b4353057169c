//go:build integration && linux

package mirror

import (
	"context"
	"errors"
	"regexp"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/kafkaserver"
)

// The users of Kafka's SASL listener share a password.
const (
	readOnlyUser = "reader"
	password     = "open-sesame"
)

// restartable lets a killed broker register again after seconds, not minutes.
var restartable = []string{"broker.session.timeout.ms=9000", "broker.heartbeat.interval.ms=500"}

// kafka is Apache Kafka with an authorizer. Its plaintext listener allows everything.
type kafka struct {
	*kafkaserver.Server
	sasl string // the address of its other listener
}

func launchKafka(properties ...string) (*kafka, error) {
	free, err := harness.FreeAddresses(1)
	if err != nil {
		return nil, err
	}
	users := ""
	for _, user := range []string{readOnlyUser, "mirror", "admin"} {
		users += " user_" + user + `="` + password + `"`
	}
	k := &kafka{sasl: free[0]}
	k.Server, err = kafkaserver.Launch(kafkaserver.Options{
		Listeners: []string{"SASL://" + k.sasl},
		JVM:       []string{"-Dorg.slf4j.simpleLogger.log.kafka.authorizer.logger=info"}, // logs each denial
		Properties: append([]string{
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL:SASL_PLAINTEXT",
			"listener.name.sasl.sasl.enabled.mechanisms=PLAIN",
			"listener.name.sasl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required" + users + ";",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS;User:admin",
			"log.cleaner.backoff.ms=200",
		}, properties...),
	})
	if err != nil {
		return nil, err
	}
	if err := k.allowReading(); err != nil {
		k.Stop()
		return nil, err
	}
	return k, nil
}

// allowReading leaves out Read on groups, which would allow commits.
func (k *kafka) allowReading() error {
	c, err := kgo.NewClient(kgo.SeedBrokers(k.Address))
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return errors.Join(
		harness.AddRules(ctx, c, harness.Rules(readOnlyUser, access.Topic, "*", access.Read, access.DescribeConfigs)),
		harness.AddRules(ctx, c, harness.Rules(readOnlyUser, access.Group, "*", access.Describe)),
		harness.AddRules(ctx, c, harness.Rules(readOnlyUser, access.Cluster, access.ClusterName, access.Describe, access.DescribeConfigs)))
}

// readOnly returns the words with which a mirror logs in as the user that may only read.
func (k *kafka) readOnly() []string {
	return []string{"--from", "kafka://" + k.sasl, "security.protocol=sasl_plaintext", "username=" + readOnlyUser, "password=" + password}
}

// denials returns the lines of Kafka's log about denied requests of that user for resources with a prefix.
func (k *kafka) denials(prefix string) []string {
	return regexp.MustCompile(`User:`+readOnlyUser+` is Denied .*:`+regexp.QuoteMeta(prefix)+`.*`).FindAllString(k.Log(), -1)
}

// ownKafka returns a Kafka that the test may kill.
func ownKafka(t *testing.T) *kafka {
	k, err := launchKafka(restartable...)
	kafkaserver.Require(t, err)
	t.Cleanup(k.Stop)
	return k
}

var shared struct {
	once sync.Once
	*kafka
	err error
}

func sharedKafka(t *testing.T) *kafka {
	shared.once.Do(func() { shared.kafka, shared.err = launchKafka() })
	kafkaserver.Require(t, shared.err)
	return shared.kafka
}

func stopSharedKafka() {
	if shared.kafka != nil {
		shared.Stop()
	}
}

// threeBrokers returns a Kafka whose topics have three replicas, as their copies then have.
func threeBrokers(t *testing.T) (brokers []*kafkaserver.Server, addresses string) {
	brokers, err := kafkaserver.LaunchCluster(3, kafkaserver.Options{JVM: []string{"-Xmx400m"}, Properties: append([]string{
		"min.insync.replicas=2", "offsets.topic.replication.factor=3", "transaction.state.log.replication.factor=3",
	}, restartable...)})
	kafkaserver.Require(t, err)
	for _, b := range brokers {
		t.Cleanup(b.Stop)
		addresses += "," + b.Address
	}
	return brokers, addresses[1:]
}
