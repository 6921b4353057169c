//go:build integration

package connect

import (
	"bytes"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/security/certs"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/kafkaserver"
)

const (
	kafkaPassword = "pass-0f-ada-4711"
	oauthSecret   = "secret-0f-the-client-4711"
	// Tokens say that they expire after tokenSeconds. They are valid for tokenGrace longer, because the machine may be busy.
	tokenSeconds = 2
	tokenGrace   = 8 * time.Second
)

// identityProvider issues signed tokens, and gives Kafka the key that verifies them.
type identityProvider struct {
	*httptest.Server
	key    *rsa.PrivateKey
	issued atomic.Int64
}

func newIdentityProvider(t *testing.T) *identityProvider {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	succeed(t, err)
	p := &identityProvider{key: key}
	p.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		status, body := http.StatusOK, ""
		switch _, secret, _ := r.BasicAuth(); {
		case r.URL.Path == "/keys":
			const keys = `{"keys":[{"kty":"RSA","kid":"1","alg":"RS256","use":"sig","e":"AQAB","n":%q}]}`
			body = fmt.Sprintf(keys, base64.RawURLEncoding.EncodeToString(key.N.Bytes()))
		case secret != oauthSecret:
			status, body = http.StatusUnauthorized, `{"error":"invalid_client"}`
		default: // the scope becomes the audience, so that Kafka checks it
			p.issued.Add(1)
			token := p.sign(t, r.FormValue("scope"), time.Now().Add(tokenSeconds*time.Second+tokenGrace))
			body = fmt.Sprintf(`{"access_token":%q,"token_type":"Bearer","expires_in":%d}`, token, tokenSeconds)
		}
		w.WriteHeader(status)
		_, _ = w.Write([]byte(body)) // the client notices
	}))
	t.Cleanup(p.Close)
	return p
}

func (p *identityProvider) sign(t *testing.T, audience string, expires time.Time) string {
	encode := base64.RawURLEncoding.EncodeToString
	claims := fmt.Appendf(nil, `{"sub":"copier","aud":%q,"iss":"test","iat":%d,"exp":%d}`, audience, time.Now().Unix(), expires.Unix())
	text := encode([]byte(`{"alg":"RS256","kid":"1"}`)) + "." + encode(claims)
	digest := sha256.Sum256([]byte(text))
	signature, err := rsa.SignPKCS1v15(nil, p.key, crypto.SHA256, digest[:])
	if err != nil {
		t.Error(err)
	}
	return text + "." + encode(signature)
}

// securedKafka is Apache Kafka with a listener for SASL over TLS, and one for mutual TLS. A session of OAuth lasts three seconds.
type securedKafka struct {
	sasl, mutual string
	authority    *certs.Authority
	provider     *identityProvider
	client       *kgo.Client // of its plaintext listener
}

