//go:build integration

package real

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/pbkdf2"
	"crypto/sha512"
	"crypto/tls"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/millstream-io/millstream/tests/harness"
)

// marker is in every secret that a test can choose. public is a name, which is no secret: where it is found, a secret would be too.
const marker, public = "Zq7secretMARKER", "Xw3publicNAME"

// has reports whether a text has some bytes: as they are, in hex, as Go prints a slice, or anywhere within base64.
func has(text, secret []byte) bool {
	forms := []string{string(secret), hex.EncodeToString(secret), strings.Trim(fmt.Sprintf("%d", secret), "[]")}
	for skip := range 3 {
		whole := secret[skip:]
		whole = whole[:len(whole)/3*3]
		forms = append(forms, base64.StdEncoding.EncodeToString(whole), base64.URLEncoding.EncodeToString(whole))
	}
	return slices.ContainsFunc(forms, func(form string) bool { return bytes.Contains(text, []byte(form)) })
}

// Goal: the search finds a secret in each of its forms. Method: they are hidden after 0 to 2 other bytes.
func TestHasFindsSecrets(t *testing.T) {
	for _, before := range []string{"", "a", "a:"} {
		b := []byte(before + marker + "!")
		for _, text := range []string{string(b), fmt.Sprintf("%x", b), fmt.Sprintf("%d", b), base64.StdEncoding.EncodeToString(b)} {
			if !has([]byte(text), []byte(marker)) || has([]byte(text), []byte(public)) {
				t.Errorf("wrong about %q", text)
			}
		}
	}
}

// search is a node that was given secrets, and all that it has said since.
type search struct {
	*testing.T
	keys    *harness.Keys
	s       *harness.Server
	dir     string
	config  string
	secrets map[string][]byte
	said    map[string][]byte // by place
}

func (x *search) must(err error) {
	if x.Helper(); err != nil {
		x.Fatal(err)
	}
}

func (x *search) note(place string, what ...any) {
	x.said[place] = fmt.Appendln(x.said[place], what...)
}

// command runs the binary as admin, and notes what it prints. in is its standard input.
func (x *search) command(place, in string, words ...string) error {
	cmd := exec.CommandContext(x.Context(), harness.Binary(x), words...)
	cmd.Stdin, cmd.Env = strings.NewReader(in), append(os.Environ(), "XDG_CONFIG_HOME="+x.dir, "MILLSTREAM_TLS_CA="+x.keys.CA,
		"MILLSTREAM_USER=admin", "MILLSTREAM_PASSWORD="+x.keys.Admin, "MILLSTREAM_ADDR="+x.s.GRPC())
	out, err := cmd.CombinedOutput()
	if x.note(place, string(out)); err != nil {
		return fmt.Errorf("%v: %w: %s", words, err, out)
	}
	return nil
}

func startSearch(t *testing.T) *search {
	k := harness.NewKeys(t)
	k.Admin = marker + "-admin"
	x := &search{T: t, keys: k, dir: t.TempDir(), secrets: map[string][]byte{"the marker": []byte(marker)}, said: map[string][]byte{}}
	x.config = k.Write("member.yaml", fmt.Appendf(nil,
		"rack: %s\nlink: {listen: '127.0.0.1:0', secret: %s-of-the-link}\nsecurity: {admin: %s}\n", public, marker, k.Admin))
	options := k.Options()
	at := slices.Index(options, "--security-admin")
	x.s = harness.StartServer(t, x.dir, append(slices.Delete(options, at, at+2), "--config", x.config, "--log-level", "debug")...)
	pair, err := tls.LoadX509KeyPair(k.Cert, k.Key)
	x.must(err)
	x.secrets["the key"], err = pair.PrivateKey.(*ecdsa.PrivateKey).Bytes()
	x.must(err)
	return x
}

// makeUsers makes them in each way that there is, and tries some that are rejected.
func (x *search) makeUsers() {
	ctx, cancel := context.WithTimeout(x.Context(), limit)
	defer cancel()
	admin := asAdmin(x.T, x.keys, x.s)
	createUser(x.T, x.keys, x.s, public, marker+"-user")
	salt := []byte("of the test, and no secret")
	salted, err := pbkdf2.Key(sha512.New, marker+"-salted", salt, 4096, sha512.Size)
	x.must(err)
	x.secrets["a salted password"] = salted // it is enough to authenticate
	for _, iterations := range []int32{4096, 1} {
		answers, err := kadm.NewClient(admin).AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{
			{User: "salted", Mechanism: kadm.ScramSha512, Iterations: iterations, Salt: salt, SaltedPassword: salted},
		})
		x.must(err)
		x.note("answers", answers)
	}
	x.must(x.command("answers", marker+"-typed\n", "user", "add", "typed", "--new-password-file", "-"))
	x.note("errors", x.command("errors", marker+"-typed\n", "user", "add", "admin", "--new-password-file", "-"))
	users, err := kadm.NewClient(admin).DescribeUserSCRAMs(ctx)
	x.must(err)
	x.note("answers", users)
}

