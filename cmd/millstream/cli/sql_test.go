//go:build node || integration

package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"
)

// sqlEcho is a listener that tells what it was sent: as the message of a statement, or as the first value of a query.
func sqlEcho(t *testing.T) []string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var sent struct {
			KSQL              string
			StreamsProperties map[string]string
		}
		_ = json.NewDecoder(r.Body).Decode(&sent)
		told, _ := json.Marshal(fmt.Sprint(strings.NewReplacer("\r", "", "\n", "¶").Replace(sent.KSQL), sent.StreamsProperties))
		answer := `[{"@type":"currentStatus","commandStatus":{"message":` + string(told) + `}}]`
		switch {
		case strings.Contains(sent.KSQL, "secret"):
			w.WriteHeader(http.StatusForbidden)
			answer = `{"error_code":40300,"message":"not yours; ask","hint":"ask","reason":"TOPIC_AUTHORIZATION_FAILED"}`
		case r.URL.Path == "/query":
			answer = `[{"header":{"columnNames":["a","b"]}},{"row":{"columns":[` + string(told) + `,9007199254740993]}},` +
				`{"row":{"columns":["\u001b[2J` + "\u009b" + `",null],"tombstone":true}},`
			if !strings.Contains(sent.KSQL, "cut") {
				answer += `{"finalMessage":"done"}]`
			}
		}
		_, _ = io.WriteString(w, answer)
	}))
	t.Cleanup(server.Close)
	return []string{httpDoor.variable + "=" + server.Listener.Addr().String(), "XDG_CONFIG_HOME=" + t.TempDir()}
}

// Goal: statements are sent at their places and with what SET has said, results cannot steer a terminal, and what is wrong is
// told with an exit code. Method: texts on standard input, to a listener that tells what it got.
func TestSQLSends(t *testing.T) {
	env := sqlEcho(t)
	wide := "\xff\xfe"
	for _, unit := range utf16.Encode([]rune("DROP STREAM ä;\r\n")) {
		wide += string([]byte{byte(unit), byte(unit >> 8)})
	}
	for _, c := range []struct {
		text, want string
		code       int
	}{
		{"DROP STREAM a; DROP STREAM b;\n  SELECT 1 FROM t", "DROP STREAM a; DROP STREAM b;map[]\na\tb\n¶  SELECT 1 FROM t;", 0},
		{"\ufeffSET 'k' = 'v';\r\nPRINT t;", "¶PRINT t;map[k:v]\t9007199254740993\n\"\\x1b[2J\\u009b\"\tNULL\t(deleted)\n", 0},
		{wide, "DROP STREAM ä;", 0},
		{"DROP STREAM a;\nDROP STREAM \xe4;", "line 2 is not text in UTF-8", exitFailure},
		{"DROP STREAM a;\nCREATE STREM b;", "error: 2:8: ", exitFailure},
		{"PRINT secret; PRINT t;", "error: not yours\n  try: ask\n", exitDenied},
		{"PRINT cut", "there is no complete response", exitUnreachable},
		{"-- nothing", "there is no statement", exitUsage},
	} {
		got := commandLine(t, c.text, env, "sql")
		if got.code != c.code || !strings.Contains(got.stdout+got.stderr, c.want) || c.code == exitFailure && got.stdout != "" {
			t.Errorf("%q: %d %q %q, want %d and %q", c.text, got.code, got.stdout, got.stderr, c.code, c.want)
		}
	}
	golden(t, "sql.json", commandLine(t, "", env, "sql", "-e", "DROP STREAM a; PRINT t", "--output", "json").must(t, exitOK).stdout)
}

type typedKeys struct{ io.Reader }

func (typedKeys) IsTerminal() bool { return true }

// Goal: the prompt takes statements over several lines, outlives errors and Ctrl-C, keeps SET, and has a private history.
// Method: keys are typed into two prompts; the second presses "up".
func TestSQLPrompt(t *testing.T) {
	env := sqlEcho(t)
	typed := func(keys string) string {
		var out bytes.Buffer
		p := Process{Args: []string{"millstream", "sql"}, Environ: env, Stdin: typedKeys{strings.NewReader(keys)}, Stdout: &out, Stderr: &out}
		if code := run(t.Context(), p); code != exitOK {
			t.Fatalf("exit code %d: %s", code, &out)
		}
		return out.String()
	}
	got := typed("help\rSHOW STREMS;\rDROP\rdropped\x03SET 'k' = 'v';\rDROP STREAM\r  a;\rexit\r")
	for _, want := range []string{"Ctrl-D ends", "error: 1:6: ", "DROP STREAM¶  a;map[k:v]"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in %q", want, got)
		}
	}
	if got := typed("\x1b[A\r"); !strings.Contains(got, "DROP STREAM a;map[]") {
		t.Errorf("the history gives %q", got)
	}
	file, err := os.Stat(filepath.Join(strings.TrimPrefix(env[1], "XDG_CONFIG_HOME="), "millstream", "sql_history"))
	if err != nil || file.Mode().Perm() != 0o600 {
		t.Errorf("the history is %v, %v", file, err)
	}
}