func startSecuredKafka(t *testing.T) *securedKafka {
	authority, err := certs.NewAuthority("of a test")
	succeed(t, err)
	pair, err := authority.Server("127.0.0.1")
	succeed(t, err)
	k := &securedKafka{sasl: harness.FreeAddress(t), mutual: harness.FreeAddress(t), authority: authority, provider: newIdentityProvider(t)}
	const modules, own = "org.apache.kafka.common.security.", "listener.name.sasl."
	oneLine := func(pem []byte) string { return strings.ReplaceAll(string(pem), "\n", " ") }
	server, err := kafkaserver.Launch(kafkaserver.Options{
		Listeners: []string{"SASL://" + k.sasl, "MUTUAL://" + k.mutual},
		JVM:       []string{"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=" + k.provider.URL + "/keys"},
		Properties: []string{
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL:SASL_SSL,MUTUAL:SSL",
			"ssl.keystore.type=PEM", "ssl.keystore.key=" + oneLine(pair.Key), "ssl.keystore.certificate.chain=" + oneLine(pair.Cert),
			"ssl.truststore.type=PEM", "ssl.truststore.certificates=" + oneLine(authority.Pair().Cert),
			"listener.name.mutual.ssl.client.auth=required",
			own + "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
			own + "plain.sasl.jaas.config=" + modules + `plain.PlainLoginModule required user_ada="` + kafkaPassword + `";`,
			own + "scram-sha-256.sasl.jaas.config=" + modules + "scram.ScramLoginModule required;",
			own + "scram-sha-512.sasl.jaas.config=" + modules + "scram.ScramLoginModule required;",
			own + "oauthbearer.sasl.jaas.config=" + modules + "oauthbearer.OAuthBearerLoginModule required;",
			own + "oauthbearer.sasl.server.callback.handler.class=" + modules + "oauthbearer.OAuthBearerValidatorCallbackHandler",
			own + "oauthbearer.connections.max.reauth.ms=3000",
			"sasl.oauthbearer.jwks.endpoint.url=" + k.provider.URL + "/keys", "sasl.oauthbearer.clock.skew.seconds=0",
			"sasl.oauthbearer.expected.audience=kafka", "sasl.oauthbearer.expected.issuer=test",
		},
	})
	kafkaserver.Require(t, err)
	t.Cleanup(server.Stop)
	k.client, err = kgo.NewClient(kgo.SeedBrokers(server.Address), kgo.MetadataMinAge(50*time.Millisecond))
	succeed(t, err)
	t.Cleanup(k.client.Close)
	for _, mechanism := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
		user := kadm.UpsertSCRAM{User: "ada", Mechanism: mechanism, Iterations: 4096, Password: kafkaPassword}
		altered, err := kadm.NewClient(k.client).AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{user})
		succeed(t, err)
		succeed(t, altered.Error())
	}
	return k
}

// source creates a topic, and returns the settings of a source of that name that copies it.
func (k *securedKafka) source(t *testing.T, name string, how settings) settings {
	_, err := kadm.NewClient(k.client).CreateTopic(t.Context(), 1, 1, nil, name)
	succeed(t, err)
	s := settings{
		"name": name, "connector.class": "kafka-source", "source.topics": name, "refresh.interval.ms": "300",
		"bootstrap.servers": k.sasl, "security.protocol": "sasl_ssl", "tls.ca": string(k.authority.Pair().Cert),
	}
	maps.Copy(s, how)
	return s
}

// copies writes record n to Kafka, and waits until the node has it, and those before it, once each.
func (k *securedKafka) copies(t *testing.T, w *world, topic string, n int) {
	t.Helper()
	succeed(t, k.client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte(strconv.Itoa(n))}).FirstErr())
	exactlyOnce(t, n+1, func() []int { return w.numbers(t, topic, n+1) })
}

// blames waits until the check of settings with a fault has a text, and fails if it shows a secret.
func (w *world) blames(t *testing.T, s, fault settings, want string) {
	t.Helper()
	s = maps.Clone(s)
	maps.Copy(s, fault)
	var answer []byte
	defer func() {
		if t.Failed() {
			t.Logf("the last check: %s", answer)
		}
	}()
	await(t, func() bool {
		_, answer = w.call("PUT", "/connector-plugins/kafka-source/config/validate", s)
		return bytes.Contains(answer, []byte(want))
	}, "%q", want)
	if bytes.Contains(answer, []byte("-4711")) {
		t.Error("the check shows a secret")
	}
}

