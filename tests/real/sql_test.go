//go:build integration

package real

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/tests/harness"
)

// sqlUser types commands to a server.
type sqlUser struct {
	*harness.Server
	t *testing.T
}

func (u sqlUser) command(words ...string) *exec.Cmd {
	endpoint := []string{"--addr", u.GRPC()}
	if words[0] == "sql" {
		endpoint = []string{"--http", u.HTTP()}
	}
	cmd := exec.CommandContext(u.t.Context(), harness.Binary(u.t), append(words, endpoint...)...)
	cmd.Env = []string{"XDG_CONFIG_HOME=" + u.t.TempDir()}
	return cmd
}

func (u sqlUser) do(stdin string, words ...string) string {
	u.t.Helper()
	cmd := u.command(append(words, "--quiet")...)
	cmd.Stdin = strings.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	if err != nil {
		u.t.Fatalf("%q: %v\n%s", words, err, out)
	}
	return string(out)
}

func (u sqlUser) sql(text string) string {
	u.t.Helper()
	return u.do("", "sql", "--output", "json", "-e", text)
}

func (u sqlUser) post(text string) io.ReadCloser {
	u.t.Helper()
	resp, err := http.Post("http://"+u.HTTP()+"/query", "application/x-www-form-urlencoded", strings.NewReader(text))
	if err != nil || resp.StatusCode != http.StatusOK {
		u.t.Fatalf("%s: %v, %v", text, resp, err)
	}
	u.t.Cleanup(func() { _ = resp.Body.Close() })
	return resp.Body
}

// Goal: the fraud statement runs as it stands on a topic that was never declared: from -e, a file, POST /query and a server's own file.
// Method: a server each, with five attempts of one card at one time and three of another.
func TestSQLFraudAsItStands(t *testing.T) {
	file := filepath.Join(harness.Root(), "cmd/examples/fraudsql/fraud.sql")
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for name, run := range map[string]func(u *sqlUser, dir string){
		"option": func(u *sqlUser, _ string) { u.sql(string(text)) },
		"file":   func(u *sqlUser, _ string) { u.do("", "sql", "-f", file) },
		"post":   func(u *sqlUser, _ string) { u.post(string(text)) },
		"headless": func(u *sqlUser, dir string) {
			u.Stop()
			u.Server = harness.StartServer(u.t, dir, "-f", file)
			harness.Await(u.t, limit, func() bool { return strings.Contains(u.sql("SHOW STREAMS"), "possible_fraud") }, "the stream")
			if out, err := u.command("sql", "-e", "TERMINATE ALL").CombinedOutput(); err == nil {
				u.t.Errorf("a change was taken: %s", out)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			u := sqlUser{harness.StartServer(t, dir), t}
			u.do("", "topic", "create", "authorization_attempts", "--partitions", "3")
			if left := time.Until(time.Now().Truncate(5 * time.Minute).Add(5 * time.Minute)); left < 3*time.Second {
				<-time.After(left) // the attempts are to be in one window
			}
			u.do(strings.Repeat(`{"card_number":"A"}`+"\n", 5)+strings.Repeat(`{"card_number":"B"}`+"\n", 3), "produce", "authorization_attempts")
			run(&u, dir)
			got := u.sql("SET 'auto.offset.reset' = 'earliest'; SELECT card_number, count FROM possible_fraud EMIT CHANGES LIMIT 2")
			if want := `{"card_number":"A","count":4}` + "\n" + `{"card_number":"A","count":5}` + "\n"; got != want {
				t.Errorf("got %s", got)
			}
		})
	}
}

// Goal: a typo is reported with its location and the correct word; a session is gone with its connection; a server stops while a
// query runs. Method: the command line, and a push query whose body is closed.
func TestSQLSlipsAndSessions(t *testing.T) {
	u := sqlUser{harness.StartServer(t, t.TempDir()), t}
	u.sql("CREATE STREAM s (amount INT) WITH (PARTITIONS = 1)")
	for _, c := range [][3]string{
		{"CREATE STREM x", "2:8: ", "STREAM"},
		{"SELECT cont(*) FROM s GROUP BY amount", "2:8: ", "COUNT"},
		{"SELECT count(*) FROM s WINDOW TUMBLING (SIZE 5 MINUTS) GROUP BY amount", "2:48: ", "MINUTE"},
		{"SELECT * FROM s WHERE amount > 'x'", "2:3", "CAST"},
		{"SELECT abs(amount FROM s", "2:19: ", ")"},
	} {
		out, err := u.command("sql", "-e", "SHOW STREAMS;\n"+c[0]).CombinedOutput()
		_, told, _ := strings.Cut(string(out), "error: "+c[1])
		if told, _, _ = strings.Cut(told, "\n"); err == nil || !strings.Contains(strings.ToUpper(told), c[2]) {
			t.Errorf("%s: %v\n%s", c[0], err, out)
		}
	}
	pushing := func() bool { return strings.Contains(u.sql("SHOW QUERIES"), `"PUSH"`) }
	body := u.post("SELECT * FROM s EMIT CHANGES")
	if header, err := bufio.NewReader(body).ReadString('\n'); err != nil || !pushing() {
		t.Fatalf("the query is not listed: %s, %v", header, err)
	}
	_ = body.Close()
	harness.Await(t, time.Second, func() bool { return !pushing() }, "the end of the session")
	body = u.post("SELECT * FROM s EMIT CHANGES")
	u.Stop()
	if last, _ := io.ReadAll(body); !strings.Contains(string(last), "errorMessage") {
		t.Errorf("the last words are %s", last)
	}
}

// Goal: after kill -9 in the middle of its records a table has the rows of an undisturbed run. Method: the records come in four
// parts, and the server is killed as soon as one is written. The rows are counted here too; the first part alone is the control.
func TestSQLTableUnderKill(t *testing.T) {
	const keys, parts = 100, 4
	records := 20_000
	if *long {
		records = 1_000_000
	}
	dir := t.TempDir()
	u := sqlUser{harness.StartServer(t, dir), t}
	u.sql(`CREATE STREAM s (k INT, n BIGINT) WITH (PARTITIONS = 3); CREATE TABLE totals AS SELECT k, count(*), sum(n) FROM s GROUP BY k`)
	var want []string
	for k, each := 0, records/keys; k < keys; k++ {
		want = append(want, fmt.Sprintf(`{"k":%d,"count":%d,"sum":%d}`, k, each, k*each+keys*each*(each-1)/2))
	}
	slices.Sort(want)
	same := func() bool {
		out, _ := u.command("sql", "--output", "json", "-e", "SELECT * FROM totals").Output() // it may be starting
		return slices.Equal(slices.Sorted(strings.FieldsSeq(string(out))), want)
	}
	for part := range parts {
		var lines strings.Builder
		for i := part * records / parts; i < (part+1)*records/parts; i++ {
			fmt.Fprintf(&lines, `{"k":%d,"n":%d}`+"\n", i%keys, i)
		}
		if part == 1 && same() {
			t.Fatal("a quarter of the records gives all rows")
		}
		u.do(lines.String(), "produce", "s")
		u.Kill()
		u.Server = harness.StartServer(t, dir)
	}
	harness.Await(t, 2*time.Minute, same, "the rows of an undisturbed run")
}
