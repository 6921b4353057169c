//go:build node || integration

package cli

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
)

// filesIn returns what the files of a directory hold, and wants them to be their owner's alone.
func filesIn(t *testing.T, dir string) map[string]string {
	t.Helper()
	names, _ := filepath.Glob(filepath.Join(dir, "*")) // the pattern is right
	files := map[string]string{}
	for _, name := range append(names, dir) {
		is, err := os.Stat(name)
		if err != nil || is.Mode().Perm()&0o077 != 0 && runtime.GOOS != "windows" {
			t.Fatalf("%s: %v, %v", name, is, err)
		}
		if text, err := os.ReadFile(name); err == nil {
			files[filepath.Base(name)] = string(text)
		}
	}
	return files
}

// Goal: later starts keep all that --secure has made, but for a certificate that lacks a name or nears its end. Method: prepare one
// directory again and again, and compare its files.
func TestSecureKeepsAndRenews(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	var d *secured
	before := map[string]string{}
	changes := func(want string, step func()) {
		t.Helper()
		step()
		now, got := filesIn(t, d.dir), ""
		for _, name := range []string{caFile, caKeyFile, memberFile, adminFile, linkSecretFile} {
			if now[name] != before[name] {
				got += name + " "
			}
		}
		if before = now; strings.TrimSpace(got) != want {
			t.Errorf("changed: %q, want %q", got, want)
		}
	}
	start := func(advertised string) func() {
		return func() {
			var err error
			if d, err = planSecure(&cluster.Config{DataDir: data, AdvertisedKafka: advertised}, ""); err == nil {
				err = d.prepare()
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	after := func(days time.Duration) func() {
		return func() {
			if err := d.renew(time.Now().Add(days * 24 * time.Hour)); err != nil {
				t.Fatal(err)
			}
		}
	}
	changes("ca.pem ca.key member.key admin.password link.secret", start(""))
	changes("", start(""))
	changes("member.key", start("Kafka.example:1"))
	changes("", start("Kafka.example:1"))
	changes("", after(690))
	changes("member.key", after(710))
	if err := os.Remove(d.path(caFile)); err != nil { // as after a crash between the two files
		t.Fatal(err)
	}
	changes("", start(""))
}

// Goal: a node that joins makes nothing that all have to share, settings win, and check-config writes nothing. Method: command
// lines and plans on empty directories; nothing listens.
func TestSecureLeavesAlone(t *testing.T) {
	t.Parallel()
	data, shared := t.TempDir(), filepath.Join(t.TempDir(), "shared")
	check := []string{"server", "check-config", "--data", data, "--secure", "--listen", "0.0.0.0"}
	commandLine(t, "", nil, check...).must(t, 0)
	check = append(check, "--join", "127.0.0.1:1", "--secure-dir", shared)
	commandLine(t, "", nil, check...).must(t, exitUsage).says(t, "millstream secure init DIR")
	if left, err := os.ReadDir(data); err != nil || len(left) > 0 {
		t.Errorf("check-config has written %v, %v", left, err)
	}
	o := commandLine(t, "", nil, "secure", "init", shared).must(t, 0)
	if o.tells(strings.TrimSpace(filesIn(t, shared)[adminFile])) {
		t.Error("secure init prints the password")
	}
	commandLine(t, "", nil, check...).must(t, 0)

	own := cluster.Config{DataDir: data, Security: cluster.Security{TLS: cluster.TLS{Cert: "c", Key: "k"}, AdminPassword: `a"ü\`}}
	d, err := planSecure(&own, "")
	if err == nil {
		err = d.prepare()
	}
	if err == nil {
		err = d.writeClients("host:1", cluster.TLS{})
	}
	if err != nil || own.Security.TLS != (cluster.TLS{Cert: "c", Key: "k"}) || !d.lacks(caFile) || !d.lacks(adminFile) {
		t.Fatalf("%+v, %v", own.Security.TLS, err)
	}
	if java := filesIn(t, d.dir)[javaFile]; !strings.Contains(java, `password="a\\"\u00fc\\\\";`) || strings.Contains(java, "truststore") {
		t.Errorf("%s:\n%s", javaFile, java)
	}
}

// Goal: who logs in comes whole from one source, and a context's login goes to its own addresses alone. Method: a table of sources;
// nothing is dialled.
func TestLoginSources(t *testing.T) {
	t.Parallel()
	home, file := "XDG_CONFIG_HOME="+t.TempDir(), fileWith(t, "kept")
	here, _ := os.Getwd() // else the next line fails
	relative, err := filepath.Rel(here, file)
	if err != nil {
		t.Fatal(err)
	}
	add := append(strings.Fields("context add c --use --grpc a:1,b:1 --tls --user u --password-file"), relative)
	commandLine(t, "", []string{home}, add...).must(t, 0)
	kept := loginSource{TLS: true, User: "u", PasswordFile: file}
	for _, tt := range []struct {
		addr, env, context string
		options, want      loginSource
	}{
		{addr: "a:1,b:1", want: kept},
		{addr: "b:1", want: kept},
		{addr: "a:2"},
		{addr: "a:1,c:1", context: "c"},
		{addr: "c:1", options: loginSource{User: "u"}, want: loginSource{User: "u"}},
		{addr: "a:1", options: loginSource{User: "u"}, want: kept},
		{addr: "a:1", options: loginSource{User: "v"}, want: loginSource{TLS: true, User: "v"}},
		{addr: "a:1", options: loginSource{Cert: "x"}, want: loginSource{TLS: true, Cert: "x"}},
		{addr: "a:1", options: loginSource{plain: true}, want: loginSource{User: "u", PasswordFile: file}},
		{addr: "a:1", env: "MILLSTREAM_TOKEN=t", want: loginSource{TLS: true, token: "t"}},
		{addr: "a:1", env: "MILLSTREAM_TOKEN=t", context: "c", want: kept},
		{addr: "a:1", env: "MILLSTREAM_PASSWORD=p", options: loginSource{User: "v"}, want: loginSource{TLS: true, User: "v", password: "p"}},
		{addr: "c:1", env: "MILLSTREAM_PASSWORD=p", options: loginSource{User: "v"}, want: loginSource{User: "v", password: "p"}},
	} {
		s := &shell{Process: Process{Environ: []string{home, tt.env}}, context: tt.context, login: tt.options}
		if got, err := s.loginAt(tt.addr, grpcDoor); got != tt.want || err != nil {
			t.Errorf("%+v: %+v, %v", tt, got, err)
		}
	}
	for _, d := range []door{grpcDoor, httpDoor, natsDoor} {
		if _, err := (&shell{}).open("127.0.0.1:1,a.example:1", d, loginSource{User: "u", password: "p"}); err == nil {
			t.Errorf("a password goes to the %s door in plain text", d.noun)
		}
	}
}

// Goal: a long command takes the next token from its file, and keeps the last while there is none. Method: a clock of the test's own.
func TestTokensFollowTheirFile(t *testing.T) {
	t.Parallel()
	file, now := fileWith(t, "first"), time.Now()
	next := way{token: "first", tokenFile: file}.tokens(func() time.Time { return now })
	for _, step := range [][2]string{{"", "first"}, {"second\n", "second"}} {
		if err := os.WriteFile(file, []byte(step[0]), 0o600); err != nil {
			t.Fatal(err)
		}
		now = now.Add(tokenAge)
		if got, err := next(t.Context()); got != step[1] || err != nil {
			t.Errorf("%q, %v; want %q", got, err, step[1])
		}
	}
}
