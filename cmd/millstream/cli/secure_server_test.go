//go:build node || integration

package cli

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"
)

// seat is a terminal of a test.
type seat struct{ bytes.Buffer }

// IsTerminal is true.
func (*seat) IsTerminal() bool { return true }

// Goal: the lines that a server with --secure prints let a new user in at every listener, every way to fail says what it is, and
// the password is in no log. Method: one real server in this process, and a table of command lines.
func TestSecureServer(t *testing.T) {
	t.Parallel()
	const free = "127.0.0.1:0"
	data := t.TempDir()
	b := inBackground(t, "server", "--secure", "--data", data, "--kafka-listen", free, "--grpc-listen", free, "--nats-listen", free,
		"--http-listen", free, "--log-level", "debug", "--groups-rebalance-delay", "0s")
	defer b.ends()
	b.says("kafka-topics.sh")
	d := &secured{dir: filepath.Join(data, secureFolder)}
	env := []string{"XDG_CONFIG_HOME=" + t.TempDir()}
	add := strings.ReplaceAll(b.says(`(?s)millstream (context add .*?password)\n`), "\\\n", "")
	commandLine(t, "", env, strings.Fields(add)...).must(t, 0)
	other, alice, cert := filepath.Join(t.TempDir(), "other"), fileWith(t, marker), filepath.Join(t.TempDir(), "bob.pem")
	words := strings.NewReplacer("GRPC", b.says(`--grpc (\S+)`), "KAFKA", b.says(`--kafka (\S+)`), "NATS", b.says(`--nats (\S+)`),
		"HTTP", b.says(`--http (\S+)`), "ALICE", "--user alice --password-file "+alice, "WRONG", "--user admin --password-file "+alice,
		"CA", d.path(caFile), "OTHER", other, "CERT", cert, "DATA", data, "FILE", alice, "SHORT", "--for 20ms --warm-up 0s --rate 100",
		"PLAIN", strings.TrimPrefix(memberWith(t, 1)[0], "MILLSTREAM_ADDR="))
	for _, tt := range secureLines {
		o := commandLine(t, "record\n", env, strings.Fields(words.Replace(tt.line))...)
		if tt.code >= 0 && o.code != tt.code || !o.tells(tt.says) || o.tells(marker) {
			t.Errorf("%s: %+v, want %d and %q", tt.line, o, tt.code, tt.says)
		}
	}
	var out, errs seat
	p := Process{Args: strings.Fields("millstream user passwd alice --user alice"), Environ: env, Stdout: &out, Stderr: &errs}
	p.Stdin = &seat{*bytes.NewBufferString(marker + "\rone\rtwo\r")}
	if o := (outcome{run(t.Context(), p), out.String(), errs.String()}); o.code != exitFailure || !o.tells("differ") || o.tells(marker) {
		t.Errorf("on a terminal: %+v", o)
	}
	if password := strings.TrimSpace(filesIn(t, d.dir)[adminFile]); strings.Contains(b.console.all(), password) {
		t.Error("the server has printed the password, and not to a terminal")
	}
}

// secureLines go in their order. A negative code is any: doctor also judges the machine.
var secureLines = []struct {
	line string
	code int
	says string
}{
	{"user whoami", 0, "admin\tpassword\teverything"},
	{"user add alice --password-file FILE", 0, "created user alice"},
	{"topic create orders", 0, ""},
	{"produce orders ALICE", exitDenied, "millstream acl allow alice"},
	{"consume orders ALICE", exitDenied, "millstream acl allow alice read topic orders"},
	{"topic delete orders --yes ALICE", exitDenied, "millstream acl allow alice delete topic orders"},
	{"acl deny alice describe hidden", 0, ""},
	{"consume hidden ALICE", exitDenied, "millstream acl rm alice describe topic hidden --deny"},
	{"acl allow alice write orders", 0, ""},
	{"produce orders ALICE", 0, ""},
	{"consume orders -n 1 ALICE", exitDenied, "millstream acl allow alice read"},
	{"acl allow alice consumer orders --group g", 0, ""},
	{"consume orders -g g --exit-at-end ALICE", 0, "record"},
	{"group lag g ALICE", 0, "orders"},
	{"group ls ALICE", 0, "g\t"},
	{"topic ls ALICE", 0, "orders"},
	{"topic describe orders ALICE", 0, "describe-configs"},
	{"user ls ALICE", exitDenied, "describe cluster"},
	{"user whoami WRONG", exitDenied, `does not let "admin" in`},
	{"user whoami --user alice", exitDenied, "is missing"},
	{"user whoami --addr PLAIN", 0, "ANONYMOUS"},
	{"user whoami --addr PLAIN --tls", exitDenied, "does not speak TLS"},
	{"secure init OTHER", 0, ""},
	{"user whoami --tls-ca OTHER/ca.pem", exitDenied, "is not trusted"},
	{"secure client DATA bob --file CERT", 0, ""},
	{"user whoami --tls-cert CERT", 0, "bob\tcertificate"},
	{"secure client OTHER bob --file CERT", exitConflict, "there already"},
	{"secure client OTHER bob --file CERT2", 0, ""},
	{"user whoami --tls-cert CERT2", exitDenied, "rejects the certificate"},
	{"bench produce SHORT", 0, "kafka"},
	{"bench produce SHORT --protocol grpc", 0, "grpc"},
	{"bench produce SHORT --door nats", 0, "nats"},
	{"bench produce SHORT ALICE", exitDenied, "authorization"},
	{"bench produce SHORT WRONG", exitDenied, "does not let"},
	{"bench produce SHORT WRONG --door nats", exitDenied, "does not let"},
	{"doctor", -1, "ok    records"},
	{"doctor ALICE", -1, "warn  login"},
	{"context use --none", 0, ""},
	{"topic ls --addr GRPC", exitDenied, "speaks TLS"},
	{"topic ls --addr GRPC --tls-ca CA", exitDenied, "requires authentication"},
	{"bench produce SHORT --brokers KAFKA", exitDenied, "speaks TLS"},
	{"bench produce SHORT --brokers KAFKA --tls-ca CA", exitDenied, "requires authentication"},
	{"bench produce SHORT --nats NATS", exitDenied, "--tls-ca"},
	{"doctor --http HTTP", doctorBad, "speaks TLS"},
	{"doctor --data DATA", -1, "ok    records"},
	{"acl allow alice alter cluster --context secure", 0, ""}, // for the lines on a terminal
	{"context use secure", 0, ""},
}
