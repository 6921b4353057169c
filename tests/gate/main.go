package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

const usage = `usage: .ci/run [full] [STEP...]
       .ci/run list

Without a step it is the gate: the checks, and the suites of what has changed since $CI_BASE, or else in the last 20 commits.
A step is one that list prints, or the part of a name before its slash. full has large counts, and without a step runs all.
CI_OFFLINE=1 installs nothing, and names what a missing tool has left out instead of failing.`

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(words []string) error {
	full := len(words) > 0 && words[0] == "full"
	if full {
		words = words[1:]
	}
	seed, err := firstSeed(".")
	if err != nil {
		return err
	}
	size := &sizes{full: full, seed: seed}
	g, err := newGate(size)
	if err != nil {
		return err
	}
	defer os.RemoveAll(g.work)
	checks, suites := allChecks(size), allSuites(size)
	if size.err != nil {
		return size.err
	}
	if slices.Equal(words, []string{"list"}) {
		for _, s := range slices.Concat(checks, suites) {
			fmt.Println(strings.TrimSpace(fmt.Sprintf("%-23s %s", s.name, strings.Join(s.folders, " "))))
		}
		return nil
	}
	fmt.Printf("seeds begin at %d; CI_SEED=%[1]d repeats them\n", seed)
	if len(words) == 0 && !full {
		if err := g.runChanged(checks, suites); err != nil {
			return err
		}
		return g.summary()
	}
	steps, err := named(slices.Concat(checks, suites), words)
	if err != nil {
		return err
	}
	for _, s := range steps {
		if s.when != inFull || full || slices.Contains(words, s.name) {
			g.do(s)
		}
	}
	return g.summary()
}

// newGate prepares the environment that all steps share.
func newGate(size *sizes) (*gate, error) {
	skips, err := readSkips(skipsFile)
	if err != nil {
		return nil, err
	}
	tools, err := toolsFolder()
	if err != nil {
		return nil, err
	}
	err = errors.Join(os.Setenv("CI_TOOLS", tools),
		os.Setenv("PATH", strings.Join([]string{os.Getenv("PATH"), filepath.Join(tools, "bin"), "/usr/sbin"}, string(os.PathListSeparator))),
		os.Setenv("FOREIGN_CLIENTS", cmp.Or(os.Getenv("FOREIGN_CLIENTS"), filepath.Join(tools, "clients"))))
	if err != nil {
		return nil, err
	}
	g := &gate{out: os.Stdout, now: time.Now, size: size, skips: skips, offline: os.Getenv("CI_OFFLINE") == "1", installer: script{}}
	g.began = g.now()
	g.work, err = os.MkdirTemp("", "millstream-gate-")
	return g, err
}

// toolsFolder keeps installed tools from one run to the next. Servers that root starts run as the user nobody, which cannot enter
// root's home directory.
func toolsFolder() (dir string, err error) {
	dir = os.Getenv("CI_TOOLS")
	if dir == "" {
		cache := "/var/cache"
		if os.Getuid() != 0 {
			if cache, err = os.UserCacheDir(); err != nil {
				return "", fmt.Errorf("%w: name a folder for tools in CI_TOOLS", err)
			}
		}
		dir = filepath.Join(cache, "millstream-ci")
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	return filepath.Abs(dir)
}

// sizes holds the counts and durations of the steps.
type sizes struct {
	full bool
	seed int // the first one of every simulation
	err  error
}

// count is the number for the gate or for a full run, unless the environment variable has another.
func (z *sizes) count(variable string, gate, full int) string {
	text := os.Getenv(variable)
	if n, err := strconv.Atoi(text); text != "" && (err != nil || n < 1) {
		z.err = fmt.Errorf("%s=%q is no count: give a whole number from 1", variable, text)
	}
	return cmp.Or(text, z.choose(strconv.Itoa(gate), strconv.Itoa(full)))
}

// duration is count for a time, such as 90s.
func (z *sizes) duration(variable, gate, full string) string {
	text := os.Getenv(variable)
	if _, err := time.ParseDuration(text); text != "" && err != nil {
		z.err = fmt.Errorf("%s=%q is no duration: give one such as 90s", variable, text)
	}
	return cmp.Or(text, z.choose(gate, full))
}

func (z *sizes) choose(gate, full string) string {
	if z.full {
		return full
	}
	return gate
}
