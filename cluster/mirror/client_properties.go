package mirror

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// sameMeaning maps the properties of the Java client and of librdkafka to the settings that take their value as it is.
var sameMeaning = map[string]string{
	"sasl.mechanism":  "sasl.mechanism",
	"sasl.mechanisms": "sasl.mechanism",
	"sasl.username":   "username",
	"sasl.password":   "password",

	"sasl.oauthbearer.token.endpoint.url":               "sasl.oauthbearer.token.endpoint.url",
	"sasl.oauthbearer.client.id":                        "sasl.oauthbearer.client.id",
	"sasl.oauthbearer.client.credentials.client.id":     "sasl.oauthbearer.client.id",
	"sasl.oauthbearer.client.secret":                    "sasl.oauthbearer.client.secret",
	"sasl.oauthbearer.client.credentials.client.secret": "sasl.oauthbearer.client.secret",
	"sasl.oauthbearer.scope":                            "sasl.oauthbearer.scope",
	"sasl.oauthbearer.extensions":                       "sasl.oauthbearer.extensions",
	"sasl.oauthbearer.token":                            "sasl.oauthbearer.token",
}

// withoutEquivalent begins the names of security properties that only tune a client, or that choose what the settings imply. Host names
// are always verified, which at worst fails with a clear error.
var withoutEquivalent = []string{
	"sasl.login.", "sasl.client.callback.handler.class", "sasl.oauthbearer.method", "sasl.oauthbearer.header.urlencode",
	"sasl.oauthbearer.jwt.", "sasl.oauthbearer.scope.claim.name", "sasl.oauthbearer.sub.claim.name", "sasl.kerberos.",
	"ssl.protocol", "ssl.enabled.protocols", "ssl.cipher.suites", "ssl.provider", "ssl.endpoint.identification.algorithm",
	"ssl.keymanager.algorithm", "ssl.trustmanager.algorithm", "ssl.secure.random.implementation",
}

// translation takes the properties that it understands out of rest.
type translation struct {
	rest     map[string]string
	settings map[string]string
	problems []string
}