// Goal: every way to log in works against Apache Kafka, and wrong credentials are named. Method: a source of the real binary for each;
// the controls are the same settings with one fault.
func TestKafkaAuthentication(t *testing.T) {
	k, secrets := startSecuredKafka(t), t.TempDir()
	w := newWorld(t, "--connect-secrets", secrets)
	for _, mechanism := range []string{"plain", "scram-sha-256", "scram-sha-512"} {
		t.Run(mechanism, func(t *testing.T) {
			s := k.source(t, mechanism, settings{"sasl.mechanism": mechanism, "username": "ada", "password": kafkaPassword})
			w.create(t, s)
			k.copies(t, w, mechanism, 0)
			w.blames(t, s, settings{"password": "wrong-0ne-4711"}, "rejects these credentials")
		})
	}
	t.Run("mutual TLS", func(t *testing.T) {
		pair, err := k.authority.Client("ada")
		succeed(t, err)
		s := k.source(t, "mutual", settings{
			"bootstrap.servers": k.mutual, "security.protocol": "ssl", "tls.cert": string(pair.Cert), "tls.key": string(pair.Key),
		})
		w.create(t, s)
		k.copies(t, w, "mutual", 0)
		w.blames(t, s, settings{"tls.cert": "", "tls.key": ""}, "may need a client certificate")
	})
	t.Run("token endpoint", func(t *testing.T) { k.outlivesItsTokens(t, w) })
	t.Run("token in a file", func(t *testing.T) {
		replace := func(token string) {
			succeed(t, os.WriteFile(filepath.Join(secrets, "next"), []byte(token+"\n"), 0o600))
			succeed(t, os.Rename(filepath.Join(secrets, "next"), filepath.Join(secrets, "token")))
		}
		expires := time.Now().Add(2 * tokenGrace)
		replace(k.provider.sign(t, "kafka", expires))
		w.create(t, k.source(t, "fixed", settings{"sasl.mechanism": "oauthbearer", "sasl.oauthbearer.token": "${file:token}"}))
		k.copies(t, w, "fixed", 0)
		replace(k.provider.sign(t, "kafka", time.Now().Add(time.Hour)))
		await(t, func() bool { return time.Now().After(expires) }, "the old token to expire")
		k.copies(t, w, "fixed", 1)
	})
	if log := w.node.Log(); strings.Contains(log, "-4711") || strings.Contains(log, "eyJhbGci") {
		t.Error("the node's log has a secret or a token")
	}
}

// outlivesItsTokens has a source and a sink copy until Kafka no longer accepts their first tokens. No task may restart.
func (k *securedKafka) outlivesItsTokens(t *testing.T, w *world) {
	s := k.source(t, "oauth", settings{
		"sasl.mechanism": "oauthbearer", "sasl.oauthbearer.token.endpoint.url": k.provider.URL + "/token", "sasl.oauthbearer.scope": "kafka",
		"sasl.oauthbearer.client.id": "copier", "sasl.oauthbearer.client.secret": oauthSecret,
		"sasl.oauthbearer.extensions": "logicalCluster=lkc-1",
	})
	sink := k.source(t, "back-oauth", s)
	delete(sink, "source.topics")
	delete(sink, "refresh.interval.ms")
	maps.Copy(sink, settings{
		"name": "back", "connector.class": "kafka-sink", "topics": "oauth", "topic.prefix": "back-", "drop.returning": "false",
	})
	logged := len(w.node.Log())
	w.create(t, s)
	k.copies(t, w, "oauth", 0)
	w.create(t, sink)
	sent := 1
	hasAll := func() bool {
		ends, _ := kadm.NewClient(k.client).ListEndOffsets(t.Context(), "back-oauth") // an error is no offset
		end, _ := ends.Lookup("back-oauth", 0)
		return end.Offset >= int64(sent)
	}
	await(t, hasAll, "the sink's first record")
	for expired := time.Now().Add(tokenSeconds*time.Second + tokenGrace); ; {
		isLast := time.Now().After(expired)
		succeed(t, k.client.ProduceSync(t.Context(), &kgo.Record{Topic: "oauth", Value: []byte(strconv.Itoa(sent))}).FirstErr())
		sent++
		if await(t, hasAll, "the sink's record %d", sent); isLast {
			break
		}
	}
	k.copies(t, w, "oauth", sent)
	if log := w.node.Log()[logged:]; k.provider.issued.Load() < 4 || strings.Contains(log, "task has ended") {
		t.Errorf("%d tokens were issued:\n%s", k.provider.issued.Load(), log)
	}
	w.blames(t, s, settings{"sasl.oauthbearer.client.secret": "wrong-0ne-4711"}, "invalid_client")
	w.blames(t, s, settings{"sasl.oauthbearer.scope": "another"}, "rejects the token (invalid_token)")
}
