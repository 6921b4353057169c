package mirror

import (
	"crypto/tls"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/security/certs"
)

// linesOf reads lines NAME=VALUE.
func linesOf(lines ...string) map[string]string {
	all := map[string]string{}
	for _, line := range lines {
		name, value, _ := strings.Cut(line, "=")
		all[name] = value
	}
	return all
}

const (
	saslSSL     = "security.protocol=SASL_SSL"
	oauthModule = "sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required "
	iamModule   = "sasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required"
)

// Goal: the files that vendors hand out become the settings of a mirror. Method: a table of their shapes.
func TestClientSettings(t *testing.T) {
	const protocol = "security.protocol=sasl_ssl"
	for _, c := range []struct{ properties, want []string }{
		{[]string{"bootstrap.servers=a:1, b:2", "acks=all", "sasl.username=a", "ssl.key.pem=x"}, []string{"bootstrap.servers=a:1,b:2"}},
		{
			[]string{
				"bootstrap.servers=SASL_SSL://a:1", saslSSL, "sasl.mechanism=PLAIN", "ssl.endpoint.identification.algorithm=https",
				`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username='KEY' password='a/b+c=;';`,
			},
			[]string{"bootstrap.servers=a:1", protocol, "sasl.mechanism=plain", "username=KEY", "password=a/b+c=;"},
		},
		{
			[]string{saslSSL, "sasl.mechanism=SCRAM-SHA-512", `sasl.jaas.config=x.Scram required /* me */ username = ada password="q\"\\ r" ;`},
			[]string{protocol, "sasl.mechanism=scram-sha-512", "username=ada", `password=q"\ r`},
		},
		{
			[]string{saslSSL, "sasl.mechanisms=SCRAM-SHA-256", "sasl.username=ada", "sasl.password=p"},
			[]string{protocol, "sasl.mechanism=scram-sha-256", "username=ada", "password=p"},
		},
		{
			[]string{
				saslSSL, "sasl.mechanism=OAUTHBEARER", "sasl.oauthbearer.token.endpoint.url=https://idp/token", "sasl.oauthbearer.scope=newer",
				"sasl.login.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler",
				oauthModule + `clientId='c' clientSecret='s' scope='kafka' extension_logicalCluster='lkc-1' extension_identityPoolId='pool-a,pool-b';`,
			},
			[]string{
				protocol, "sasl.mechanism=oauthbearer", "sasl.oauthbearer.token.endpoint.url=https://idp/token", "sasl.oauthbearer.client.id=c",
				"sasl.oauthbearer.client.secret=s", "sasl.oauthbearer.scope=newer",
				"sasl.oauthbearer.extensions=identityPoolId=pool-a,pool-b,logicalCluster=lkc-1",
			},
		},
		{
			[]string{saslSSL, "sasl.mechanism=OAUTHBEARER", oauthModule + `oauth.access.token="t";`},
			[]string{protocol, "sasl.mechanism=oauthbearer", "sasl.oauthbearer.token=t"},
		},
		{
			[]string{saslSSL, "sasl.mechanism=AWS_MSK_IAM", iamModule + ";", "sasl.client.callback.handler.class=x.IAMClientCallbackHandler"},
			[]string{protocol, "sasl.mechanism=aws_msk_iam"},
		},
		{
			[]string{saslSSL, "sasl.mechanism=OAUTHBEARER", "sasl.login.callback.handler.class=x.IAMOAuthBearerLoginCallbackHandler"},
			[]string{protocol, "sasl.mechanism=aws_msk_iam"},
		},
	} {
		properties := linesOf(c.properties...)
		settings, problems := ClientSettings(properties)
		if problems != nil || !maps.Equal(settings, linesOf(c.want...)) || !maps.Equal(properties, linesOf(c.properties...)) {
			t.Errorf("%q:\n%q, %q", c.properties, settings, problems)
		}
	}
}