// logIn authenticates on each listener correctly, and with each mistake.
func (x *search) logIn() {
	tokens := map[string]string{
		"a token": x.keys.Token(public, time.Hour), "an old token": x.keys.Token(public, -time.Hour),
		"a token of another issuer": harness.NewKeys(x).Token(public, time.Hour), "a token without rules": x.keys.Token(public+"2", time.Hour),
	}
	right := []testUser{{user: public, password: marker + "-user"}, {token: tokens["a token"]}}
	wrong := []testUser{
		{user: public, password: marker + "-wrong"}, {user: "admin", password: marker + "-wrong"}, {user: "nobody", password: marker},
		{user: marker + "-user", password: public}, {user: "typed", password: marker + "-typed"}, {token: marker}, {token: marker + ".a.b"},
	}
	for name, token := range tokens {
		x.secrets[name] = []byte(token[strings.LastIndexByte(token, '.')+1:])
		if name != "a token" {
			wrong = append(wrong, testUser{token: token})
		}
	}
	for i, v := range slices.Concat(right, wrong) {
		v.tls = x.keys.TLS()
		for n, d := range append([]endpoint{endpoints[0]}, endpoints...) {
			v.plain = n == 0
			err := d.once(v, x.s)
			if x.note("errors", err); (err == nil) != (i < len(right)) {
				x.Errorf("%+v at %s: %v", v, d.name, err)
			}
		}
	}
}

// ask records everything that an admin can request from a running node.
func (x *search) ask() {
	admin := testUser{tls: x.keys.TLS(), user: "admin", password: x.keys.Admin}
	web := admin.web()
	defer web.CloseIdleConnections()
	for place, paths := range map[string][]string{
		"metrics": {"/metrics"}, "health": {"/healthz", "/readyz"}, "answers": {"/damage", "/apps"},
		"profiles": {"/debug/pprof/", "/debug/pprof/goroutine?debug=2", "/debug/pprof/goroutine?debug=1", "/debug/pprof/heap?debug=1"},
	} {
		for _, path := range paths {
			page, err := admin.get(x.Context(), web, x.s.HTTP(), path)
			x.must(err)
			x.note(place, string(page))
		}
	}
	for _, words := range []string{"user ls", "acl ls", "quota ls", "cluster ls", "topic ls"} {
		x.must(x.command("answers", "", append(strings.Fields(words), "--output", "json")...))
	}
	brokers, err := kadm.NewClient(asAdmin(x.T, x.keys, x.s)).DescribeBrokerConfigs(x.Context())
	x.note("answers", err)
	for _, b := range brokers {
		for _, c := range b.Configs {
			x.note("answers", c.Key, c.MaybeValue())
		}
	}
	x.must(x.command("print-config", "", "server", "print-config", "--origins", "--data", x.dir, "--config", x.config))
	x.note("doctor", x.command("doctor", "", "doctor", "--data", x.dir, "--http", x.s.HTTP()))
	x.must(x.command("answers", "", "topic", "create", "the-last"))
	harness.Await(x, limit, func() bool {
		_ = x.command("audit", "", "consume", "__audit", "--exit-at-end") // the topic comes with its first record
		return bytes.Contains(x.said["audit"], []byte("the-last"))
	}, "the audit to have everything")
}

// Goal: no secret gets out of a node, or onto its disk. Method: each has a marker, or is known. They are used rightly and wrongly
// at every listener; then all that the node has said or written is searched. The control: each place has what is no secret.
func TestSecretsStayIn(t *testing.T) {
	onlyLong(t)
	t.Parallel()
	x := startSearch(t)
	x.makeUsers()
	x.logIn()
	x.ask()
	x.s.Stop()
	x.note("log", x.s.Log())
	x.note("doctor", x.command("doctor", "", "doctor", "--data", x.dir))
	x.must(filepath.WalkDir(x.dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		text, err := os.ReadFile(path)
		x.said["data"] = append(x.said["data"], bytes.TrimRight(text, "\x00")...)
		return err
	}))
	controls := map[string]string{"metrics": "millstream_", "health": "ok", "profiles": "goroutine ", "doctor": "identity"}
	for _, place := range []string{"log", "errors", "answers", "metrics", "health", "profiles", "print-config", "doctor", "audit", "data"} {
		text := x.said[place]
		if control := cmp.Or(controls[place], public); !bytes.Contains(text, []byte(control)) {
			t.Errorf("%s: %q is not found in %.2000q", place, control, text)
		}
		for name, secret := range x.secrets {
			if has(text, secret) {
				at := max(bytes.Index(text, secret), 0)
				t.Errorf("%s has %s: %.400q", place, name, text[max(at-200, 0):])
			}
		}
	}
}
