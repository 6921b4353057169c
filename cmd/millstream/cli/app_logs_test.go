//go:build node || integration

package cli

import (
	"bufio"
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
)

// Goal: `app logs` prints an application's lines in every form, lets nothing steer the terminal, and follows until it is
// interrupted. Method: a node with lines of a fixed time.
func TestAppLogs(t *testing.T) {
	m := clustertest.Start(t, cluster.Config{HTTP: "127.0.0.1:0"})
	say := func(level slog.Level, message string, args ...any) {
		r := slog.NewRecord(time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC), level, message, 0)
		r.Add(args...)
		if err := m.Logger().Handler().Handle(t.Context(), r); err != nil {
			t.Error(err)
		}
	}
	say(slog.LevelInfo, "tasks placed", "app", "shop", "tasks", 2)
	say(slog.LevelWarn, "clears \x1b[2J", "task", "shop/0_1", "err", "no \u009b number", "\u202ekey", "")
	say(slog.LevelError, "task crashed", "task", "shop/0_0", "stack", "main.f()\n\tshop.go:12\n\x1b[31m\n")
	environ := []string{httpDoor.variable + "=" + m.HTTPAddr()}
	cmd := func(line string) outcome { return commandLine(t, "", environ, strings.Fields("app logs "+line)...) }
	var all string
	for _, options := range []string{
		"", "--output json", "--level warn --output yaml", "-n 2 --output name", "--contains PLACED --since 2026-01-31T11:00:00Z",
	} {
		all += "# " + strings.TrimSpace("app logs shop "+options) + "\n" + cmd("shop "+options).must(t, 0).stdout
	}
	golden(t, "app_logs.txt", all)
	if strings.ContainsAny(all, "\x1b\u009b\u202e") {
		t.Errorf("%q steers", all)
	}
	cmd("shop --since 1ms").must(t, 0).says(t, "no node has such lines")
	cmd("").must(t, exitUsage)
	cmd("shop --level loud").must(t, exitUsage).says(t, "debug, info")
	cmd("shop --since yesterday").must(t, exitUsage).says(t, "10m")
	cmd("shop -n 10001").must(t, exitUsage)

	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	from, to := io.Pipe()
	code := make(chan int, 1)
	go func() {
		args := strings.Fields("millstream app logs shop --follow -n 1 --output name")
		code <- run(ctx, Process{Args: args, Environ: environ, Stdout: to, Stderr: io.Discard})
		_ = to.Close()
	}()
	in := bufio.NewReader(from)
	first, _ := in.ReadString('\n')
	say(slog.LevelInfo, "later", "app", "shop")
	second, _ := in.ReadString('\n')
	interrupt()
	if got := <-code; first+second != "task crashed\nlater\n" || got != exitInterrupted {
		t.Errorf("followed %q, exit code %d", first+second, got)
	}
}

// Goal: what goes wrong on the other side is told with its exit code. Method: a listener that plays each response.
func TestAppLogsRefused(t *testing.T) {
	for _, c := range []struct {
		status     int
		body, says string
		code       int
	}{
		{200, `{"member":3,"level":"WARN","attrs":{"err":"it is away"}}`, "node 3 are missing: it is away", exitPartial},
		{200, `{"message":"cut`, "was cut off", exitUnreachable},
		{401, `{"error":{"code":"SASL_AUTHENTICATION_FAILED","message":"who"}}`, "requires authentication", exitDenied},
		{403, `{"error":{"code":"TOPIC_AUTHORIZATION_FAILED","message":"no rule","hint":"ask"}}`, "no rule", exitDenied},
		{404, "404 page not found", "older build", exitUnreachable},
	} {
		door := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(c.status)
			_, _ = io.WriteString(w, c.body)
		}))
		commandLine(t, "", nil, "app", "logs", "shop", "--http", door.URL).must(t, c.code).says(t, c.says)
		door.Close()
	}
}