// Goal: what cannot be translated is one problem with a remedy, and without the secret. Method: a table.
func TestClientSettingsProblems(t *testing.T) {
	const ssl, secret = "security.protocol=SSL", "hunter2"
	encrypted := string(pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: []byte(secret)}))
	for want, properties := range map[string][]string{
		`-rfc -keystore '/it'\''s.jks'`: {ssl, "ssl.truststore.location=/it's.jks", "ssl.truststore.password=" + secret},
		"-srckeystore 'k.p12'":          {ssl, "ssl.keystore.location=k.p12", "ssl.keystore.type=PKCS12"},
		"was not read":                  {ssl, "ssl.truststore.location=ca.pem", "ssl.truststore.type=PEM"},
		"openssl pkey":                  {ssl, "ssl.keystore.key=" + encrypted, "ssl.key.password=" + secret},
		"has no private key":            {ssl, "ssl.keystore.key=" + secret},
		"ssl.engine.factory.class":      {ssl, "ssl.engine.factory.class=" + secret},
		"Kerberos":                      {saslSSL, "sasl.kerberos.service.name=kafka"},
		"quote that does not end":       {saslSSL, "sasl.mechanism=PLAIN", `sasl.jaas.config=x required password="` + secret + ";"},
		"final semicolon":               {saslSSL, "sasl.mechanism=PLAIN", "sasl.jaas.config=x required password=" + secret},
		"delegation token":              {saslSSL, "sasl.mechanism=SCRAM-SHA-256", "sasl.jaas.config=x required tokenauth=true;"},
		"role or a profile":             {saslSSL, "sasl.mechanism=AWS_MSK_IAM", iamModule + ` awsRoleArn="arn:aws:iam::1:role/r";`},
		"oauth.refresh.token":           {saslSSL, "sasl.mechanism=OAUTHBEARER", oauthModule + "oauth.refresh.token=" + secret + ";"},
		"${file:NAME}":                  {saslSSL, "sasl.mechanism=OAUTHBEARER", "sasl.oauthbearer.token.endpoint.url=file:///t"},
	} {
		if _, problems := ClientSettings(linesOf(properties...)); len(problems) != 1 || !strings.Contains(problems[0], want) ||
			strings.Contains(problems[0], secret) {
			t.Errorf("%q: %q", properties, problems)
		}
	}
}

// Goal: PEM arrives usable from files and from continued lines, and a key store's key never gets into tls.cert. Method: a real pair.
func TestClientCertificates(t *testing.T) {
	authority, err := certs.NewAuthority("of a test")
	if err != nil {
		t.Fatal(err)
	}
	pair, err := authority.Client("ada")
	if err != nil {
		t.Fatal(err)
	}
	ca, oneLine := string(authority.Pair().Cert), strings.NewReplacer("\n", " ").Replace
	files := map[string]string{"ca": ca, "cert": string(pair.Cert), "key": string(pair.Key)}
	files["both"] = "Bag Attributes\n" + files["key"] + files["cert"]
	read := func(path string) ([]byte, error) {
		if text, ok := files[path]; ok {
			return []byte(text), nil
		}
		return nil, fs.ErrNotExist
	}
	for _, lines := range [][]string{
		{"ssl.truststore.type=PEM", "ssl.truststore.location=ca", "ssl.keystore.type=PEM", "ssl.keystore.location=both"},
		{"ssl.ca.location=ca", "ssl.certificate.location=cert", "ssl.key.location=key"},
		{
			"ssl.truststore.certificates=" + oneLine(ca), "ssl.keystore.certificate.chain=" + oneLine(files["cert"]),
			"ssl.keystore.key=" + oneLine(files["key"]),
		},
	} {
		properties, err := ReadClientFiles(linesOf(append(lines, "security.protocol=SSL")...), read)
		settings, problems := ClientSettings(properties)
		_, unusable := tls.X509KeyPair([]byte(settings["tls.cert"]), []byte(settings["tls.key"]))
		if err != nil || problems != nil || unusable != nil || settings["tls.ca"] != ca || strings.Contains(settings["tls.cert"], "KEY") {
			t.Errorf("%.40q: %v, %q, %v", lines, err, problems, unusable)
		}
	}
	if _, err := ReadClientFiles(linesOf("security.protocol=SSL", "ssl.ca.location=gone"), read); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
}

// Goal: any value survives the quoting of JAAS. Method: seeded values of the characters that mean something there.
func TestJAASRoundTrip(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		want, text := map[string]string{}, "a.Module required"
		for i := range rng.IntN(4) {
			var value strings.Builder
			for range rng.IntN(8) {
				value.WriteRune([]rune("an\\\"' =;/*\né")[rng.IntN(12)])
			}
			quote := []string{`"`, `'`}[rng.IntN(2)]
			want[fmt.Sprint("o", i)] = value.String()
			text += fmt.Sprintf(" o%d=%s%s%[2]s", i, quote, strings.NewReplacer(`\`, `\\`, quote, `\`+quote, "\n", `\n`).Replace(value.String()))
		}
		if got, err := parseJAAS(text + ";"); err != nil || !maps.Equal(got, want) {
			t.Fatalf("%s: %q, %v", text, got, err)
		}
	}
}

// Goal: no properties make the translation panic, or put a key into a displayed setting.
func FuzzClientSettings(f *testing.F) {
	f.Add("PLAIN", `x required username="a" password='b';`, "-----BEGIN PRIVATE KEY----- AAAA -----END PRIVATE KEY-----")
	f.Add("OAUTHBEARER", `x required extension_a=b /* c */ ;`, "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----")
	f.Fuzz(func(t *testing.T, mechanism, jaas, store string) {
		settings, _ := ClientSettings(linesOf(saslSSL, "sasl.mechanism="+mechanism, "sasl.jaas.config="+jaas, "ssl.keystore.key="+store,
			"ssl.keystore.certificate.chain="+store))
		if strings.Contains(settings["tls.cert"], "PRIVATE KEY-----") {
			t.Errorf("tls.cert is %q", settings["tls.cert"])
		}
	})
}
