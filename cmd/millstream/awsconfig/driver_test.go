package awsconfig

import (
	"encoding/pem"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/state/objectstore"
)

type variables map[string]string

func (v variables) get(name string) string { return v[name] }

func write(t *testing.T, text string) string {
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// mockRoles serves the endpoints of all three kinds of roles. Each checks its token, and issues a key that is named after it.
func mockRoles(w http.ResponseWriter, r *http.Request) {
	const (
		roles = "/latest/meta-data/iam/security-credentials/"
		keys  = `{"AccessKeyId": %q, "SecretAccessKey": "hunter2", "Token": "session", "Expiration": "2100-01-01T00:00:00Z"}`
	)
	switch r.Method + " " + r.URL.Path + " " + r.Header.Get("X-aws-ec2-metadata-token") + r.Header.Get("Authorization") +
		r.Header.Get("X-aws-ec2-metadata-token-ttl-seconds") + r.FormValue("RoleArn") + r.FormValue("WebIdentityToken") {
	case "PUT /latest/api/token 60":
		_, _ = io.WriteString(w, "imds")
	case "GET " + roles + " imds":
		_, _ = io.WriteString(w, "node\n")
	case "GET " + roles + "node imds":
		_, _ = fmt.Fprintf(w, keys, "instance")
	case "GET /container token":
		_, _ = fmt.Fprintf(w, keys, "container")
	case "POST / arn:token":
		_, _ = io.WriteString(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
			<AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>web</AccessKeyId><SecretAccessKey>hunter2</SecretAccessKey>
			<SessionToken>session</SessionToken><Expiration>2100-01-01T00:00:00Z</Expiration></Credentials>
			</AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`)
	default:
		w.WriteHeader(http.StatusUnauthorized)
	}
}

// mockAWS returns an environment in which every endpoint, and the HTTPS proxy, is a mock on loopback. The channel gets the key, the
// region and the session token of each S3 request.
func mockAWS(t *testing.T) (variables, <-chan string) {
	signed := make(chan string, 10)
	roles := httptest.NewServer(http.HandlerFunc(mockRoles))
	t.Cleanup(roles.Close)
	store := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		scope := strings.Split(strings.TrimPrefix(r.Header.Get("Authorization"), "AWS4-HMAC-SHA256 Credential="), "/")
		signed <- strings.TrimSpace(scope[0] + " " + scope[2] + " " + r.Header.Get("X-Amz-Security-Token"))
		w.WriteHeader(http.StatusNoContent)
	}))
	t.Cleanup(store.Close)
	ca, token := write(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: store.Certificate().Raw}))), write(t, "token\n")
	return variables{
		"AWS_ENDPOINT_URL_S3": store.URL, "AWS_CA_BUNDLE": ca, "AWS_ENDPOINT_URL_STS": roles.URL, "HTTPS_PROXY": roles.URL,
		"AWS_EC2_METADATA_SERVICE_ENDPOINT": roles.URL, "AWS_CONTAINER_CREDENTIALS_FULL_URI": roles.URL + "/container",
		"AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": token, "AWS_WEB_IDENTITY_TOKEN_FILE": token, "AWS_ROLE_ARN": "arn:",
		"AWS_CONFIG_FILE": write(t, "[default]\nregion = home\n[profile sso]\nsso_session = x\n[profile other]\nregion = far # away\n"+
			"ca_bundle = "+ca+"\nservices = mine\n[services mine]\ns3 =\n  endpoint_url = "+store.URL+"\n"),
		"AWS_SHARED_CREDENTIALS_FILE": write(t, "[default]\naws_access_key_id = default\naws_secret_access_key = hunter2\n"+
			"[other]\r\naws_access_key_id=other\r\naws_secret_access_key=hunter2\r\n"),
	}, signed
}

// Goal: credentials and region come from the source with precedence, and a role only on request. Method: see how a request to a
// mock is signed, or why the store does not open.
func TestSources(t *testing.T) {
	keys := variables{"AWS_ACCESS_KEY_ID": "env", "AWS_SECRET_ACCESS_KEY": "hunter2", "AWS_SESSION_TOKEN": "temporary", "AWS_REGION": "near"}
	for _, c := range []struct {
		settings          Settings
		env               variables
		query, want, fail string
	}{
		{want: "default home"},
		{env: variables{"AWS_PROFILE": "other"}, want: "other far"},
		{env: keys, want: "env near temporary"},
		{env: keys, settings: Settings{Profile: "other"}, want: "other near"},
		{env: keys, settings: Settings{AccessKeyID: "own", SecretAccessKey: "hunter2", Region: "here"}, want: "own here"},
		{env: keys, settings: Settings{Region: "here"}, query: "?profile=other", want: "other far"},
		{env: keys, settings: Settings{Role: "instance"}, want: "instance near session"},
		{settings: Settings{Role: "container"}, want: "container home session"},
		{settings: Settings{Role: "web-identity"}, want: "web home session"},
		{env: variables{"AWS_SHARED_CREDENTIALS_FILE": ""}, fail: "no credentials"}, // although every role is on offer
		{env: variables{"AWS_SHARED_CREDENTIALS_FILE": write(t, "[default]\nhunter2\n")}, fail: "has a line"},
		{env: variables{"AWS_SECRET_ACCESS_KEY": "hunter2"}, fail: "incomplete"},
		{env: variables{"AWS_EC2_METADATA_DISABLED": "true"}, settings: Settings{Role: "instance"}, fail: "forbids"},
		{env: variables{"AWS_ROLE_ARN": ""}, settings: Settings{Role: "web-identity"}, fail: "needs AWS_ROLE_ARN"},
		{settings: Settings{Role: "container", AccessKeyID: "own"}, fail: "both set"},
		{settings: Settings{Profile: "typo"}, fail: "no AWS profile"},
		{settings: Settings{Profile: "sso"}, fail: "sso_session"},
		{settings: Settings{CA: write(t, "hunter2")}, fail: "no certificate"},
	} {
		t.Run(c.want+c.fail, func(t *testing.T) {
			env, signed := mockAWS(t)
			maps.Copy(env, c.env)
			store, err := objectstore.Opener{Drivers: []objectstore.Driver{Driver(c.settings, env.get)}}.Open("s3://bucket" + c.query)
			if c.fail != "" {
				if err == nil || !strings.Contains(err.Error(), c.fail) || strings.Contains(err.Error(), "hunter2") {
					t.Fatalf("got %v", err)
				}
				return
			}
			if err == nil {
				err = store.Delete(t.Context(), "key")
			}
			if err != nil {
				t.Fatal(err)
			}
			if got := <-signed; got != c.want {
				t.Fatalf("signed as %q", got)
			}
		})
	}
}
