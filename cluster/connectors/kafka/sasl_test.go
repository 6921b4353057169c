package kafka

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
)

const (
	mskHost      = "b-1.demo.abc123.c2.kafka.eu-west-1.amazonaws.com"
	accessKey    = "ASIAEXAMPLE"
	secretKey    = "wJalrXUtnFEMI/K7MDENG+example"
	sessionToken = "IQoJ/b3+example=="
)

// signV4 follows the last steps of AWS's Signature Version 4. scope is DATE/REGION/SERVICE/aws4_request.
func signV4(secret, scope, when, canonicalRequest string) string {
	key := []byte("AWS4" + secret)
	toSign := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", when, scope, sha256.Sum256([]byte(canonicalRequest)))
	for _, text := range append(strings.Split(scope, "/"), toSign) {
		h := hmac.New(sha256.New, key)
		h.Write([]byte(text))
		key = h.Sum(nil)
	}
	return hex.EncodeToString(key)
}

// verifyIAM does what a broker of MSK has IAM do with the payload of aws-msk-iam-auth: it signs the request anew. It shares no code with
// the client.
func verifyIAM(payload []byte, region, host string) error {
	var p map[string]string
	if err := json.Unmarshal(payload, &p); err != nil {
		return err
	}
	when, err := time.Parse("20060102T150405Z", p["x-amz-date"])
	if err != nil || time.Since(when).Abs() > 5*time.Minute {
		return errors.New("the signature has expired")
	}
	scope := when.Format("20060102") + "/" + region + "/kafka-cluster/aws4_request"
	escape := strings.NewReplacer(":", "%3A", "/", "%2F", "+", "%2B", "=", "%3D").Replace
	query := "Action=kafka-cluster%3AConnect&X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=" + escape(accessKey+"/"+scope) +
		"&X-Amz-Date=" + p["x-amz-date"] + "&X-Amz-Expires=" + p["x-amz-expires"] + "&X-Amz-Security-Token=" + escape(sessionToken) +
		"&X-Amz-SignedHeaders=host"
	request := fmt.Sprintf("GET\n/\n%s\nhost:%s\n\nhost\n%x", query, host, sha256.Sum256(nil))
	for name, want := range map[string]string{
		"version": "2020_10_22", "host": host, "action": "kafka-cluster:Connect", "x-amz-credential": accessKey + "/" + scope,
		"x-amz-security-token": sessionToken, "x-amz-signature": signV4(secretKey, scope, p["x-amz-date"], request),
	} {
		if p[name] != want {
			return fmt.Errorf("%s is wrong", name)
		}
	}
	return nil
}

// Goal: the mock's signature is AWS's. Method: the case get-vanilla of AWS's test suite for Signature Version 4.
func TestMockSignsLikeAWS(t *testing.T) {
	request := fmt.Sprintf("GET\n/\n\nhost:example.amazonaws.com\nx-amz-date:20150830T123600Z\n\nhost;x-amz-date\n%x", sha256.Sum256(nil))
	got := signV4("wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY", "20150830/us-east-1/service/aws4_request", "20150830T123600Z", request)
	if want := "5fa00fa31553b73ebf1942676e86291e8372ff2a2260956d9b8aae1d763fbf31"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

// Goal: aws_msk_iam signs for the broker's name and region with the keys of the settings, and never with those of the environment.
// Method: a mock on loopback, which the task's Dial gives for every name; one fault at a time.
func TestMSKIAM(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", accessKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", secretKey)
	t.Setenv("AWS_SESSION_TOKEN", sessionToken)
	t.Setenv("AWS_DEFAULT_REGION", "")
	for _, c := range []struct {
		blamed, host, nodeRegion string
		fault                    connect.Config
	}{
		{"", mskHost, "us-east-1", nil},
		{"", "kafka.example.test", "eu-west-1", nil},
		{"bootstrap.servers", "kafka.example.test", "", nil},
		{keyAccessKey, "kafka.example.test", "us-east-1", nil},
		{keyAccessKey, mskHost, "", connect.Config{keySecretKey: "wrong-one"}},
		{keyAccessKey, mskHost, "", connect.Config{keySessionToken: ""}},
	} {
		t.Setenv("AWS_REGION", c.nodeRegion)
		mock := saslBroker(t, "AWS_MSK_IAM", func(first []byte) ([]byte, *kerr.Error) {
			if verifyIAM(first, "eu-west-1", c.host) != nil {
				return nil, kerr.SaslAuthenticationFailed
			}
			return []byte(`{"version":"2020_10_22","request-id":"1"}`), nil
		})
		settings := iamSettings(c.host)
		maps.Copy(settings, c.fault)
		task := connecttest.Task(t, Source(), settings)
		dial := task.Dial
		task.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) { return dial(ctx, network, mock) }
		problems := check(t.Context(), task, func(*connection) []connect.Problem { return nil })
		if append(problems, connect.Problem{})[0].Key != c.blamed || strings.Contains(fmt.Sprint(problems), "IQoJ") {
			t.Errorf("%+v: %v", c, problems)
		}
	}
	for blamed, fault := range map[string]connect.Config{
		keySecretKey: {keyAccessKey: "", keySecretKey: "", keySessionToken: ""}, keySessionToken: {keySessionToken: "two\nlines"},
		"sasl.mechanism": {"sasl.mechanism": "scram-sha-512"},
	} {
		settings := iamSettings("127.0.0.1")
		maps.Copy(settings, fault)
		connecttest.Blames(t, Source(), settings, blamed)
	}
}

func iamSettings(host string) connect.Config {
	return connect.Config{
		"bootstrap.servers": host + ":9098", "source.topics": "t", "security.protocol": "sasl_plaintext", "sasl.mechanism": "AWS_MSK_IAM",
		keyAccessKey: accessKey, keySecretKey: secretKey, keySessionToken: sessionToken,
	}
}
