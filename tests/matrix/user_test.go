//go:build integration && linux

package matrix

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
)

const (
	// limit is how long anything may take. A connector backs off for up to 30 seconds.
	limit = 90 * time.Second

	adminPassword = "the password of admin"
)

// user types commands.
type user struct {
	*world
	name     string
	password atomic.Value // a string
}

func (w *world) newUser(name, password string) *user {
	u := &user{world: w, name: name}
	u.password.Store(password)
	return u
}

func (u *user) secret() string { return u.password.Load().(string) }

func (u *user) environ() []string {
	address := u.anyUp()
	return append(u.store.Environ(), "XDG_CONFIG_HOME="+u.dir, "MILLSTREAM_USER="+u.name, "MILLSTREAM_PASSWORD="+u.secret(),
		"MILLSTREAM_ADDR="+address+grpcPort, "MILLSTREAM_HTTP_LISTEN="+address+httpPort)
}

// output is what a command has printed.
type output struct{ results, notes string }

// run runs the command line of this checkout. Its error has the notes.
func (u *user) run(input string, words ...string) (output, error) {
	ctx, cancel := context.WithTimeout(u.ctx, limit)
	defer cancel()
	var results, notes bytes.Buffer
	cmd := exec.CommandContext(ctx, u.commandLine, words...)
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = u.environ(), strings.NewReader(input), &results, &notes
	err := cmd.Run()
	if err != nil {
		err = fmt.Errorf("%.300s: %w: %s", strings.Join(words, " "), err, oneLine(notes.String()+results.String()))
	}
	return output{results.String(), notes.String()}, err
}

func (u *user) do(words ...string) error {
	_, err := u.run("", words...)
	return err
}

// insist repeats a command until it succeeds, as while a node has not yet learned what another has done.
func (u *user) insist(words ...string) error {
	return retry(u.ctx, func() error { return u.do(words...) })
}

func (u *user) parse(into any, words ...string) error {
	out, err := u.run("", append(words, "--output", "json")...)
	if json.Unmarshal([]byte(out.results), into) == nil { // health has its result with any exit code
		return nil
	}
	return fmt.Errorf("%s prints %q: %w", words, out.results, err)
}

// sql runs statements, and repeats them while they fail.
func (u *user) sql(format string, args ...any) error {
	return u.insist("sql", "-e", fmt.Sprintf(format, args...))
}

// retry returns the last error at the deadline of ctx, or without one after the limit.
func retry(ctx context.Context, attempt func() error) error {
	ctx, cancel := bounded(ctx)
	defer cancel()
	for {
		if err := attempt(); err == nil || backoff.Sleep(ctx, 500*time.Millisecond) != nil {
			return err
		}
	}
}

func bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, limit)
}

// inOrder stops at the first error.
func inOrder(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

var spaces = regexp.MustCompile(`\s+`)

func oneLine(text string) string { return strings.TrimSpace(spaces.ReplaceAllString(text, " ")) }