// ClientSettings translates the properties of a Kafka client, Java's or librdkafka's, into the settings of a mirror's connection. It
// ignores those that have nothing to do with connecting, such as acks. Each problem is about a property that it cannot translate, says
// what to do, and has no secret. It reads no file: see ReadClientFiles.
func ClientSettings(properties map[string]string) (settings map[string]string, problems []string) {
	t := &translation{rest: maps.Clone(properties), settings: map[string]string{}}
	t.servers()
	t.set("security.protocol", strings.ToLower(strings.TrimSpace(t.take("security.protocol"))))
	t.tls()
	if strings.HasPrefix(t.settings["security.protocol"], "sasl_") {
		t.sasl()
	} else { // as a client does
		maps.DeleteFunc(t.rest, func(name, _ string) bool { return strings.HasPrefix(name, "sasl.") })
	}
	for _, name := range slices.Sorted(maps.Keys(t.rest)) {
		isSecurity := strings.HasPrefix(name, "sasl.") || strings.HasPrefix(name, "ssl.")
		isHarmless := slices.ContainsFunc(withoutEquivalent, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
		if isSecurity && !isHarmless && t.rest[name] != "" {
			t.problemf("%.80q has no equivalent: remove it; `millstream connect plugins mirror` lists the settings", name)
		}
	}
	return t.settings, t.problems
}

func (t *translation) take(name string) string {
	value := t.rest[name]
	delete(t.rest, name)
	return value
}

func (t *translation) set(key, value string) {
	if value != "" {
		t.settings[key] = value
	}
}

func (t *translation) problemf(format string, args ...any) {
	t.problems = append(t.problems, fmt.Sprintf(format, args...))
}

// servers drops the protocol that Confluent Cloud's snippets put before an address.
func (t *translation) servers() {
	var addresses []string
	for address := range strings.SplitSeq(cmp.Or(t.take("bootstrap.servers"), t.take("metadata.broker.list")), ",") {
		if _, plain, ok := strings.Cut(address, "://"); ok {
			address = plain
		}
		if address = strings.TrimSpace(address); address != "" {
			addresses = append(addresses, address)
		}
	}
	t.set("bootstrap.servers", strings.Join(addresses, ","))
}

func (t *translation) sasl() {
	own := map[string]string{} // these override the options of sasl.jaas.config (KIP-1139)
	for _, name := range slices.Sorted(maps.Keys(sameMeaning)) {
		if value := t.take(name); value != "" {
			own[sameMeaning[name]] = value
		}
	}
	if extensions := own["sasl.oauthbearer.extensions"]; extensions != "" {
		own["sasl.oauthbearer.extensions"] = strings.ReplaceAll(extensions, `\,`, ",") // librdkafka's escape
	}
	mechanism := strings.ToLower(strings.TrimSpace(own["sasl.mechanism"]))
	handlers := t.rest["sasl.login.callback.handler.class"] + t.rest["sasl.client.callback.handler.class"]
	if mechanism == "oauthbearer" && strings.Contains(handlers, "IAMOAuthBearerLoginCallbackHandler") {
		mechanism = "aws_msk_iam" // MSK takes the same keys on the same port
	}
	options, err := parseJAAS(t.take("sasl.jaas.config"))
	if err != nil {
		t.problemf(`sasl.jaas.config %v: it takes CLASS required NAME="VALUE" …;`, err)
	}
	switch mechanism {
	case "plain", "scram-sha-256", "scram-sha-512":
		t.passwordOptions(options)
	case "oauthbearer":
		t.oauthOptions(options)
	case "aws_msk_iam":
		t.iamOptions(options)
	case "", "gssapi":
		t.problemf("sasl.mechanism is GSSAPI, the default of Kafka's clients, and Kerberos is not supported: " +
			"use a listener with SCRAM, PLAIN, OAuth or mutual TLS")
	default:
		t.problemf("sasl.mechanism is none of PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER and AWS_MSK_IAM")
	}
	maps.Copy(t.settings, own)
	t.set("sasl.mechanism", mechanism)
	if strings.HasPrefix(t.settings["sasl.oauthbearer.token.endpoint.url"], "file:") {
		t.problemf("sasl.oauthbearer.token.endpoint.url names a file, which the nodes cannot read there: remove it, put the file " +
			"into their folder connect.secrets, and give the setting 'sasl.oauthbearer.token=${file:NAME}'")
	}
}

func (t *translation) passwordOptions(options map[string]string) {
	t.set("username", options["username"])
	t.set("password", options["password"])
	if strings.EqualFold(options["tokenauth"], "true") {
		t.problemf("sasl.jaas.config has a delegation token, which is not supported: use a SCRAM user")
	}
}

// oauthJAASOptions are those of Kafka's callback handler and of Strimzi's.
var oauthJAASOptions = map[string]string{
	"clientId": "sasl.oauthbearer.client.id", "oauth.client.id": "sasl.oauthbearer.client.id",
	"clientSecret": "sasl.oauthbearer.client.secret", "oauth.client.secret": "sasl.oauthbearer.client.secret",
	"scope": "sasl.oauthbearer.scope", "oauth.scope": "sasl.oauthbearer.scope",
	"oauth.token.endpoint.uri": "sasl.oauthbearer.token.endpoint.url", "oauth.access.token": "sasl.oauthbearer.token",
}

func (t *translation) oauthOptions(options map[string]string) {
	var extensions []string
	for _, name := range slices.Sorted(maps.Keys(options)) {
		extension, isExtension := strings.CutPrefix(name, "extension_")
		if !isExtension {
			extension, isExtension = strings.CutPrefix(name, "oauth.sasl.extension.")
		}
		switch key := oauthJAASOptions[name]; {
		case key != "":
			t.set(key, options[name])
		case isExtension:
			extensions = append(extensions, extension+"="+options[name])
		case strings.HasPrefix(strings.TrimPrefix(name, "oauth."), "ssl."):
			t.problemf("sasl.jaas.config has options ssl.* for the token endpoint: remove them, and give its certificate authority " +
				"in PEM with --set-file sasl.oauthbearer.tls.ca=FILE")
		default:
			t.problemf("the option %.40q of sasl.jaas.config has no equivalent: only client credentials and fixed tokens are supported", name)
		}
	}
	t.problems = slices.Compact(t.problems)
	t.set("sasl.oauthbearer.extensions", strings.Join(extensions, ","))
}

// iamOptions finds no keys: the Java client takes them from its environment.
func (t *translation) iamOptions(options map[string]string) {
	if options["awsRoleArn"] != "" || options["awsProfileName"] != "" {
		t.problemf("sasl.jaas.config names a role or a profile, which a node does not assume: remove that option, and give the keys as " +
			"the settings aws.access.key.id, aws.secret.access.key and aws.session.token")
	}
}
