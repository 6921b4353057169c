package golang

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/xdg-go/scram"
)

// secured is a node with TLS and authentication. The node's certificate and that of the user ann are self-signed.
type secured struct {
	*member
	trusted *x509.CertPool
	ann     tls.Certificate
}

const adminPassword, annPassword = "of the admin of this test", "of ann in this test"

func must(t *testing.T, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}

func writeFile(t *testing.T, text []byte) string {
	path := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(path, text, 0o600))
	return path
}

func selfSigned(t *testing.T, name string) (pair tls.Certificate, certFile, keyFile string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	c := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0),
	}
	cert, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	must(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	must(t, err)
	certFile = writeFile(t, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}))
	keyFile = writeFile(t, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}))
	pair, err = tls.LoadX509KeyPair(certFile, keyFile)
	must(t, err)
	return pair, certFile, keyFile
}

// startSecured also has sarama make the topic vault, the user ann, and minimal ACLs for her topics and groups.
func startSecured(t *testing.T) secured {
	own, cert, key := selfSigned(t, "member")
	ann, annCert, _ := selfSigned(t, "ann")
	s := secured{&member{t: t, dir: t.TempDir(), address: freeAddress(t)}, x509.NewCertPool(), ann}
	s.trusted.AddCert(own.Leaf)
	s.options = []string{
		"--tls-cert", cert, "--tls-key", key, "--tls-client-ca", annCert, "--security-certificate-names", "RULE:^CN=(.*)$/$1/",
		"--security-admin", "file:" + writeFile(t, []byte(adminPassword)), "--groups-rebalance-delay", "0s",
	}
	s.start()
	t.Cleanup(s.kill)
	a := s.admin(t, s.config(sarama.DefaultVersion, sarama.SASLTypeSCRAMSHA512, "admin", adminPassword))
	must(t, a.CreateTopic("vault", &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: 1}, false))
	for _, m := range []sarama.ScramMechanismType{sarama.SCRAM_MECHANISM_SHA_256, sarama.SCRAM_MECHANISM_SHA_512} {
		results, err := a.UpsertUserScramCredentials([]sarama.AlterUserScramCredentialsUpsert{
			{Name: "ann", Mechanism: m, Iterations: 4096, Salt: []byte(rand.Text()), Password: []byte(annPassword)},
		})
		if must(t, err); results[0].ErrorCode != sarama.ErrNoError {
			t.Fatal(results[0].ErrorCode)
		}
	}
	for kind, operations := range map[sarama.AclResourceType][]sarama.AclOperation{
		sarama.AclResourceTopic: {sarama.AclOperationCreate, sarama.AclOperationWrite, sarama.AclOperationRead},
		sarama.AclResourceGroup: {sarama.AclOperationRead},
	} {
		on := &sarama.ResourceAcls{Resource: sarama.Resource{ResourceType: kind, ResourceName: "ann.", ResourcePatternType: sarama.AclPatternPrefixed}}
		for _, op := range operations {
			on.Acls = append(on.Acls, &sarama.Acl{Principal: "User:ann", Host: "*", Operation: op, PermissionType: sarama.AclPermissionAllow})
		}
		must(t, a.CreateACLs([]*sarama.ResourceAcls{on}))
	}
	return s
}

// scramClient is what sarama leaves to its programs.
type scramClient struct {
	hash scram.HashGeneratorFcn
	*scram.ClientConversation
}

func (c *scramClient) Begin(user, password, as string) error {
	client, err := c.hash.NewClient(user, password, as)
	if err == nil {
		c.ClientConversation = client.NewConversation()
	}
	return err
}

const byCertificate = "certificate"

func (s secured) config(v sarama.KafkaVersion, way sarama.SASLMechanism, user, password string) *sarama.Config {
	c := saramaConfig(v)
	c.Metadata.Retry.Max = 1 // it treats any error as an unavailable broker
	c.Net.TLS.Enable, c.Net.TLS.Config = true, &tls.Config{RootCAs: s.trusted}
	if way == byCertificate {
		c.Net.TLS.Config.Certificates = []tls.Certificate{s.ann}
		return c
	}
	c.Net.SASL.Enable, c.Net.SASL.Mechanism, c.Net.SASL.User, c.Net.SASL.Password = true, way, user, password
	c.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient {
		if way == sarama.SASLTypeSCRAMSHA256 {
			return &scramClient{hash: scram.SHA256}
		}
		return &scramClient{hash: scram.SHA512}
	}
	return c
}

func (s secured) admin(t *testing.T, c *sarama.Config) sarama.ClusterAdmin {
	a, err := sarama.NewClusterAdmin([]string{s.address}, c)
	must(t, err)
	t.Cleanup(func() { _ = a.Close() })
	return a
}

// write sends one record to the topic vault.
func (s secured) write(c *sarama.Config) error {
	p, err := sarama.NewSyncProducer([]string{s.address}, c)
	if err != nil {
		return err
	}
	_, _, err = p.SendMessage(saramaMessage("vault", 0))
	return errors.Join(err, p.Close())
}

// Goal: sarama authenticates with each mechanism and works with minimal ACLs; a wrong password and a missing ACL are reported as
// such; without TLS it fails, and the node logs why. Method: one node for all mechanisms, with an old protocol version and the
// newest.
func TestSaramaSecured(t *testing.T) {
	t.Parallel()
	s := startSecured(t)
	for _, version := range []string{"2.0", "newest"} {
		v := saramaVersions()[version]
		for _, way := range []sarama.SASLMechanism{sarama.SASLTypeSCRAMSHA256, sarama.SASLTypeSCRAMSHA512, sarama.SASLTypePlaintext, byCertificate} {
			name := "ann." + version + "." + string(way)
			t.Run(name, func(t *testing.T) {
				c, l := s.config(v, way, "ann", annPassword), newLedger()
				a := s.admin(t, c)
				must(t, a.CreateTopic(name, &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: 1}, false))
				saramaWrite(t, s.address, name, l, c, 0, commitEvery)
				c.Metadata.Retry.Max = 200 // the first group waits for its coordinator
				stop := saramaConsume(t, s.address, name, c, &saramaMember{"reader", name, l})
				await(t, l.caughtUp, "the group to read everything")
				await(t, func() bool { return saramaPositions(t, a, name, name, 1)[0] == commitEvery }, "the group to commit what it has read")
				stop()
				l.check(t, true)
				if err := s.write(s.config(v, way, "ann", annPassword)); !errors.Is(err, sarama.ErrTopicAuthorizationFailed) {
					t.Errorf("a topic without a rule: %v", err)
				}
				if err := s.write(s.config(v, way, "ann", "wrong")); way != byCertificate && !errors.Is(err, sarama.ErrSASLAuthenticationFailed) {
					t.Errorf("a wrong password: %v", err)
				}
			})
		}
	}
	c := s.config(sarama.DefaultVersion, sarama.SASLTypeSCRAMSHA256, "ann", annPassword)
	c.Net.TLS.Enable = false
	if !errors.Is(s.write(c), sarama.ErrOutOfBrokers) {
		t.Error("a client without TLS finds a broker")
	}
	await(t, func() bool { return strings.Contains(s.said(), "without TLS") }, "the node to name a client without TLS")
}
