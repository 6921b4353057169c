//go:build node || integration

package cli

import (
	"encoding/binary"
	"flag"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster"
)

// marker is a secret that nothing may print.
const marker = "hunter2-MARKER-0123456789"

// fileWith writes a file into a directory of its own.
func fileWith(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func (o outcome) tells(secret string) bool { return strings.Contains(o.stdout+o.stderr, secret) }

// Goal: a password is the same however its file was saved, and what is no password is rejected without being told. Method: seeded
// passwords in every form; a table of other files.
func TestSecretsAsPeopleSaveThem(t *testing.T) {
	t.Parallel()
	random, letters := rand.New(rand.NewPCG(1, 2)), []rune(`ab #"\:ü€😀`)
	for range 100 {
		password := "x"
		for range random.IntN(12) {
			password += string(letters[random.IntN(len(letters))])
		}
		password += "y"
		windows := "\ufeff" + password + "\r\n"
		for _, saved := range []string{
			password, password + "\n", password + " \r\n \r\n", windows, inUTF16(binary.LittleEndian, windows), inUTF16(binary.BigEndian, windows),
		} {
			if got, err := secretFrom(strings.NewReader(saved)); got != password || err != nil {
				t.Fatalf("%q is read as %q, %v", saved, got, err)
			}
		}
	}
	for saved, want := range map[string]string{
		"": "empty", " \n": "empty", marker + "\nmore\n": "more than one line", marker + "\xfc": "UTF-8", marker + "\tx": "tab",
		inUTF16(binary.LittleEndian, marker): "UTF-8", strings.Repeat(marker, 3000): "more than",
	} {
		if _, err := secretFrom(strings.NewReader(saved)); err == nil || !strings.Contains(err.Error(), want) ||
			strings.Contains(err.Error(), marker) {
			t.Errorf("%.40q: %v, want %q", saved, err, want)
		}
	}
}

// Goal: no text makes a reader of secrets or of words fall over, and a limit that is taken is printed as it is read. Method: fuzzing.
func FuzzAccessWords(f *testing.F) {
	for _, seed := range []string{"alice read,write topic orders", "user a default-client-id", "1.5MiB/s", "50%", "\xff\xfea\x00"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if secret, err := secretFrom(strings.NewReader(text)); err == nil && (secret == "" || strings.ContainsAny(secret, "\r\n\x00")) {
			t.Errorf("the secret %q", secret)
		}
		if s, err := parseACLArgs("acl", strings.Split(text, " ")); err == nil && (s.user == "" || s.resource.Name == "") {
			t.Errorf("the sentence %+v", s)
		}
		if e, err := parseEntity(strings.Split(text, " ")); err == nil && entityWords(e) == "" {
			t.Error("a quota for nobody")
		}
		for _, l := range limits {
			if n, ok := parseLimit(l.key, text); ok {
				if again, _ := parseLimit(l.key, limitWords(l.key, n)); again != n {
					t.Errorf("%v is printed as %s", n, limitWords(l.key, n))
				}
			}
		}
	})
}

// Goal: no secret is printed, wherever it stands and however wrong, and what stands in its place starts no server. Method: look for a
// marker in all that is said; the same marker as the name of a rack has to be found.
func TestSecretsAreNeverPrinted(t *testing.T) {
	t.Parallel()
	if !commandLine(t, "", nil, "server", "print-config", "--rack", marker).tells(marker) {
		t.Error("the marker is not found where it is printed")
	}
	for _, value := range []string{
		": " + marker, ": *" + marker, ": @" + marker, ": {" + marker + "}", ": [" + marker, `: "` + marker, ": !!int " + marker,
		": " + marker + ": x", ":" + marker + ": x", ":\n    " + marker + ": x", ": |" + marker,
	} {
		for _, key := range []string{"security:\n  admin", "link:\n  secret"} {
			file := fileWith(t, "data: d\n"+key+value+"\n")
			for _, command := range []string{"print-config", "check-config"} {
				if o := commandLine(t, "", nil, "server", command, "--config", file); o.tells(marker) {
					t.Errorf("%s of %q: %+v", command, key+value, o)
				}
			}
		}
	}
	home := t.TempDir()
	env := []string{"XDG_CONFIG_HOME=" + home, "MILLSTREAM_SECURITY_ADMIN=" + marker, "MILLSTREAM_PASSWORD=" + marker}
	commandLine(t, "", env, "context", "add", "c", "--grpc", "127.0.0.1:1", "--user", "alice").must(t, 0)
	contexts := filepath.Join(home, "millstream", "contexts.yaml")
	if text, err := os.ReadFile(contexts); err != nil || strings.Contains(string(text), marker) {
		t.Errorf("the contexts: %s, %v", text, err)
	}
	if err := os.WriteFile(contexts, []byte("contexts:\n  c:\n    password: *"+marker+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for line, code := range map[string]int{
		"server --help": 0, "server print-config --origins": 0, "server check-config --data d": 0, "context ls": exitUsage,
		"server check-config --data d --security-admin " + marker: exitUsage, "topic ls --password=" + marker: exitUsage,
		"user add alice " + marker: exitUsage, "topic ls --addr 127.0.0.1:1 --user a --password-file " + marker: exitNotFound,
	} {
		if o := commandLine(t, "", env, strings.Fields(line)...).must(t, code); o.tells(marker) {
			t.Errorf("%s: %+v", line, o)
		}
	}
	printed := commandLine(t, "", env, "server", "print-config", "--data", "d").must(t, 0).stdout
	commandLine(t, "", nil, "server", "check-config", "--config", fileWith(t, printed)).must(t, exitUsage).says(t, "instead of a secret")
	number := fileWith(t, "security:\n  admin: 007\n")
	commandLine(t, "", nil, "server", "check-config", "--config", number).must(t, exitUsage).says(t, "quotes")
}

// configOf is what a file of settings says.
func configOf(t *testing.T, text string) (*serverConfig, error) {
	t.Helper()
	var config *serverConfig
	s := &shell{Process: Process{Environ: []string{"MILLSTREAM_CONFIG=" + fileWith(t, text)}}}
	all, err := s.loadSettings(urfave.NewContext(nil, flag.NewFlagSet("", flag.ContinueOnError), nil))
	if err == nil {
		config, err = typed(all)
	}
	return config, err
}

// Goal: each setting of security reaches its field, and print-config gives it back. Method: one file with all kinds; nothing listens.
func TestSecuritySettings(t *testing.T) {
	t.Parallel()
	password := fileWith(t, "\ufeff"+marker+"\r\n")
	text := "data: d\ntls: {cert: c, key: k, client_ca: ca}\nkafka: {tls: {cert: kc, key: kk}}\nhttp: {tls: {'off': true}}\n" +
		"oauth: {issuer: 'https://issuer.example', audience: a, keys: ks, claim: cl, ca: ic, allow_no_audience: true}\n" +
		"security: {admin: 'file:" + password + "', super_users: 'User:a, b;CN=c,O=d', certificate_names: 'RULE:^CN=(.*),O=x$/$1/,DEFAULT'}\n"
	printed := commandLine(t, "", nil, "server", "print-config", "--config", fileWith(t, text)).must(t, 0).stdout
	for _, text := range []string{text, printed} {
		c, err := configOf(t, text)
		if err != nil {
			t.Fatal(err)
		}
		got := c.member.Security
		if got.TLS != (cluster.TLS{Cert: "c", Key: "k", ClientCA: "ca"}) || got.KafkaTLS != (cluster.TLS{Cert: "kc", Key: "kk"}) ||
			!got.HTTPTLS.Off || got.GRPCTLS.Off || got.AdminPassword != marker || len(got.CertificateNames) != 2 ||
			!slices.Equal(got.SuperUsers, []string{"a", "b", "CN=c,O=d"}) ||
			got.OAuth != (cluster.OAuth{Issuer: "https://issuer.example", Audience: "a", Keys: "ks", Claim: "cl", CA: "ic", AllowNoAudience: true}) {
			t.Errorf("%+v of\n%s", got, text)
		}
	}
}

// Goal: listen moves the listeners that have no host of their own, and Kafka's clients are told a name that leads somewhere, but
// for command lines of before. Method: the configuration that files give; nothing listens.
func TestListen(t *testing.T) {
	t.Parallel()
	named := ""
	if machineName() != "" {
		named = machineName() + ":9092"
	}
	for text, want := range map[string][4]string{
		"listen: 0.0.0.0": {"0.0.0.0:9092", named, "0.0.0.0:7070", "0.0.0.0:8080"},
		"listen: '::'\ngrpc: {listen: ':1'}\nhttp: {listen: '127.0.0.1:2'}": {"[::]:9092", named, "[::]:1", "127.0.0.1:2"},
		"listen: a.example\nhttp: {listen: ''}":                             {"a.example:9092", "a.example:9092", "a.example:7070", ""},
		"listen: 0.0.0.0\nkafka: {advertise: 'b:1'}":                        {"0.0.0.0:9092", "b:1", "0.0.0.0:7070", "0.0.0.0:8080"},
		"kafka: {listen: '0.0.0.0:9092'}":                                   {"0.0.0.0:9092", "", defaultGRPC, defaultHTTP},
	} {
		c, err := configOf(t, "data: d\ninsecure: true\n"+text)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		if m := c.member; [4]string{m.Kafka, m.AdvertisedKafka, m.GRPC, m.HTTP} != want || !m.NATSOptional {
			t.Errorf("%s: %+v", text, m)
		}
	}
	refusals(t, []refusal{
		{"server check-config --data d --listen 0.0.0.0:9092", exitUsage, []string{"is no host"}},
		{"server check-config --data d --listen 0.0.0.0", exitUsage, []string{"does not hold"}},
		{"server check-config --data d --listen a --kafka-listen b:1 --grpc-listen= --nats-listen= --http-listen=", exitUsage,
			[]string{"changes nothing"}},
	})
}

// Goal: the proxy of the environment reaches the fetch of keys, and makes no settings of tokens where there are none. Method: the
// configuration with an issuer and without; nothing listens.
func TestProxyOfKeys(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{"": "", "oauth: {issuer: 'https://issuer.invalid', audience: a}": "proxy.invalid:3128.inside"} {
		s := &shell{Process: Process{
			Environ: []string{"MILLSTREAM_CONFIG=" + fileWith(t, "data: d\n"+text), "HTTPS_PROXY=proxy.invalid:3128", "no_proxy=.inside"},
		}}
		all, err := s.loadSettings(urfave.NewContext(nil, flag.NewFlagSet("", flag.ContinueOnError), nil))
		if err != nil {
			t.Fatal(err)
		}
		if c, err := s.configured(all); err != nil || c.member.Security.OAuth.Proxy+c.member.Security.OAuth.NoProxy != want {
			t.Errorf("%q: %+v, %v", text, c, err)
		}
	}
}
